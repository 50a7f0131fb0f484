//! `PurgeQueue`.

use super::{Answer, check};
use crate::command::PurgeQueue;
use crate::data::group_name::split_group;
use crate::data::id::{Offset, QueueId};
use crate::data::outcome::{Outcome, PurgeRest};
use crate::data::version::{DEAD_LETTERS, PURGED_LEASES};
use crate::queue::purge::PurgeScope;
use crate::state::State;

impl State {
    pub(super) fn purge_queue(&mut self, command: &PurgeQueue) -> Answer {
        let id = self.find_queue(&command.namespace, &command.queue)?;
        let (_, group) = split_group(&command.queue);
        check(group.is_none(), "queue", "not be a group")?;
        let done = Outcome::Purged {
            messages: 0,
            rest: None,
        };
        if command.rest.is_some_and(|rest| rest.queue != id) {
            return Ok(done);
        }
        let Some((queue, context)) = self.change(id) else {
            return Ok(done);
        };
        let kept = match command.rest {
            None => queue.purge_kept(context),
            Some(_) => 0,
        };
        let next = context.messages[queue.source].next_offset;
        let below = command.rest.map_or(next, |rest| rest.below);
        let wanted = PurgeScope {
            delayed: command.include_delayed,
            parked: command.include_parked && context.has(DEAD_LETTERS),
            ids: true,
        };
        let (mut messages, mut all) = self.purge_below(id, below, wanted);
        if all && command.include_leased && self.has(PURGED_LEASES) {
            let (_, more) = self.end_leases_below(id, None, below);
            all = !more;
            // With the later leases of their keys, these may be more spans than one step removes.
            while let (released @ 1.., _) = self.purge_below(id, below, wanted) {
                messages += released;
            }
        }
        let rest = PurgeRest { queue: id, below };
        self.recheck_parked(id);
        Ok(Outcome::Purged {
            messages: messages.saturating_add(kept),
            rest: (!all).then_some(rest),
        })
    }

    /// Removes and counts messages that are not in flight. Returns how many, and whether that was all.
    fn purge_below(&mut self, id: QueueId, below: Offset, wanted: PurgeScope) -> (u64, bool) {
        let Some((queue, context)) = self.change(id) else {
            return (0, true);
        };
        let (messages, all) = queue.purge(below, wanted, context);
        queue.counters.purged = queue.counters.purged.saturating_add(messages);
        (messages, all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    fn purge(include_delayed: bool, rest: Option<PurgeRest>) -> Command {
        Command::PurgeQueue(PurgeQueue {
            namespace: "default".into(),
            queue: "q".into(),
            include_delayed,
            include_parked: false,
            include_leased: false,
            rest,
        })
    }

    fn purged(messages: u64) -> Outcome {
        Outcome::Purged {
            messages,
            rest: None,
        }
    }

    #[test]
    fn what_is_held_stays() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 10));
        script.receive("q", 4, "a");
        let nack = crate::command::SettleKind::Nack { delay_ms: Some(50) };
        script.settle(vec![range(0, 2, 1, nack)]);
        assert_eq!(script.counts("q"), [6, 2, 2, 0]);
        assert_eq!(script.run(purge(false, None)), purged(6));
        assert_eq!(script.counts("q"), [0, 2, 2, 0]);
        assert_eq!(script.run(purge(true, None)), purged(2));
        assert_eq!(script.counts("q"), [0, 0, 2, 0]);
        assert_eq!(script.queue("q").counters.purged, 8);
        assert_eq!(script.queue("q").bytes, 20);
        assert_eq!(script.run(purge(true, None)), purged(0));
    }

    #[test]
    fn leased_messages_are_removed_in_steps_and_never_delivered_again() {
        let with_leased = |rest| {
            Command::PurgeQueue(PurgeQueue {
                namespace: "default".into(),
                queue: "q".into(),
                include_delayed: false,
                include_parked: false,
                include_leased: true,
                rest,
            })
        };
        let mut script = Script::newest_with(QueueSettings::default());
        for attempt in ["a", "b"] {
            script.run(publish("q", 700));
            script.receive("q", 700, attempt);
        }
        script.run(attach("q", 1, 10));
        let Outcome::Purged {
            messages: 1_000,
            rest,
        } = script.run(with_leased(None))
        else {
            panic!("one command ends 1,000 leases");
        };
        assert_eq!(script.counts("q"), [0, 0, 400, 0]);
        script.run(publish("q", 1));
        assert_eq!(script.run(with_leased(rest)), purged(400));
        assert_eq!(script.counts("q"), [0, 0, 1, 0]);
    }

    /// Repeats the purge until it is complete, publishing one message after each command. Returns how many messages each command removed.
    fn purge_on(script: &mut Script, include_delayed: bool) -> vec::Vec<u64> {
        let (mut each, mut rest) = (vec![], None);
        loop {
            let outcome = script.run(purge(include_delayed, rest));
            let Outcome::Purged {
                messages,
                rest: left,
            } = outcome
            else {
                panic!("{outcome:?}");
            };
            each.push(messages);
            script.run(publish("q", 1));
            rest = left;
            if rest.is_none() {
                return each;
            }
        }
    }

    #[test]
    fn a_command_removes_so_many_spans_and_what_came_after_the_first_stays() {
        for delay_ms in [None, Some(60_000)] {
            let mut script = Script::with_queues(&["q"]);
            for attempt in ["a", "b", "c"] {
                script.run(publish("q", 1_000));
                script.receive("q", 1_000, attempt);
            }
            let of = |k: u64| match k % 2 {
                0 => crate::command::SettleKind::Ack,
                _ => crate::command::SettleKind::Nack { delay_ms },
            };
            // Fences start at 1, so the lease of offset `k` has fence `k + 1`.
            script.settle((0..3_000).map(|k| range(k, 1, k + 1, of(k))).collect());
            assert_eq!(purge_on(&mut script, true), [1_000, 500]);
            assert_eq!(script.counts("q"), [2, 0, 0, 0]);
        }
    }

    #[test]
    fn a_command_removes_so_many_messages() {
        let mut script = Script::with_queues(&["q"]);
        let messages = limits::PURGE_MESSAGES_MAX + 1_000;
        for _ in 0..messages / 1_000 {
            script.run(publish("q", 1_000));
        }
        let each = purge_on(&mut script, false);
        assert_eq!(each, [limits::PURGE_MESSAGES_MAX, 1_000]);
        assert_eq!(script.counts("q"), [2, 0, 0, 0]);
    }

    #[test]
    fn what_is_left_over_of_a_queue_is_not_its_successors() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 5));
        let rest = PurgeRest {
            queue: QueueId(9),
            below: Offset(5),
        };
        assert_eq!(script.run(purge(true, Some(rest))), purged(0));
        assert_eq!(script.counts("q"), [5, 0, 0, 0]);
    }
}
