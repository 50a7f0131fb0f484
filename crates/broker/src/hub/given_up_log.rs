//! Logs the messages that queues dead-lettered, parked or dropped, with advice for the operator: at most one line per queue, cause and
//! outcome every ten seconds. Only the leader logs, since all nodes apply the same entries.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_core::{DeadLetter, DeathReason, GivenUp, QueueId, State, split_group};
use ticketrail_raft::{Leadership, Replica, Watcher};
use tokio::sync::Notify;

use super::Hub;
use crate::runtime::lock;

/// How long a report collects given-up messages, counted from the first one.
const GATHER: Duration = Duration::from_secs(1);
/// The pause after a report, before the next one begins to gather.
const PAUSE: Duration = Duration::from_secs(9);
/// The maximum lines of one report. Further queues show only in their metrics.
const LINES_MAX: usize = 100;

/// Counts of the messages that queues gave up on since the last report.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    noted: Mutex<Noted>,
    /// The number of messages deleted along with each unused queue, keyed by (namespace, queue).
    unused: Mutex<BTreeMap<(String, String), u64>>,
    came: Notify,
}

type Noted = BTreeMap<(QueueId, Cause, GivenUp), Note>;

/// Why a message was given up. The advice depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    /// A consumer rejected the message, or it reached its delivery limit.
    Consumers,
    /// The message expired.
    Time,
    /// The message's queue was full.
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
    /// Records that a queue gave up on `count` messages.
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
    /// The reasons as text, with the same names as in dead-letter histories.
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

/// A queue's user-facing names and dead-letter target, for the log line.
struct Named {
    namespace: String,
    queue: String,
    /// The name of the dead-letter queue; empty if there is none.
    dead_letter_queue: String,
    dead_letter_exchange: String,
    /// Whether parked messages are blocking any keys in the queue.
    has_held_keys: bool,
}

impl Named {
    /// Looks a queue up in the state; `None` if it has been deleted.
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

    /// Whether the messages are only parked briefly until they are forwarded to an exchange. `dead_letters` reports any that get stuck.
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
            "an idle queue was deleted with its messages: to keep such messages, raise its `idle_expiry` or set none; if it was \
             exclusive or auto-delete, check that its dead-letter target takes them"
        }
        Some(_) => {
            "an idle group was deleted with its position: to keep such groups, raise their `idle_expiry` or set none"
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
            "consumers could not process messages, which are parked in their queue and block their ordering keys: `ticketrail queue keys \
             --held` names them; decide with `ticketrail dead`"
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

/// The log message that tells the operator what happened and what to do.
fn advice(cause: Cause, fate: GivenUp) -> &'static str {
    match (cause, fate) {
        (Cause::Consumers, GivenUp::DeadLettered) => {
            "consumers could not process messages, which are dead letters now: `ticketrail dead` shows why, and redrives them once the \
             workers are fixed"
        }
        (Cause::Consumers, GivenUp::Parked) => {
            "consumers could not process messages, which are parked in their queue: create the dead-letter queue if one is named, or \
             decide with `ticketrail dead`"
        }
        (Cause::Consumers, GivenUp::Dropped) => {
            "messages that consumers rejected were dropped: to keep such messages, give the queue a dead-letter queue, or have it park them"
        }
        (Cause::Time, GivenUp::DeadLettered) => {
            "messages expired before a consumer took them, and are dead letters now: add consumers, or give them more time; `ticketrail \
             dead` redrives them"
        }
        (Cause::Capacity, GivenUp::DeadLettered) => {
            "a queue exceeded its limit, and its oldest messages are dead letters now: add consumers, or raise its limit; `ticketrail \
             dead` redrives them"
        }
        (Cause::Time | Cause::Capacity, GivenUp::Parked) => {
            "messages that expired or overflowed are parked in their queue, since the dead-letter queue is missing or full: create it, \
             or drain it with `ticketrail dead`"
        }
        (Cause::Time, GivenUp::Dropped) => {
            "messages expired before a consumer took them, and were dropped: to keep such messages, give the queue a dead-letter queue"
        }
        (Cause::Capacity, GivenUp::Dropped) => {
            "a queue exceeded its limit, and its oldest messages were dropped: to keep such messages, give the queue a dead-letter queue \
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
