//! `AttachConsumer`.

use alloc::borrow::Cow;

use super::set_prefetch::check_prefetch_bytes;
use super::{Answer, check, check_cap, check_name};
use crate::command::{AttachConsumer, QueueDeclaration};
use crate::context::session::Session;
use crate::context::timer::Timer;
use crate::data::cap::Cap;
use crate::data::event::Event;
use crate::data::id::{Owner, QueueId};
use crate::data::labels::Labels;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::{Alone, LabelsOf, SessionRow};
use crate::data::settings::QueueKind;
use crate::data::version::{CONSUMER_NAMES, ENDING_QUEUES, KEYS, PRIORITIES};
use crate::queue::Queue;
use crate::state::State;

const KEY_MUST: &str =
    "be for a bound, passive session on a work queue that keeps the order of keys";

impl State {
    pub(super) fn attach_consumer(&mut self, command: &AttachConsumer) -> Answer {
        let prefetch_min = u32::from(!command.mode.bound && !command.mode.passive);
        check(
            (prefetch_min..=limits::PREFETCH_MAX).contains(&command.prefetch),
            "prefetch",
            "be 1 to 65,536",
        )?;
        check_prefetch_bytes(command.prefetch_bytes)?;
        check_key_prefetch(command.key_prefetch)?;
        check(
            (1..=limits::LEASE_MS_MAX).contains(&command.lease_ms.unwrap_or(1)),
            "lease_ms",
            "be 1 ms to 12 h",
        )?;
        let priorities = -limits::CONSUMER_PRIORITY_MAX..=limits::CONSUMER_PRIORITY_MAX;
        check(
            priorities.contains(&command.priority),
            "priority",
            "be -1,000 to 1,000",
        )?;
        let there = self.context.sessions.get(&command.session);
        if there.is_some_and(|session| session.row.user != command.user || session.is_named()) {
            return Err(Rejection::SessionNotFound);
        }
        let key = command.mode.key.filter(|_| there.is_none());
        if command.exclusive && there.is_none() && self.has(ENDING_QUEUES) {
            check(key.is_none(), "mode.key", KEY_MUST)?;
            return self.attach_with_queue(command);
        }
        let queue = self.find_consumed(&command.namespace, &command.queue)?;
        if let Some(found) = self.queues.get(&queue) {
            if there.is_none_or(|session| session.row.queue != queue)
                && !self.names_owner(found, command)
            {
                found.check_shared()?;
            }
            if there.is_none() && !found.group.admits(command.mode) {
                return Err(found.in_use());
            }
            if let Some(key) = key {
                let has_lines = found.is_work_queue() && !found.settings.ignore_keys;
                let is_fit = has_lines && command.mode.bound && command.mode.passive;
                check(is_fit, "mode.key", KEY_MUST)?;
                if !found.may_own(key) {
                    return Err(found.in_use());
                }
            }
        }
        let command = &match self.has(PRIORITIES) {
            true => Cow::Borrowed(command),
            false => Cow::Owned(without_priorities(command)),
        };
        let there = self.context.sessions.get(&command.session);
        match there.map(|session| session.row.clone()) {
            Some(row) => self.move_session(queue, &row, command),
            None => self.add_session(queue, command),
        }
    }

    /// Whether the command names the session that owns the queue, and comes from the same user.
    fn names_owner(&self, queue: &Queue, command: &AttachConsumer) -> bool {
        let named = command
            .queue_owner
            .filter(|id| queue.exclusive() == Some(*id));
        let owner = named.and_then(|id| self.context.sessions.get(&id));
        owner.is_some_and(|owner| owner.row.queue == queue.id && owner.row.user == command.user)
    }

    /// Creates the exclusive queue of a new consumer.
    fn attach_with_queue(&mut self, command: &AttachConsumer) -> Answer {
        let is_short = command.queue.len() <= limits::NAME_BYTES_MAX;
        let own = command.queue.strip_prefix(limits::EXCLUSIVE_PREFIX);
        let own = own.filter(|_| is_short);
        check_name("queue", own.unwrap_or(&command.queue))?;
        let QueueDeclaration { settings, labels } =
            command.declaration.as_deref().cloned().unwrap_or_default();
        let must = "be a work queue if the queue is exclusive";
        check(settings.kind == QueueKind::Work, "settings.kind", must)?;
        self.check_queue_settings(&settings)?;
        self.check_labels(&command.namespace, "labels", &Labels::default(), &labels)?;
        match self.find_queue(&command.namespace, &command.queue) {
            Ok(_) => {
                let differs = alloc::vec!["exclusive"];
                return Err(Rejection::QueueExists { differs });
            }
            Err(Rejection::QueueNotFound { .. }) => {}
            Err(rejection) => return Err(rejection),
        }
        self.check_queue_count(&command.namespace)?;
        self.check_session_count(&command.namespace)?;
        let owner = Some(command.session);
        let queue = self.add_queue(&command.namespace, &command.queue, settings, owner);
        self.labels
            .set(&command.namespace, LabelsOf::Queue(queue), labels);
        self.follow_policy(queue);
        self.add_session(queue, command)
    }

