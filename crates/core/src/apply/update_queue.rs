//! `UpdateQueue`.

use super::{Answer, check};
use crate::command::UpdateQueue;
use crate::data::group_name::split_group;
use crate::data::id::QueueId;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::settings::{Overflow, QueueSettings};
use crate::data::version::{CAREFUL_DELIVERY, EARLIER_DECLARATIONS};
use crate::state::State;

impl State {
    pub(super) fn update_queue(&mut self, command: &UpdateQueue) -> Answer {
        let id = self.find_queue(&command.namespace, &command.queue)?;
        let Some(queue) = self.queues.get(&id) else {
            return Ok(Outcome::Done);
        };
        let current = queue.revision;
        if command.revision.is_some_and(|wanted| wanted != current) {
            return Err(Rejection::RevisionMismatch { current });
        }
        let own = queue.own_settings();
        let mut settings = own.changed(&command.changes);
        if !self.has(CAREFUL_DELIVERY) {
            settings.fill_in_version_1();
        }
        if queue.is_stream() && settings.paused {
            return Err(Rejection::GroupRequired {
                namespace: command.namespace.clone(),
                stream: command.queue.clone(),
            });
        }
        match split_group(&command.queue) {
            (stream, Some(_)) => self.check_group_settings(stream, &settings)?,
            (_, None) => self.check_queue_settings(&settings)?,
        }
        check(
            settings.partition_count() >= own.partition_count(),
            "settings.partitions",
            "not be lower than it is, since partitions cannot be removed",
        )?;
        check(
            settings.ignore_keys == own.ignore_keys,
            "settings.ignore_keys",
            "stay as it was when the queue was created",
        )?;
        let idle_expiry_ms = own.idle_expiry_ms;
        if *own
            != (QueueSettings {
                idle_expiry_ms,
                ..settings.clone()
            })
        {
            queue.check_group_type(false)?;
        }
        if settings == *own {
            return Ok(Outcome::Queue {
                id,
                revision: current,
                created: false,
            });
        }
        if let Some(rejection) = self.limit_too_low(id, &settings) {
            return Err(rejection);
        }
        check(
            !queue.is_too_busy_for(&settings),
            "settings.max_bytes",
            "be set while at most 100,000 messages are in flight or delayed",
        )?;
        let revision = current.saturating_add(1);
        if let Some((queue, context)) = self.change(id) {
            if queue.declarations.is_empty() && context.has(EARLIER_DECLARATIONS) {
                queue.declarations = [queue.own_settings().clone()].into();
            }
            queue.revision = revision;
        }
        self.set_own_settings(id, settings);
        Ok(Outcome::Queue {
            id,
            revision,
            created: false,
        })
    }

    /// The `LimitTooLow` with which [`UpdateQueue`] would refuse to make `own` the queue's own settings.
    #[must_use]
    pub fn limit_too_low(&self, id: QueueId, own: &QueueSettings) -> Option<Rejection> {
        let (queue, store) = (self.queues.get(&id)?, &self.context.messages);
        let too_low = queue.limit_too_low(store, queue.own_settings(), own);
        let (policy, after) = self.settings_with(queue, own);
        if too_low.is_some() || policy.is_none() {
            return too_low;
        }
        let (_, mut before) = self.settings_with(queue, queue.own_settings());
        // A limit that begins to evict counts as new.
        if before.overflow == Overflow::RejectPublish && after.overflow != Overflow::RejectPublish {
            (before.max_messages, before.max_bytes) = (None, None);
        }
        queue.limit_too_low(store, &before, &after)
    }

