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
    /// The queue that contained them.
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
        /// How often they were granted, this time included.
        delivery_count: u32,
        /// Who got them.
        to: Recipient,
    },
    /// They were acknowledged, and are gone.
    Acknowledged,
    /// Their delivery failed. If the queue gives them up for it, that follows.
    Failed {
        /// How the delivery failed.
        kind: FailureKind,
        /// What the consumer said, also where the state does not store it. [`crate::Entry::reason`] has the text.
        reason: Option<ReasonAt>,
    },
    /// They went back, and the delivery does not count.
    Released,
    /// The queue gave them up, and keeps them.
    Parked(DeathReason),
    /// The queue gave a message up, now or earlier, and it moved. Traced once for each queue that got it.
    DeadLettered(DeathReason, MovedTo),
    /// The queue gave them up, and they are gone.
    Dropped(DeathReason),
    /// Somebody moved or redrove a message, or undid that. Traced once for each queue that got it. A parked message that is redriven
    /// to its own queue keeps its place, also in the undo.
    Moved(MovedTo),
    /// Somebody deleted, cancelled or replaced them.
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
        /// The place of that command in the entry, from 0.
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

/// Where the reason of a failure is in its entry. The text there is not empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ReasonAt {
    /// The place of a `Settle` in the entry, from 0.
    pub place: u32,
    /// The index into its `reasons`.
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