    pub(super) fn check_session_count(&self, namespace: &str) -> Result<(), Rejection> {
        match self.has(CONSUMER_NAMES) {
            true => self.check_share(Cap::Sessions, namespace, 1),
            false => check_cap(
                "sessions",
                self.context.sessions.len(),
                limits::SESSIONS_MAX,
            ),
        }
    }

    fn add_session(&mut self, queue: QueueId, command: &AttachConsumer) -> Answer {
        self.check_session_count(&command.namespace)?;
        let session = Session::new(SessionRow {
            queue,
            owner: command.owner,
            prefetch: command.mode.prefetch(command.prefetch),
            prefetch_bytes: command.prefetch_bytes,
            key_prefetch: match self.has(KEYS) {
                true => command.key_prefetch,
                false => 1,
            },
            priority: command.priority,
            lease_ms: command.lease_ms,
            turn: None,
            grace_until: None,
            renewal: None,
            lapse: None,
            alone: Alone::No,
            client: command.client,
            left_in_order: false,
            user: command.user,
            mode: command.mode,
            named: None,
        });
        if let Some((queue, context)) = self.change(queue) {
            context
                .session_counts
                .add(&queue.namespace, command.session, &session.row);
            let group = &mut queue.group;
            group.add_session(command.session, &session.row);
            context.sessions.insert(command.session, session);
            group.join_line(command.session, context);
            if let Some(key) = command.mode.key {
                queue.own(key, context);
            }
            match command.mode.passive {
                true => queue.note_use(context),
                false => queue.note_wanted(context),
            }
        }
        Ok(Outcome::Attached {
            queue,
            resumed: false,
            held: alloc::vec::Vec::new(),
        })
    }

    fn move_session(
        &mut self,
        queue: QueueId,
        there: &SessionRow,
        command: &AttachConsumer,
    ) -> Answer {
        check(
            there.queue == queue,
            "queue",
            "be the queue that the session consumes",
        )?;
        let is_repeated = there.owner == command.owner && there.grace_until.is_none();
        if is_older(command.owner, there.owner) || there.mode.bound && !is_repeated {
            return Err(Rejection::SessionNotFound);
        }
        if let Some(until) = there.grace_until {
            let timer = Timer::Grace(command.session);
            self.context.timers.remove(&(until, timer));
        }
        let (id, priority) = (command.session, command.priority);
        if let Some((queue, context)) = self.change(queue) {
            if priority != there.priority {
                // Remove the consumer from the delivery rotation, since its position there depends on its priority.
                queue.group.leave_line(id, context);
            }
            if let Some(session) = context.sessions.get_mut(&id) {
                session.row.owner = command.owner;
                session.row.priority = priority;
                session.row.lease_ms = command.lease_ms;
                session.row.grace_until = None;
                session.row.client = command.client;
                session.row.left_in_order = false;
            }
            queue.set_prefetch(id, command.prefetch, command.prefetch_bytes, context);
            queue.note_use(context);
        }
        if there.owner != command.owner {
            self.context.events.push(Event::SessionMoved {
                session: command.session,
                from: there.owner,
            });
        }
        Ok(Outcome::Attached {
            queue,
            resumed: true,
            held: self.held(command.session),
        })
    }
}

pub(super) fn check_key_prefetch(key_prefetch: u32) -> Result<(), Rejection> {
    check(
        (1..=limits::KEY_PREFETCH_MAX).contains(&key_prefetch),
        "key_prefetch",
        "be 1 to 1,000",
    )
}

/// The command without the fields that state version 1 does not support.
fn without_priorities(command: &AttachConsumer) -> AttachConsumer {
    AttachConsumer {
        prefetch_bytes: None,
        priority: 0,
        client: None,
        ..command.clone()
    }
}

