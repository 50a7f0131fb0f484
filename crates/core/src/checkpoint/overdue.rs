//! Handles messages whose time to live ran out after a backup was taken. They would expire as soon as the restored cluster starts.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;

use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::limits::AGE_MS_MAX;
use crate::messages::store::MessageStore;
use crate::queue::Queue;
use crate::state::State;

/// How many messages have outlived their time to live. Parked ones do not expire, and are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overdue {
    /// Overdue messages in all queues.
    pub messages: u64,
    /// How many of `messages` are in queues without a dead-letter target, and so are dropped when they expire.
    pub without_target: u64,
    /// Stream messages older than their stream's `max_age_ms`, which retention will remove. Not included in `messages`.
    pub cut: u64,
    /// How many policies give those streams their `max_age_ms`.
    pub policies: u64,
}

/// The stream messages that are older than their `max_age_ms`.
#[derive(Default)]
struct PastAge {
    messages: u64,
    streams: BTreeSet<QueueId>,
    /// The policies that give those streams their `max_age_ms`, as (namespace, name).
    policies: BTreeSet<(String, String)>,
}

impl State {
    /// The messages whose time to live is over at `now`.
    #[must_use]
    pub fn overdue(&self, now: WallTime) -> Overdue {
        let now = now.max(self.wall_now());
        let past_age = self.past_age(now);
        let mut overdue = Overdue {
            cut: past_age.messages,
            policies: past_age.policies.len() as u64,
            ..Overdue::default()
        };
        for queue in self.queues.values() {
            let mut from = Offset(0);
            while let Some((first, count)) = queue.next_overdue(&self.context.messages, from, now) {
                from = first.plus(count);
                let count = count - queue.parked_in(first, from);
                overdue.messages += count;
                if queue.settings.dead_letter.is_none() {
                    overdue.without_target += count;
                }
            }
        }
        overdue
    }

    /// Clears the time to live of the messages that are overdue at `now`, so that they stay until consumed. Also clears `max_age_ms` on each
    /// stream with older messages, and raises that of its policy to the maximum.
    ///
    /// This bypasses the log, so call it only on a state that is not replicated yet, before [`State::take_over`].
    pub fn keep_overdue(&mut self, now: WallTime) {
        let now = now.max(self.wall_now());
        let past_age = self.past_age(now);
        for (namespace, name) in &past_age.policies {
            self.raise_max_age(namespace, name);
        }
        for (id, queue) in &mut self.queues {
            if past_age.streams.contains(id) {
                Arc::make_mut(&mut queue.settings).max_age_ms = None;
                if let Some(policy) = &mut queue.policy {
                    Arc::make_mut(policy).own_settings.max_age_ms = None;
                }
                queue.revision = queue.revision.saturating_add(1);
                queue.retain(&mut self.context);
                self.context.dirty.insert(*id);
            }
            let mut from = Offset(0);
            while let Some((first, count)) = queue.next_overdue(&self.context.messages, from, now) {
                from = first.plus(count);
                self.context
                    .messages
                    .remove_expiry(queue.source, first, from);
                self.context.dirty.insert(*id);
            }
        }
    }

    /// What the retention of streams would remove at `now`, also once a pending change of policies has reached them.
    fn past_age(&self, now: WallTime) -> PastAge {
        let mut past = PastAge::default();
        for queue in self.queues.values() {
            let Some(kept) = queue.kept.map(|kept| &self.context.messages[kept]) else {
                continue;
            };
            let (policy, coming) = self.settings_with(queue, queue.own_settings());
            let mut settings = (*queue.settings).clone();
            let ages = settings.max_age_ms.into_iter().chain(coming.max_age_ms);
            settings.max_age_ms = ages.min();
            let (first, end) = (kept.first_offset, kept.first_to_keep(&settings, now));
            let count = end.0 - first.0 - kept.gaps_in(first, end);
            if count == 0 {
                continue;
            }
            past.messages += count;
            past.streams.insert(queue.id);
            if let Some(policy) = policy.filter(|it| it.settings.max_age_ms.is_some()) {
                past.policies
                    .insert((String::from(&*queue.namespace), policy.name.clone()));
            }
        }
        past
    }

