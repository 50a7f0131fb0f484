//! `CreateQueue`.

use alloc::boxed::Box;

use super::Answer;
use crate::command::CreateQueue;
use crate::data::cap::Cap;
use crate::data::id::{QueueId, SessionId};
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::QueueRow;
use crate::data::settings::QueueSettings;
use crate::data::version::CAREFUL_DELIVERY;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn create_queue(&mut self, command: &CreateQueue) -> Answer {
        self.check_queue_name("queue", &command.queue)?;
        self.check_queue_settings(&command.settings)?;
        let mut settings = command.settings.clone();
        if !self.has(CAREFUL_DELIVERY) {
            settings.fill_in_version_1();
        }
        match self.find_queue(&command.namespace, &command.queue) {
            Ok(id) => return self.same_queue(id, &settings),
            Err(Rejection::QueueNotFound { .. }) => {}
            Err(rejection) => return Err(rejection),
        }
        self.check_queue_count(&command.namespace)?;
        let id = self.add_queue(&command.namespace, &command.queue, settings, None);
        self.follow_policy(id);
        Ok(Outcome::Queue {
            id,
            revision: 1,
            created: true,
        })
    }

    pub(super) fn same_queue(&mut self, id: QueueId, wanted: &QueueSettings) -> Answer {
        let Some(queue) = self.queues.get(&id) else {
            return Ok(Outcome::Done);
        };
        let mut differs = queue.own_settings().differences(wanted);
        if queue.exclusive().is_some() {
            differs.push("exclusive");
        }
        if !differs.is_empty() {
            return Err(Rejection::QueueExists { differs });
        }
        Ok(self.redeclare_queue(id))
    }

    /// Answers the declaration of an existing queue, which counts as a use.
    pub(super) fn redeclare_queue(&mut self, id: QueueId) -> Outcome {
        let Some(queue) = self.queues.get(&id) else {
            return Outcome::Done;
        };
        let revision = queue.revision;
        if queue.unused_at().is_some()
            && let Some((queue, context)) = self.change(id)
        {
            queue.note_wanted(context);
        }
        Outcome::Queue {
            id,
            revision,
            created: false,
        }
    }

    /// Fails if one more queue would exceed the cluster's limit or the namespace's quota.
    pub(super) fn check_queue_count(&self, namespace: &str) -> Result<(), Rejection> {
        self.check_share(Cap::Queues, namespace, 1)?;
        self.check_queue_quota(namespace)
    }

    pub(super) fn add_queue(
        &mut self,
        namespace: &str,
        name: &str,
        settings: QueueSettings,
        exclusive: Option<SessionId>,
    ) -> QueueId {
        let id = self.next_queue;
        self.next_queue = QueueId(id.0.saturating_add(1));
        let row = QueueRow {
            exclusive,
            ..QueueRow::new(namespace, name, settings, self.creation_time())
        };
        let mut queue = Box::new(Queue::open(id, row, &mut self.context.messages));
        queue.weigh_unready(&self.context.messages);
        queue.note_use(&mut self.context);
        if let Some(namespace) = self.namespaces.get_unmarked(namespace) {
            namespace.index(&queue);
            let waiting = namespace.waiting.remove(name);
            self.unparking.extend(waiting.into_iter().flatten());
        }
        self.insert_queue(queue);
        self.meter_queue(id);
        self.context.touch(id);
        id
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    #[test]
    fn the_same_again_is_fine_and_another_is_told_apart() {
        let mut script = Script::new();
        let made = |created| Outcome::Queue {
            id: QueueId(1),
            revision: 1,
            created,
        };
        let settings = QueueSettings::default;
        assert_eq!(script.run(create("q", settings())), made(true));
        assert_eq!(script.run(create("q", settings())), made(false));
        let other = QueueSettings {
            lease_ms: 1,
            paused: true,
            ..settings()
        };
        let differs = vec!["lease_ms", "paused"];
        assert_eq!(
            script.refused(create("q", other)),
            Rejection::QueueExists { differs }
        );
        let names: vec::Vec<&str> = script
            .state
            .queues("default", None)
            .map(|q| q.name)
            .collect();
        assert_eq!(names, vec!["q"]);
    }

    #[test]
    fn one_queue_too_many_is_refused_until_another_is_deleted() {
        let mut script = Script::new();
        let settings = QueueSettings::default;
        for place in 0..limits::QUEUES_MAX {
            script.run(create(&std::format!("q{place}"), settings()));
        }
        let too_many = Rejection::TooMany {
            what: "queues",
            limit: limits::QUEUES_MAX as u64,
        };
        assert_eq!(script.refused(create("more", settings())), too_many);
        let again = script.run(create("q0", settings()));
        assert!(matches!(again, Outcome::Queue { created: false, .. }));
        script.run(Command::DeleteQueue(crate::command::DeleteQueue {
            namespace: "default".into(),
            queue: "q0".into(),
            if_empty: true,
            if_unused: false,
            ignores_leased: false,
        }));
        script.run(create("more", settings()));
        assert_eq!(script.refused(create("q0", settings())), too_many);
    }

    #[test]
    fn settings_out_of_bounds_are_named() {
        let backoff = |base_ms, factor_percent, max_ms, jitter_percent| QueueSettings {
            retry_backoff: Some(RetryBackoff {
                base_ms,
                factor_percent,
                max_ms,
                jitter_percent,
                first_at_once: false,
            }),
            ..QueueSettings::default()
        };
        let lease = |lease_ms| QueueSettings {
            lease_ms,
            ..QueueSettings::default()
        };
        let cases = [
            ("settings.lease_ms", lease(0)),
            ("settings.lease_ms", lease(limits::LEASE_MS_MAX + 1)),
            ("settings.retry_backoff.base_ms", backoff(0, 100, 1, 0)),
            (
                "settings.retry_backoff.factor_percent",
                backoff(1, 99, 1, 0),
            ),
            ("settings.retry_backoff.max_ms", backoff(2, 100, 1, 0)),
            (
                "settings.retry_backoff.jitter_percent",
                backoff(1, 100, 1, 101),
            ),
            ("settings.dead_letter.routing_key", dead_to("", 1)),
        ];
        let mut script = Script::new();
        for (named, settings) in cases {
            match script.refused(create("q", settings)) {
                Rejection::InvalidField { field, .. } => assert_eq!(field, named),
                other => panic!("{named}: {other:?}"),
            }
        }
        assert_eq!(
            script.run(create("q", lease(limits::LEASE_MS_MAX))),
            Outcome::Queue {
                id: QueueId(1),
                revision: 1,
                created: true,
            }
        );
    }

    #[test]
    fn the_time_is_remembered_once_all_replicas_know_how() {
        let mut script = Script::with_queues(&["before"]);
        script.run(Command::SetVersion(crate::command::SetVersion {
            version: crate::data::version::CREATION_TIMES,
        }));
        script.run(create("after", QueueSettings::default()));
        script.run(Command::CreateNamespace(crate::command::CreateNamespace {
            namespace: "team".into(),
        }));
        let now = Some(script.state.wall_now());
        let state = State::restore(script.state.rows()).unwrap();
        for state in [&script.state, &state] {
            let of = |queue| state.queue("default", queue).unwrap().created_at;
            assert_eq!((of("before"), of("after")), (None, now));
            let of = |namespace| state.namespace_created_at(namespace);
            assert_eq!((of("default"), of("team")), (None, now));
        }
    }

    #[test]
    fn a_name_like_a_path_is_a_name() {
        let mut script = Script::with_queues(&["../../etc/passwd"]);
        script.run(publish("../../etc/passwd", 1));
        assert_eq!(script.counts("../../etc/passwd"), [1, 0, 0, 0]);
    }

    #[test]
    fn parked_dead_letters_move_in_a_thousand_at_a_time() {
        let mut script = Script::new();
        script.run(create("q", dead_to("dead", 1)));
        for _ in 0..2 {
            script.run(publish("q", 600));
        }
        for attempt in ["a", "b"] {
            script.receive("q", 1_000, attempt);
        }
        let reject = crate::command::SettleKind::Reject;
        script.settle(vec![range(0, 1_200, 1, reject)]);
        assert_eq!(script.counts("q"), [0, 0, 0, 1_200]);
        assert_eq!(script.state.next_deadline(), None);

        script.run(create("dead", QueueSettings::default()));
        assert_eq!(script.counts("q"), [0, 0, 0, 200]);
        assert_eq!(script.counts("dead"), [1_000, 0, 0, 0]);
        assert_eq!(script.state.next_deadline(), Some(script.state.lease_now()));
        script.pass(1);
        assert_eq!(script.counts("q"), [0, 0, 0, 0]);
        assert_eq!(script.counts("dead"), [1_200, 0, 0, 0]);
        assert_eq!(script.state.next_deadline(), None);
        let counters = script.queue("q").counters;
        assert_eq!(counters.dead_lettered_out, 1_200);
        assert_eq!(script.queue("dead").counters.dead_lettered_in, 1_200);
    }
}
