//! What has become of a message of a work queue: [`State::find_message`] finds its offset, and [`State::status`] follows it from there.

use core::net::SocketAddr;

use crate::data::failure::Failures;
use crate::data::history::DeathReason;
use crate::data::id::{
    DeduplicationHash, Fence, LeaseTime, MessageId, Offset, QueueId, SessionId, UserId, WallTime,
};
use crate::data::limits::ROWS_PER_HOLD;
use crate::data::status::{Exit, Output, Progress, StatusRecord};
use crate::data::trace::MovedTo;
use crate::data::view::{MessageState, Peeked};
use crate::messages::Messages;
use crate::queue::Queue;
use crate::state::State;

/// How many moves of a message are followed. A message that has circled between other queues more often is reported as gone or dead.
const MOVES_MAX: usize = ROWS_PER_HOLD;

/// What identifies a message in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusKey {
    /// Its id.
    Id(MessageId),
    /// Its deduplication id. The newest message with it is meant.
    DeduplicationId(DeduplicationHash),
}

/// The result of one step of the search for a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Search {
    /// The message is at this offset, or its status record is.
    Found(Offset),
    /// The queue does not have the message with this id, and does not remember it.
    Gone(MessageId),
    /// No message had this id or, as far as the queue remembers, this deduplication id.
    NeverPublished,
    /// The search continues at this offset.
    Unfinished(Offset),
}

/// The status of a message, after all its moves and corrections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusView {
    /// Its id; after a correction, that of the new message.
    pub message_id: MessageId,
    /// Where it is, or was last.
    pub place: MovedTo,
    /// What is happening to it.
    pub stage: Stage,
    /// How often it was delivered in its present queue; 0 if it has left.
    pub delivery_count: u32,
    /// When it was published; `None` if it has left.
    pub published_at: Option<WallTime>,
    /// Its failed deliveries, unless it is done or cancelled.
    pub failures: Option<Failures>,
    /// The traceback of the last of `failures`.
    pub traceback: Option<Output>,
    /// The last progress that a worker reported, unless the message has left.
    pub progress: Option<Progress>,
}

/// What is happening to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It waits for its delivery time, and has not failed.
    Delayed(LeaseTime),
    /// It waits for a worker.
    Ready,
    /// A worker has it.
    InFlight {
        /// When the lease ends.
        until: LeaseTime,
        /// The worker's session; `None` after a `Receive`.
        session: Option<SessionId>,
        /// The worker's address, if it was recorded.
        client: Option<SocketAddr>,
        /// Whether somebody has cancelled the message.
        cancel_requested: bool,
    },
    /// It has failed, and waits for its retry.
    Retrying(LeaseTime),
    /// It was acknowledged.
    Done {
        /// When.
        at: WallTime,
        /// Its result, if it has one.
        result: Option<Output>,
    },
    /// A queue gave it up.
    Dead {
        /// When.
        at: WallTime,
        /// Why.
        reason: DeathReason,
        /// Whether it is still at its place, as a dead letter or parked.
        is_kept: bool,
    },
    /// It was removed on request, at this time.
    Cancelled(WallTime),
    /// It has moved to a queue that does not remember it.
    Gone,
}

/// What the worker of a message is told beside the message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeliveryStatus {
    /// Whether an ack may carry a result.
    pub keeps_result: bool,
    /// Whether somebody has cancelled the message.
    pub cancel_requested: bool,
    /// The last progress that a worker reported.
    pub progress: Option<Progress>,
}