    /// Removing the value instead would put the own `max_age_ms` of the policy's other streams into effect, which may be lower.
    fn raise_max_age(&mut self, namespace: &str, name: &str) {
        let raised = self.policies(namespace).and_then(|policies| {
            let mut policy = policies.get(name)?.clone();
            policy.settings.max_age_ms = Some(Some(AGE_MS_MAX));
            policies.changed(&[policy], &[]).ok()
        });
        if let Some(raised) = raised {
            self.policies.set(namespace, raised, Some(String::new()));
        }
    }
}

impl Queue {
    /// The first range of overdue messages at or after `from`, in any state, as (first offset, count).
    fn next_overdue(
        &self,
        store: &MessageStore,
        mut from: Offset,
        now: WallTime,
    ) -> Option<(Offset, u64)> {
        loop {
            let (first, count, expires_at) = store[self.source].expiries.at_or_after(from)?;
            if expires_at <= now {
                return Some((first, count));
            }
            from = first.plus(count);
        }
    }

    fn parked_in(&self, mut from: Offset, end: Offset) -> u64 {
        let mut count = 0;
        while let Some((offset, _)) = self.group.parked.first_in(from..end) {
            (from, count) = (offset.plus(1), count + 1);
        }
        count
    }
}

#[cfg(test)]
mod tests {
    use crate::command::{SettleKind, Timing};
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    const LATER: WallTime = WallTime(10_000);

    fn timed(queue: &str, count: u32, delay_ms: u64, ttl_ms: u64) -> Command {
        let Command::Publish(mut publish) = publish(queue, count) else {
            unreachable!("a publish is one");
        };
        publish.runs[0].timing = Timing {
            delay_ms,
            ttl_ms: Some(ttl_ms),
            ..Timing::default()
        };
        Command::Publish(publish)
    }

    /// Fills `q` with four messages that become overdue (parked, leased, ready, delayed) and two that do not. `moves` gets two that do.
    fn script() -> Script {
        let mut script = Script::newest();
        let parks = QueueSettings {
            on_reject: OnReject::Park,
            ..QueueSettings::default()
        };
        script.run(create("q", parks));
        script.run(create("moves", dead_to("dead", 9)));
        script.run(create("dead", QueueSettings::default()));
        script.run(timed("q", 3, 0, 1_000));
        script.receive("q", 2, "a");
        script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
        script.run(timed("q", 1, 2_000, 1_000));
        script.run(timed("q", 1, 0, 20_000));
        script.run(publish("q", 1));
        script.run(timed("moves", 2, 0, 1_000));
        script
    }

    /// Restores the state, and lets `ms` pass.
    fn go_on(script: Script, ms: u64) -> State {
        let mut state = script.state;
        state.take_over(77, 1).unwrap();
        let mut state = State::restore(state.rows()).unwrap();
        for second in 1..=ms / 1_000 {
            let stamps = Stamps {
                lease_now: LeaseTime(second * 1_000),
                wall_now: WallTime(second * 1_000),
            };
            let (index, commands) = (state.applied_index() + 1, vec![]);
            state
                .apply(
                    index,
                    &Entry {
                        stamps,
                        commands,
                        acts: std::vec![],
                    },
                    &(),
                )
                .unwrap();
        }
        state
    }

    fn given_up(state: &State) -> (u64, u64) {
        let counters = |name| state.queue("default", name).unwrap().counters;
        (counters("q").expired, counters("moves").dead_lettered_out)
    }

    #[test]
    fn those_are_counted_that_then_expire() {
        let script = script();
        assert_eq!(script.state.overdue(WallTime(0)), Overdue::default());
        let overdue = script.state.overdue(LATER);
        assert_eq!((overdue.messages, overdue.without_target), (5, 3));
        assert_eq!(given_up(&go_on(script, LATER.0)), (3, 2));
    }

    #[test]
    fn those_that_are_kept_stay_and_the_others_expire_at_their_time() {
        for (ms, expired) in [(LATER.0, 0), (30_000, 1)] {
            let mut script = script();
            script.state.keep_overdue(LATER);
            assert_eq!(script.state.overdue(LATER), Overdue::default());
            assert_eq!(given_up(&go_on(script, ms)), (expired, 0));
        }
    }
}
