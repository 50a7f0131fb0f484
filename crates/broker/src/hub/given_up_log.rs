//! Tells an operator what queues gave up, and what to do: a line per queue, cause and fate in ten seconds, from the leader alone, since
//! every node applies the same.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_core::{DeadLetter, DeathReason, GivenUp, QueueId, State, split_group};
use ticketrail_raft::{Leadership, Replica, Watcher};
use tokio::sync::Notify;

use super::Hub;
use crate::runtime::lock;

/// Messages that are given up within this time after the first are reported with it.
const GATHER: Duration = Duration::from_secs(1);
/// The pause after a report, before the next one begins to gather.
const PAUSE: Duration = Duration::from_secs(9);
/// The maximum lines of one report. Further queues show only in their metrics.
const LINES_MAX: usize = 100;

/// What was given up since the last report.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    noted: Mutex<Noted>,
    /// Messages that were deleted with unused queues, by namespace and queue.
    unused: Mutex<BTreeMap<(String, String), u64>>,
    came: Notify,
}

type Noted = BTreeMap<(QueueId, Cause, GivenUp), Note>;

/// Why a message was given up. The advice depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    /// Consumers could do nothing with a message.
    Consumers,
    /// The message expired.
    Time,
    /// Its queue was full.
    Capacity,
}