impl State {
    /// Looks for a message in a work queue. Begin with `from` 0. One call is short: only a queue into which messages were moved, and which
    /// lacks status records for them, may take several.
    #[must_use]
    pub fn find_message(&self, queue: QueueId, key: StatusKey, from: Offset) -> Search {
        let statuses = self.context.statuses.of(queue);
        let id = match key {
            StatusKey::Id(id) => id,
            StatusKey::DeduplicationId(hash) => {
                let recorded = statuses.and_then(|all| all.find_deduplication_id(hash));
                let recorded =
                    recorded.and_then(|at| self.context.statuses.get(queue, at).zip(Some(at)));
                // The queue may have taken a newer message with this id while it kept no results.
                match (recorded, self.context.deduplication.get(queue, hash)) {
                    (Some((record, _)), Some(id)) if id > record.message_id => id,
                    (Some((_, at)), _) => return Search::Found(at),
                    (None, Some(id)) => id,
                    (None, None) => return Search::NeverPublished,
                }
            }
        };
        if id == MessageId(0) || id >= self.next_message_id {
            return Search::NeverPublished;
        }
        if let Some(at) = statuses.and_then(|statuses| statuses.find_id(id)) {
            return Search::Found(at);
        }
        let Some(queue) = self.queues.get(&queue) else {
            return Search::Gone(id);
        };
        let messages = &self.context.messages[queue.source];
        let (recorded, departed) =
            statuses.map_or((0, 0), |all| (all.indexes.count, all.indexes.departed));
        if recorded == messages.next_offset.0 {
            return Search::NeverPublished;
        }
        if recorded - departed == queue.group.messages() {
            return Search::Gone(id);
        }
        match queue.bisect(messages, id) {
            Some(at) => Search::Found(at),
            None if queue.counters.published == messages.next_offset.0 => Search::Gone(id),
            None => queue.scan(messages, id, from),
        }
    }

    /// Whether the record at an offset names `user` as a publisher of its message.
    #[must_use]
    pub fn is_published_by(&self, at: MovedTo, user: UserId) -> bool {
        let record = self.context.statuses.get(at.queue, at.offset);
        record.is_some_and(|record| record.is_published_by(user))
    }

    /// The user whose publish stored the message, if the record at an offset names one.
    #[must_use]
    pub fn first_publisher(&self, at: MovedTo) -> Option<UserId> {
        let record = self.context.statuses.get(at.queue, at.offset);
        record.map(|record| record.publisher)
    }

    /// The status of the message that is or was at an offset of a work queue. `None` if the queue knows nothing of that offset.
    #[must_use]
    pub fn status(&self, mut place: MovedTo) -> Option<StatusView> {
        let statuses = &self.context.statuses;
        let mut record = statuses.get(place.queue, place.offset);
        // The last record on the way. It differs from `record` if the message has moved to a queue that has none for it.
        let mut last = record;
        // The record of the first death since the message was last sent back to work.
        let mut death = None;
        for _ in 0..MOVES_MAX {
            let Some((left, departure)) = record.and_then(|it| Some((it, it.departure?))) else {
                break;
            };
            let died = (departure.exit.death()).map(|reason| (reason, departure.at, left));
            let Exit::Moved { to, .. } = departure.exit else {
                death = death.or(died);
                break;
            };
            death = died.map(|died| death.unwrap_or(died));
            (place, record) = (to, statuses.get(to.queue, to.offset));
            last = record.or(last);
        }
        let queue = self.queues.get(&place.queue);
        let work_queue = queue.filter(|queue| queue.is_work_queue());
        let message = work_queue.and_then(|queue| {
            let first = queue.peek(None, place.offset, 1, &self.context).pop();
            Some((
                &**queue,
                first.filter(|first| first.offset == place.offset)?,
            ))
        });
        let departure = record.and_then(|record| record.departure);
        let stage = match (death, &message, departure.map(|it| (it.exit, it.at))) {
            (Some((reason, at, _)), ..) => Stage::Dead {
                at,
                reason,
                is_kept: message.is_some() || queue.is_some_and(|queue| queue.is_stream()),
            },
            (None, Some((queue, message)), _) => self.stage_of(queue, message, record),
            (None, None, Some((Exit::Acknowledged(result), at))) => Stage::Done { at, result },
            (None, None, Some((Exit::Deleted, at))) => Stage::Cancelled(at),
            (None, None, _) => Stage::Gone,
        };
        let message = message.map(|(_, message)| message);
        let failures = death.and_then(|(.., record)| record.details.as_ref()?.failures.as_deref());
        let failures = failures.or(message.as_ref().and_then(|it| it.failures.as_ref()));
        let message_id = last.map(|record| record.message_id);
        Some(StatusView {
            message_id: message.as_ref().map(|it| it.message_id).or(message_id)?,
            place,
            stage,
            delivery_count: message.as_ref().map_or(0, |it| it.delivery_count),
            published_at: message.as_ref().map(|it| it.published_at),
            traceback: failures.and(last).and_then(StatusRecord::traceback),
            failures: failures.cloned(),
            progress: record.and_then(StatusRecord::progress).cloned(),
        })
    }

