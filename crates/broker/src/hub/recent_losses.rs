//! Counts the messages that queues lost in the last 15 minutes, for alerts.
//!
//! A queue's own counters have no timestamps: a monitor that first sees one cannot tell new losses from old ones, and a node that replays
//! its log counts old losses again. Here each loss is dated by its log entry.

use std::collections::BTreeMap;
use std::sync::Mutex;

use ticketrail_core::{DeathReason, Event, GivenUp, QueueId, State, WallTime};

use crate::input::names::QueueName;
use crate::runtime::lock;

const MINUTE_MS: u64 = 60_000;
/// The length of the window in whole minutes, excluding the current minute.
const MINUTES: u64 = 15;
/// The maximum number of per-queue counters in one minute. Further losses are summed without a queue name.
const NAMED_MAX: usize = 250;

/// The way in which a message was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// The message was moved to its queue's dead-letter target.
    DeadLettered,
    /// The message was rejected or exceeded a limit, and was discarded.
    Dropped,
    /// The message expired, and was discarded.
    Expired,
    /// The message reached no queue.
    Unroutable,
}

/// A namespace, and a queue in it.
type Name = (String, QueueName);

/// Message counts by (kind of loss, queue). The queue is `None` for messages that had no queue, or if too many queues had losses.
pub type Losses = BTreeMap<(Loss, Option<Name>), u64>;

/// The messages that queues lost recently, counted by minute.
#[derive(Debug, Default)]
pub(crate) struct RecentLosses(Mutex<Noted>);

#[derive(Debug, Default)]
struct Noted {
    /// The losses of each minute, keyed by minutes since 1970.
    minutes: BTreeMap<u64, Minute>,
    /// The state's total of unroutable messages after the last entry.
    unroutable: Option<u64>,
}

/// One minute's losses, as (queue name, count). Keyed by queue id, so that a name is copied only once per minute.
type Minute = BTreeMap<(Loss, Option<QueueId>), (Option<Name>, u64)>;

impl RecentLosses {
    /// Records the losses of an applied entry. `state` is the state after that entry.
    pub(crate) fn applied(&self, state: &State, events: &[Event]) {
        let (mut noted, at) = (lock(&self.0), state.wall_now());
        let before = noted.unroutable.replace(state.unroutable());
        let more = before.map_or(0, |before| state.unroutable().saturating_sub(before));
        if more > 0 {
            noted.add(at, (Loss::Unroutable, None), more, || None);
        }
        for event in events {
            let Event::GivenUp {
                queue,
                count,
                reason,
                fate,
            } = event
            else {
                continue;
            };
            let loss = match (fate, reason) {
                (GivenUp::Parked, _) => continue,
                _ if is_delay(state, *queue, *reason, *fate) => continue,
                (GivenUp::DeadLettered, _) => Loss::DeadLettered,
                (GivenUp::Dropped, DeathReason::Expired) => Loss::Expired,
                (GivenUp::Dropped, _) => Loss::Dropped,
            };
            noted.add(at, (loss, Some(*queue)), *count, || {
                let view = state.queue_by_id(*queue)?;
                Some((view.namespace.to_owned(), QueueName::of(&view)))
            });
        }
    }

    /// Resets the baseline after a snapshot replaced the state. The snapshot's losses are not counted, since their times are unknown.
    pub(crate) fn replaced(&self, state: &State) {
        lock(&self.0).unroutable = Some(state.unroutable());
    }

    /// The losses of the quarter of an hour before `now`.
    pub(crate) fn at(&self, now: WallTime) -> Losses {
        lock(&self.0).at(now)
    }
}

impl Noted {
    fn add(
        &mut self,
        at: WallTime,
        key: (Loss, Option<QueueId>),
        count: u64,
        name: impl FnOnce() -> Option<Name>,
    ) {
        while let Some(oldest) = self.minutes.first_entry()
            && *oldest.key() < first_minute(at)
        {
            oldest.remove();
        }
        let minute = self.minutes.entry(at.0 / MINUTE_MS).or_default();
        let (_, sum) = match minute.len() < NAMED_MAX || minute.contains_key(&key) {
            true => minute.entry(key).or_insert_with(|| (name(), 0)),
            false => minute.entry((key.0, None)).or_default(),
        };
        *sum = sum.saturating_add(count);
    }

    fn at(&self, now: WallTime) -> Losses {
        let mut losses = Losses::new();
        let recent = self.minutes.range(first_minute(now)..);
        for ((loss, _), (name, count)) in recent.flat_map(|(_, minute)| minute) {
            let sum = losses.entry((*loss, name.clone())).or_default();
            *sum = sum.saturating_add(*count);
        }
        losses
    }
}

/// Whether messages have only come to the end of a delay. AMQP's frameworks let them expire into another queue from one that nobody consumes.
pub(super) fn is_delay(state: &State, queue: QueueId, reason: DeathReason, fate: GivenUp) -> bool {
    (reason, fate) == (DeathReason::Expired, GivenUp::DeadLettered)
        && state.queue_by_id(queue).is_some_and(|view| {
            view.group.is_none() && view.consumers == 0 && view.counters.granted == 0
        })
}

fn first_minute(now: WallTime) -> u64 {
    (now.0 / MINUTE_MS).saturating_sub(MINUTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minute(number: u64) -> WallTime {
        WallTime(number * MINUTE_MS)
    }

    fn name(queue: &str) -> Option<Name> {
        Some(("default".to_owned(), QueueName(queue.to_owned())))
    }

    #[test]
    fn a_loss_counts_for_a_quarter_of_an_hour_from_its_entry_whenever_that_is_applied() {
        let mut noted = Noted::default();
        // Two ids with the same name: the queue was deleted and recreated between the two losses.
        for (at, id, count) in [(100, 1, 2), (110, 2, 5)] {
            let key = (Loss::Dropped, Some(QueueId(id)));
            noted.add(minute(at), key, count, || name("q"));
        }
        let told = |at| noted.at(minute(at)).remove(&(Loss::Dropped, name("q")));
        assert_eq!([115, 116, 126].map(told), [Some(7), Some(5), None]);
    }

    #[test]
    fn any_number_of_queues_is_counted_in_bounded_memory() {
        let mut noted = Noted::default();
        let queues = NAMED_MAX as u64 + 10;
        for at in 0..3 * MINUTES {
            for id in 0..queues {
                let key = (Loss::Expired, Some(QueueId(id)));
                noted.add(minute(at), key, 1, || name(&id.to_string()));
            }
        }
        assert_eq!(noted.minutes.len() as u64, MINUTES + 1);
        let losses = noted.at(minute(3 * MINUTES - 1));
        assert_eq!(losses.len(), NAMED_MAX + 1);
        assert_eq!(losses.values().sum::<u64>(), queues * (MINUTES + 1));
    }
}