impl From<DeathReason> for Cause {
    fn from(reason: DeathReason) -> Self {
        match reason {
            DeathReason::Rejected | DeathReason::MaxDeliveries => Self::Consumers,
            DeathReason::Expired => Self::Time,
            DeathReason::MaxLength => Self::Capacity,
        }
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Note {
    count: u64,
    reasons: BTreeSet<DeathReason>,
}

impl Notes {
    /// A queue gave messages up.
    pub(crate) fn add(&self, queue: QueueId, count: u64, reason: DeathReason, fate: GivenUp) {
        let mut noted = lock(&self.noted);
        let key = (queue, Cause::from(reason), fate);
        if noted.len() >= LINES_MAX && !noted.contains_key(&key) {
            return;
        }
        let note = noted.entry(key).or_default();
        note.count = note.count.saturating_add(count);
        note.reasons.insert(reason);
        drop(noted);
        self.came.notify_one();
    }

    /// Records messages that were deleted with an unused queue.
    pub(crate) fn add_unused(&self, namespace: &str, queue: &str, count: u64) {
        let mut unused = lock(&self.unused);
        let key = (namespace.to_owned(), queue.to_owned());
        if unused.len() < LINES_MAX || unused.contains_key(&key) {
            *unused.entry(key).or_default() += count;
            self.came.notify_one();
        }
    }

    fn take(&self) -> Noted {
        std::mem::take(&mut *lock(&self.noted))
    }
}

impl Note {
    /// Why, in the words that death histories have.
    fn reasons(&self) -> String {
        let word = |reason: &DeathReason| match reason {
            DeathReason::Rejected => "rejected",
            DeathReason::MaxDeliveries => "max_deliveries",
            DeathReason::Expired => "expired",
            DeathReason::MaxLength => "max_length",
        };
        let words: Vec<_> = self.reasons.iter().map(word).collect();
        words.join(", ")
    }
}

/// A queue as its owner calls it.
struct Named {
    namespace: String,
    queue: String,
    /// Where its dead letters go; empty where that is nowhere.
    dead_letter_queue: String,
    dead_letter_exchange: String,
    /// Parked messages hold keys in it.
    has_held_keys: bool,
}

impl Named {
    /// None where it is deleted.
    fn of(state: &State, queue: QueueId) -> Option<Self> {
        let view = state.queue_by_id(queue)?;
        let target = view.settings.dead_letter.as_ref();
        let to_queue = target.and_then(DeadLetter::to_queue);
        let to_exchange = target.map(|target| target.exchange.clone());
        Some(Self {
            namespace: view.namespace.to_owned(),
            queue: view.name.to_owned(),
            dead_letter_queue: to_queue.unwrap_or_default().to_owned(),
            dead_letter_exchange: to_exchange.unwrap_or_default(),
            has_held_keys: view.held_keys > 0,
        })
    }

    /// A dead letter for an exchange is parked until it is forwarded, usually for a moment. `dead_letters` reports those that stay.
    fn is_on_its_way(&self, fate: GivenUp) -> bool {
        fate == GivenUp::Parked && !self.dead_letter_exchange.is_empty() && !self.has_held_keys
    }
}

/// Logs the reports periodically.
pub(crate) async fn tell(hub: Arc<Hub>, replica: Replica, leadership: Watcher<Leadership>) {
    let notes = &hub.given_up;
    loop {
        notes.came.notified().await;
        tokio::time::sleep(GATHER).await;
        let noted = notes.take();
        let leads = leadership.borrow().is_leader;
        for ((queue, cause, fate), note) in noted.into_iter().filter(|_| leads) {
            let named = replica.with_state(|state| Named::of(state, queue));
            if let Some(named) = named.filter(|named| !named.is_on_its_way(fate)) {
                tell_one(&named, cause, fate, &note);
            }
        }
        let unused = std::mem::take(&mut *lock(&notes.unused));
        for ((namespace, queue), count) in unused.into_iter().filter(|_| leads) {
            tell_unused(&namespace, &queue, count);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn tell_unused(namespace: &str, name: &str, count: u64) {
    let (queue, group) = split_group(name);
    let advice = match group {
        None => {
            "a queue that nobody used is deleted with its messages: to keep such messages, raise its `idle_expiry` or set none"
        }
        Some(_) => {
            "a group that nobody used is deleted with its position: to keep such groups, raise their `idle_expiry` or set none"
        }
    };
    tracing::info!(namespace, queue, group, count, "{advice}");
}

fn tell_one(named: &Named, cause: Cause, fate: GivenUp, note: &Note) {
    let Named {
        namespace,
        queue,
        dead_letter_queue,
        dead_letter_exchange,
        has_held_keys,
    } = named;
    let (queue, group) = split_group(queue);
    let (count, reason) = (note.count, note.reasons());
    let advice = match (cause, fate) {
        (Cause::Consumers, GivenUp::Parked) if *has_held_keys => {
            "consumers could not process messages, which are parked in their queue and hold their keys: `ticketrail queue keys --held` \
             names them; decide with `ticketrail dead`"
        }
        _ => advice(cause, fate),
    };
    // If a queue has an expiry or a limit but no dead-letter target, dropping is intended.
    let is_wanted = fate == GivenUp::Dropped && cause != Cause::Consumers;
    if is_wanted {
        tracing::info!(namespace, queue, group, count, reason, "{advice}");
    } else {
        tracing::warn!(
            namespace,
            queue,
            group,
            count,
            reason,
            dead_letter_queue,
            dead_letter_exchange,
            "{advice}"
        );
    }
}

/// What happened, and what to do.
fn advice(cause: Cause, fate: GivenUp) -> &'static str {
    match (cause, fate) {
        (Cause::Consumers, GivenUp::DeadLettered) => {
            "consumers could not process messages, which are dead letters now: `ticketrail dead` shows why, and sends them back once the \
             workers are repaired"
        }
        (Cause::Consumers, GivenUp::Parked) => {
            "consumers could not process messages, which are parked in their queue: create the dead-letter queue if one is named, or \
             decide with `ticketrail dead`"
        }
        (Cause::Consumers, GivenUp::Dropped) => {
            "messages that consumers rejected are gone: to keep such messages, give the queue a dead-letter queue, or have it park them"
        }
        (Cause::Time, GivenUp::DeadLettered) => {
            "messages expired before a consumer took them, and are dead letters now: add consumers, or give them more time; \
             `ticketrail dead` sends them back"
        }
        (Cause::Capacity, GivenUp::DeadLettered) => {
            "a queue held more than it may, and its oldest messages are dead letters now: add consumers, or raise its limit; \
             `ticketrail dead` sends them back"
        }
        (Cause::Time | Cause::Capacity, GivenUp::Parked) => {
            "messages that expired or overflowed are parked in their queue, since the dead-letter queue is not there or full: create it, \
             or work on what is in it with `ticketrail dead`"
        }
        (Cause::Time, GivenUp::Dropped) => {
            "messages expired before a consumer took them, and are gone: to keep such messages, give the queue a dead-letter queue"
        }
        (Cause::Capacity, GivenUp::Dropped) => {
            "a queue held more than it may, and its oldest messages are gone: to keep such messages, give the queue a dead-letter queue \
             and the overflow policy DEAD_LETTER_HEAD"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_queue_gives_up_is_one_line_for_each_cause_and_fate() {
        let notes = Notes::default();
        let (rejected, failed) = (DeathReason::Rejected, DeathReason::MaxDeliveries);
        notes.add(QueueId(1), 2, failed, GivenUp::Parked);
        notes.add(QueueId(1), 1, rejected, GivenUp::Dropped);
        notes.add(QueueId(1), 3, rejected, GivenUp::Parked);
        notes.add(QueueId(1), 4, DeathReason::Expired, GivenUp::Parked);
        let told: Vec<_> = notes
            .take()
            .into_iter()
            .map(|((_, _, fate), note)| (fate, note.count, note.reasons()))
            .collect();
        assert_eq!(
            told,
            [
                (GivenUp::Parked, 5, "rejected, max_deliveries".to_owned()),
                (GivenUp::Dropped, 1, "rejected".to_owned()),
                (GivenUp::Parked, 4, "expired".to_owned()),
            ]
        );
        assert!(notes.take().is_empty());
    }

    #[test]
    fn so_many_queues_are_told_of_and_no_more() {
        let notes = Notes::default();
        for queue in 0..2 * LINES_MAX as u64 {
            notes.add(QueueId(queue), 1, DeathReason::Rejected, GivenUp::Dropped);
        }
        notes.add(QueueId(0), 1, DeathReason::Rejected, GivenUp::Dropped);
        let told = notes.take();
        assert_eq!(told.len(), LINES_MAX);
        let first = (QueueId(0), Cause::Consumers, GivenUp::Dropped);
        assert_eq!(told[&first].count, 2);
    }

    #[test]
    fn what_is_on_its_way_to_an_exchange_alarms_nobody() {
        let named = |exchange: &str| Named {
            namespace: "default".to_owned(),
            queue: "q".to_owned(),
            dead_letter_queue: String::new(),
            dead_letter_exchange: exchange.to_owned(),
            has_held_keys: false,
        };
        assert!(named("late").is_on_its_way(GivenUp::Parked));
        assert!(!named("late").is_on_its_way(GivenUp::DeadLettered));
        assert!(!named("").is_on_its_way(GivenUp::Parked));
    }
}