/// Whether `owner` is an earlier connection of the same process as `than`.
fn is_older(owner: Owner, than: Owner) -> bool {
    (owner.node, owner.boot) == (than.node, than.boot) && owner.connection < than.connection
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    fn on(connection: u64, prefetch: u32) -> Command {
        Command::AttachConsumer(AttachConsumer {
            namespace: "default".into(),
            queue: "q".into(),
            session: SessionId(1),
            owner: owner(connection),
            prefetch,
            key_prefetch: 1,
            prefetch_bytes: None,
            lease_ms: None,
            priority: 0,
            client: None,
            exclusive: false,
            consumer_name: "".into(),
            user: UserId::ANONYMOUS,
            mode: Default::default(),
            declaration: None,
            queue_owner: None,
        })
    }

    fn held(outcome: Outcome) -> (bool, vec::Vec<std::string::String>) {
        match outcome {
            Outcome::Attached { resumed, held, .. } => (resumed, in_words(&held)),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn takes_what_is_ready_up_to_its_prefetch() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 5));
        assert_eq!(held(script.run(attach("q", 1, 3))), (false, vec![]));
        assert_eq!(script.events, vec!["s1 gets 0-2@1 x1"]);
        script.settle(vec![range(1, 1, 2, crate::command::SettleKind::Ack)]);
        assert_eq!(script.events, vec!["s1 gets 3@4 x1"]);
        let told = in_words(&script.state.held(SessionId(1)));
        assert_eq!(told, vec!["0@1 x1", "2-3@3 x1"]);
    }

    #[test]
    fn consumers_take_turns_of_sixteen() {
        let mut script = Script::with_queues(&["q"]);
        script.run(attach("q", 1, 40));
        script.run(attach("q", 2, 20));
        script.run(publish("q", 50));
        let told = vec![
            "s1 gets 0-15@1 x1",
            "s2 gets 16-31@17 x1",
            "s1 gets 32-47@33 x1",
            "s2 gets 48-49@49 x1",
        ];
        assert_eq!(script.events, told);
        let mut next = || {
            script.run(publish("q", 1));
            script.events[0].clone()
        };
        assert_eq!(next(), "s1 gets 50@51 x1");
        assert_eq!(next(), "s2 gets 51@52 x1");
        assert_eq!(next(), "s1 gets 52@53 x1");
        assert_eq!(next(), "s2 gets 53@54 x1");
    }

    #[test]
    fn who_is_alone_gets_all_in_one_piece() {
        let mut script = Script::with_queues(&["q"]);
        script.run(attach("q", 1, 100));
        script.run(publish_runs(&[("q", 20), ("q", 30)]));
        assert_eq!(script.events, vec!["s1 gets 0-49@1 x1"]);
    }

    #[test]
    fn a_session_moves_with_its_leases() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 3));
        script.run(on(1, 2));
        script.pass(400);
        assert_eq!(held(script.run(on(2, 3))), (true, vec!["0-1@1 x1".into()]));
        assert_eq!(
            script.events,
            vec!["s1 leaves connection 1", "s1 gets 2@3 x1"]
        );
        let session = script.state.session(SessionId(1)).unwrap();
        assert_eq!((session.owner, session.held), (owner(2), 3));
        // Repeating the attach on the same connection emits no event, and late commands from the older connection are refused.
        assert!(held(script.run(on(2, 3))).0);
        assert_eq!(script.events, vec![""; 0]);
        assert_eq!(script.refused(on(1, 3)), Rejection::SessionNotFound);
        assert_eq!(script.refused(detach(1, true)), Rejection::SessionNotFound);
    }

    #[test]
    fn coming_back_within_the_grace_keeps_the_leases() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 3));
        script.run(on(1, 2));
        script.run(detach(1, false));
        script.pass(limits::SESSION_GRACE_MS - 1);
        assert_eq!(held(script.run(on(2, 2))), (true, vec!["0-1@1 x1".into()]));
        assert_eq!(script.pass(2 * limits::SESSION_GRACE_MS), vec![""; 0]);
        assert_eq!(script.counts("q"), [1, 0, 2, 0]);
    }

    #[test]
    fn bounds_are_named() {
        let mut script = Script::with_queues(&["q", "r"]);
        let mut field = |command| match script.refused(command) {
            Rejection::InvalidField { field, .. } => field,
            other => panic!("{other:?}"),
        };
        assert_eq!(field(attach("q", 1, 0)), "prefetch");
        assert_eq!(field(attach("q", 1, limits::PREFETCH_MAX + 1)), "prefetch");
        for lease_ms in [0, limits::LEASE_MS_MAX + 1] {
            let Command::AttachConsumer(mut command) = attach("q", 1, 1) else {
                panic!("not an attach");
            };
            command.lease_ms = Some(lease_ms);
            assert_eq!(field(Command::AttachConsumer(command)), "lease_ms");
        }
        script.run(attach("q", 1, 1));
        let mut field = |command| match script.refused(command) {
            Rejection::InvalidField { field, .. } => field,
            other => panic!("{other:?}"),
        };
        assert_eq!(field(attach("r", 1, 1)), "queue");
    }
}