    fn stage_of(&self, queue: &Queue, message: &Peeked, record: Option<&StatusRecord>) -> Stage {
        let (at, until) = (message.offset, message.due.unwrap_or_default());
        if let Some(parked) = queue.group.parked.get(at) {
            return Stage::Dead {
                at: parked.at,
                reason: parked.reason,
                is_kept: true,
            };
        }
        let Some((first, lease)) = queue.group.lease_of(at) else {
            return match (message.state, &message.failures) {
                (MessageState::Delayed, None) => Stage::Delayed(until),
                (MessageState::Delayed, Some(_)) => Stage::Retrying(until),
                _ => Stage::Ready,
            };
        };
        let fence = Fence(lease.first_fence.0.saturating_add(at.0 - first.0));
        let client = match lease.session {
            Some(id) => (self.context.sessions.get(&id)).and_then(|session| session.row.client),
            None => queue.receiver_of(fence),
        };
        Stage::InFlight {
            until,
            session: lease.session,
            client,
            cancel_requested: record.is_some_and(StatusRecord::cancel_requested),
        }
    }

    /// Whether any delivery of a queue may have a [`DeliveryStatus`] other than the default.
    #[must_use]
    pub fn has_statuses(&self, queue: QueueId) -> bool {
        let queue = self.queues.get(&queue);
        queue.is_some_and(|queue| queue.has_statuses(&self.context))
    }

    /// What the worker of the message at an offset is told beside the message.
    #[must_use]
    pub fn delivery_status(&self, queue: QueueId, at: Offset) -> DeliveryStatus {
        let record = self.context.statuses.get(queue, at);
        let queue = self.queues.get(&queue);
        DeliveryStatus {
            keeps_result: queue.is_some_and(|queue| queue.retention_ms(record) > 0),
            cancel_requested: record.is_some_and(StatusRecord::cancel_requested),
            progress: record.and_then(StatusRecord::progress).cloned(),
        }
    }

    /// Returns (how many messages have left a queue and are still remembered, the bytes of its results and tracebacks).
    #[must_use]
    pub fn kept_results(&self, queue: QueueId) -> (u64, u64) {
        let kept = self.context.statuses.of(queue).zip(self.queues.get(&queue));
        kept.map_or((0, 0), |(statuses, queue)| {
            (
                statuses.indexes.departed,
                self.context.messages[queue.source].output_bytes,
            )
        })
    }
}

impl Queue {
    /// Finds a message by binary search. That always succeeds if all messages were published to this queue, since their ids then grow.
    fn bisect(&self, messages: &Messages, id: MessageId) -> Option<Offset> {
        let (mut from, mut end) = (Offset(0), messages.next_offset);
        while from < end {
            let middle = from.plus((end.0 - from.0) / 2);
            let next = self.group.state_range(middle).filter(|(at, _)| *at < end);
            match next.and_then(|(at, _)| Some((at, messages.get(at)?.id))) {
                Some((at, there)) if there == id => return Some(at),
                Some((at, there)) if there < id => from = at.plus(1),
                _ => end = middle,
            }
        }
        None
    }

    /// Looks for a message in a bounded number of runs from `from` on.
    fn scan(&self, messages: &Messages, id: MessageId, mut from: Offset) -> Search {
        let (mut looks, mut found) = (0, None);
        while found.is_none() && looks < ROWS_PER_HOLD {
            let Some((first, count)) = self.group.state_range(from) else {
                return Search::Gone(id);
            };
            let end = first.plus(count);
            (from, looks) = (first.plus(1), looks + 1);
            messages.each_run_in(first, end, |start, run| {
                let stop = end.min(start.plus(run.count.into()));
                let at = (id.0.checked_sub(run.first_message_id.0)).map(|k| start.plus(k));
                found = at.filter(|at| (first..stop).contains(at));
                (from, looks) = (stop, looks + 1);
                found.is_none() && looks < ROWS_PER_HOLD
            });
        }
        found.map_or(Search::Unfinished(from), Search::Found)
    }

    /// The address of the caller whose `Receive` got the lease with this fence.
    fn receiver_of(&self, fence: Fence) -> Option<SocketAddr> {
        // Fences grow from one attempt to the next, and those of an attempt are consecutive.
        let mut attempts = self.group.attempts.values();
        let attempt = attempts.find(|attempt| {
            let last = attempt.leases.last();
            last.is_some_and(|last| fence.0 < last.first_fence.0.saturating_add(last.count.into()))
        })?;
        let first = attempt.leases.first()?;
        attempt.client.filter(|_| first.first_fence <= fence)
    }
}