    /// Replaces the settings that are in effect in a queue.
    pub(super) fn put_into_effect(&mut self, id: QueueId, settings: QueueSettings) {
        let Some(queue) = self.queues.get(&id) else {
            return;
        };
        let other_target = settings.dead_letter != queue.settings.dead_letter;
        if let Some(namespace) = self.namespaces.get_unmarked(&*queue.namespace) {
            namespace.byte_limits += u64::from(settings.limits_ready_bytes());
            namespace.byte_limits -= u64::from(queue.settings.limits_ready_bytes());
        }
        if other_target {
            self.stop_waiting(id);
        }
        if let Some((queue, context)) = self.change(id) {
            let (before, group) = (&queue.settings, &mut queue.group);
            if before.rate != settings.rate {
                group.end_wait_for_allowance(context);
                group.allowance = None;
            }
            let is_resumed = before.paused && !settings.paused;
            group.became_ready |= is_resumed;
            if before.single_active_consumer && !settings.single_active_consumer {
                group.active = None;
                group.became_ready = true;
            }
            let is_kept = before.auto_delete && !settings.auto_delete;
            let other_idle_expiry = before.idle_expiry_ms != settings.idle_expiry_ms;
            queue.settings = settings.into();
            queue.note_cleaning(&mut context.messages);
            queue.retain(context);
            queue.weigh_unready(&context.messages);
            if is_kept && queue.is_abandoned() {
                queue.note_wanted(context);
            } else if other_idle_expiry {
                queue.note_use(context);
            } else if is_resumed {
                queue.note_arrival(context);
            }
        }
        if other_target {
            self.wait_for_target(id);
        }
        // A raised limit may have made room for waiting dead letters.
        self.recheck_limit(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    fn update(changes: QueueChanges, revision: Option<u64>) -> Command {
        Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: "q".into(),
            changes,
            revision,
        })
    }

    fn pause(paused: bool) -> QueueChanges {
        QueueChanges {
            paused: Some(paused),
            ..QueueChanges::default()
        }
    }

    fn revision(outcome: &Outcome) -> u64 {
        match outcome {
            Outcome::Queue { revision, .. } => *revision,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn revisions_count_changes() {
        let mut script = Script::with_queues(&["q"]);
        assert_eq!(
            revision(&script.run(update(QueueChanges::default(), None))),
            1
        );
        assert_eq!(revision(&script.run(update(pause(true), Some(1)))), 2);
        let stale = Rejection::RevisionMismatch { current: 2 };
        assert_eq!(script.refused(update(pause(false), Some(1))), stale);
        let bad = QueueChanges {
            lease_ms: Some(0),
            ..QueueChanges::default()
        };
        let rejection = script.refused(update(bad, None));
        assert!(matches!(
            rejection,
            Rejection::InvalidField {
                field: "settings.lease_ms",
                ..
            }
        ));
    }

    #[test]
    fn a_paused_queue_takes_and_gives_nothing() {
        let mut script = Script::with_queues(&["q"]);
        script.run(attach("q", 1, 10));
        script.run(update(pause(true), None));
        script.run(publish("q", 2));
        assert_eq!(script.events, vec![""; 0]);
        assert_eq!(script.receive("q", 1, "a"), vec![]);
        script.run(update(pause(false), None));
        assert_eq!(script.events, vec!["s1 gets 0-1@1 x1"]);
    }

    #[test]
    fn who_waits_is_told_when_the_pause_ends() {
        let mut script = Script::with_queues(&["q"]);
        script.run(update(pause(true), None));
        script.run(publish("q", 2));
        script.run(update(pause(false), None));
        assert_eq!(script.events, vec!["q1 ready"]);
    }

    #[test]
    fn parked_messages_follow_the_target() {
        let mut script = Script::with_queues(&["q", "dead"]);
        let target = |dead_letter| {
            let changes = QueueChanges {
                dead_letter: Some(dead_letter),
                ..QueueChanges::default()
            };
            update(changes, None)
        };
        let to = |name: &str| target(Some(DeadLetter::queue(name)));
        let reject = |at| range(at, 1, at + 1, crate::command::SettleKind::Reject);
        script.run(publish("q", 3));
        script.receive("q", 3, "a");

        script.run(to("missing"));
        script.settle(vec![reject(0), reject(1)]);
        assert_eq!(script.counts("q"), [0, 0, 1, 2]);
        script.run(to("dead"));
        assert_eq!(script.counts("q"), [0, 0, 1, 0]);
        assert_eq!(script.counts("dead"), [2, 0, 0, 0]);

        script.run(to("missing"));
        script.settle(vec![reject(2)]);
        assert_eq!(script.counts("q"), [0, 0, 0, 1]);
        script.run(target(None));
        assert_eq!(script.counts("q"), [0, 0, 0, 0]);
        assert_eq!(script.queue("q").counters.dropped, 1);
    }
}
