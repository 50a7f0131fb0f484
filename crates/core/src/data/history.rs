//! The history of a dead letter: which queues gave it up, when and why.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::data::group_name::split_group;
use crate::data::id::{JobId, Offset, QueueId, WallTime};
use crate::data::limits;

/// Where a dead letter was given up, how often, and why. Messages that never died have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// One record for each queue and reason. From version 2 on, the most recently updated record is last.
    pub deaths: Vec<Death>,
    /// The queues that the message has left by expiry or overflow since a consumer last caused it to be given up. Expiry and overflow
    /// never send it back to one of these queues, which prevents endless loops.
    pub round: Vec<QueueId>,
    /// The job that redrove the message here, or [`JobId::NONE`] if an operator moved it directly. If set, the message no longer counts as a
    /// dead letter in the queue that last gave it up.
    pub redriven_by: Option<JobId>,
}

/// One line of a dead letter's history: what happened in one queue for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Death {
    /// Name of the queue that gave it up; for a consumer group, the joined name.
    pub queue: String,
    /// Why it was given up.
    pub reason: DeathReason,
    /// How many times this queue gave the message up for this reason; at least 1.
    pub count: u64,
    /// When this queue first gave the message up for this reason.
    pub first_time: WallTime,
    /// When this queue last gave the message up for this reason.
    pub last_time: WallTime,
    /// Key that the message carried in that queue.
    pub routing_key: String,
    /// If a consumer group gave the message up, the message's stream offset when that last happened.
    pub offset: Option<Offset>,
    /// The message's route when this record was made: how it had come to the queue. `None` means as it was published.
    pub arrived_by: Option<Box<Route>>,
    /// The message's route after it last left the queue. `None` means as it was published.
    pub left_by: Option<Box<Route>>,
}

/// The exchange and routing key by which a message came to a queue. A message's route is the `left_by` of its last [`Death`].
///
/// * From version 4 on, a dead letter gets a new route from `ForwardDeadLetters`: the target's exchange, and the key that was used.
/// * One that a queue with `rabbitmq_rules` moves straight to a dead-letter queue gets the default exchange and that queue's name.
/// * Any other death leaves the route as it is. So the letters of a plain dead-letter queue need no memory for routes.
/// * A redrive or an operator's move sets the last record's `left_by` to its `arrived_by`, after it has recorded the death of a parked
///   letter. A redrive that leaves a parked letter in its place does not, and an undo does not reverse it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The exchange; empty for the default one.
    pub exchange: String,
    /// The routing key.
    pub routing_key: String,
}

impl Route {
    /// The route of a message with this history; `None` if it is the one that the message was published with.
    #[must_use]
    pub fn after(deaths: &[Death]) -> Option<&Self> {
        deaths.last()?.left_by.as_deref()
    }
}

impl History {
    /// Records that `queue` gave the message up. With `in_order` (from version 2 on), an updated record moves to the end of the list.
    pub(crate) fn add(
        &mut self,
        (id, queue): (QueueId, &str),
        reason: DeathReason,
        at: WallTime,
        in_order: bool,
    ) {
        if reason.is_by_consumer() {
            self.round.clear();
        } else {
            self.round.push(id);
        }
        self.redriven_by = None;
        let route = Route::after(&self.deaths).cloned().map(Box::new);
        let mut lines = self.deaths.iter();
        let known = lines.position(|death| death.queue == queue && death.reason == reason);
        if let Some(k) = known {
            if let Some(death) = self.deaths.get_mut(k) {
                death.count = death.count.saturating_add(1);
                death.last_time = at;
                death.left_by = route;
            }
            if in_order {
                let death = self.deaths.remove(k);
                self.deaths.push(death);
            }
            return;
        }
        if self.deaths.len() >= limits::DEATHS_MAX {
            self.deaths.remove(0);
        }
        self.deaths.push(Death {
            queue: queue.into(),
            reason,
            count: 1,
            first_time: at,
            last_time: at,
            // On the default exchange the key is the queue's name.
            routing_key: split_group(queue).0.into(),
            offset: None,
            arrived_by: route.clone(),
            left_by: route,
        });
    }

    /// Undoes the last death, and returns its reason and time.
    pub(crate) fn undo_last(&mut self) -> Option<(DeathReason, WallTime)> {
        let last = self.deaths.last_mut()?;
        let told = (last.reason, last.last_time);
        last.count = last.count.saturating_sub(1);
        if last.count == 0 {
            self.deaths.pop();
        }
        Some(told)
    }

    /// Whether the message counts as a dead letter in this queue. It does not if it was redriven to the queue that gave it up last.
    pub(crate) fn is_dead_in(&self, queue: &str) -> bool {
        let last = self.deaths.last();
        last.is_some_and(|death| self.redriven_by.is_none() || death.queue != queue)
    }
}

/// Why a queue gave a message up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DeathReason {
    /// A consumer rejected it.
    Rejected,
    /// It failed as often as the queue allows.
    MaxDeliveries,
    /// Its time to live ran out.
    Expired,
    /// The queue held more than it should.
    MaxLength,
}

impl DeathReason {
    /// Whether a consumer had the message, and failed to process it.
    pub(crate) fn is_by_consumer(self) -> bool {
        matches!(self, Self::Rejected | Self::MaxDeliveries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_keeps_one_line_per_queue_and_reason_and_the_newest_lines() {
        let mut history = History::default();
        let mut add = |name: &str, at, in_order| {
            let queue = (QueueId(1), name);
            history.add(queue, DeathReason::Rejected, WallTime(at), in_order);
            history.deaths.clone()
        };
        for n in 0..=limits::DEATHS_MAX as u64 {
            add(&std::format!("q{n}"), n, false);
        }
        let deaths = add("q1", 99, false);
        assert_eq!(deaths.len(), limits::DEATHS_MAX);
        assert_eq!(deaths[0].queue, "q1");
        assert_eq!((deaths[0].count, deaths[0].last_time), (2, WallTime(99)));
        // From version 2 on, the most recently updated record is last.
        let deaths = add("q1", 100, true);
        let last = deaths.last().unwrap();
        assert_eq!((last.count, last.first_time), (3, WallTime(1)));
    }
}
