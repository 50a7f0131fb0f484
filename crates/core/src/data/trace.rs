//! What an entry did to messages, for operators who ask what became of one.
//!
//! The trace is the same on every node, but is in no digest and no row. So every version produces it, and a release may add to it.
//! A publish, a purge and the deletion of a queue leave no trace.

use core::net::SocketAddr;

use crate::data::failure::FailureKind;
use crate::data::history::DeathReason;
use crate::data::id::{MessageId, Offset, QueueId, SessionId};

/// Something that happened to neighbouring messages of a queue: message `k` has `first_offset + k` and `first_message_id + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Traced {
    /// The queue that contained the messages.
    pub queue: QueueId,
    /// The offset of the first message.
    pub first_offset: Offset,
    /// How many, at least 1.
    pub count: u32,
    /// The id of the first message. None for `Acknowledged`, `Failed` and `Released`: it would cost a search, and an earlier
    /// `Delivered` of the same offsets has it.
    pub first_message_id: Option<MessageId>,
    /// What happened.
    pub what: Happened,
}

/// What happened to messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Happened {
    /// They were leased. A lease that is reported again, to a session that came back or to a repeated `Receive`, is not traced again.
    Delivered {
        /// How many times the messages have been delivered, including this delivery.
        delivery_count: u32,
        /// Who got them.
        to: Recipient,
    },
    /// They were acknowledged, and are gone.
    Acknowledged,
    /// The delivery failed. If the queue gives the messages up as a result, a separate trace item follows.
    Failed {
        /// How the delivery failed.
        kind: FailureKind,
        /// Locates the reason that the consumer gave, even if the state did not store it. [`crate::Entry::reason`] returns the text.
        reason: Option<ReasonAt>,
    },
    /// The messages returned to their queue, and the delivery was not counted.
    Released,
    /// The queue gave the messages up and parked them.
    Parked(DeathReason),
    /// A message that was given up, now or earlier, moved to the dead-letter target. Traced once for each queue that received it.
    DeadLettered(DeathReason, MovedTo),
    /// The queue gave the messages up and discarded them.
    Dropped(DeathReason),
    /// Somebody moved or redrove a message, or undid that. Traced once for each queue that got it. A parked message that is redriven
    /// to its own queue keeps its place, also in the undo.
    Moved(MovedTo),
    /// The messages were deleted, cancelled or replaced on request.
    Deleted,
}

/// Who got messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipient {
    /// An attached consumer.
    Session {
        /// Its session.
        session: SessionId,
        /// Where its client connects from; none where that was not recorded.
        client: Option<SocketAddr>,
    },
    /// The caller of a `Receive`.
    Receive {
        /// The index of the `Receive` command in the entry.
        place: u32,
    },
}

/// Where a message is after it moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MovedTo {
    /// The queue.
    pub queue: QueueId,
    /// Its offset there.
    pub offset: Offset,
}

/// Locates the text of a failure reason within a log entry. The text is never empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ReasonAt {
    /// The place of a `Settle` in the entry, from 0.
    pub place: u32,
    /// The index into the `reasons` of the `Settle`.
    pub index: u16,
}

impl Traced {
    /// Merges `next` into this item, if its messages follow these and the same thing happened to them.
    pub(crate) fn join(&mut self, next: &Self) -> bool {
        let count = u64::from(self.count);
        let next_id = |id: MessageId| MessageId(id.0.saturating_add(count));
        let follows = self.queue == next.queue
            && self.first_offset.plus(count) == next.first_offset
            && self.first_message_id.map(next_id) == next.first_message_id
            && self.what == next.what;
        let total = self.count.checked_add(next.count).filter(|_| follows);
        self.count = total.unwrap_or(self.count);
        total.is_some()
    }
}
