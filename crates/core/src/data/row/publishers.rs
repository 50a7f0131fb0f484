//! Rows by which a repeated publish is recognised: requests, transactions, producers and deduplication ids.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{
    DeduplicationHash, LeaseTime, MessageId, Offset, ProducerId, UserId, WallTime,
};

/// A request to publish that was stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestRow {
    /// See [`crate::command::PublishRequest`].
    pub id: u128,
    /// Digest of its messages.
    pub digest: u64,
    /// When they were stored.
    pub stored_at: WallTime,
    /// Id of the first message that was no duplicate, or 0; the other such messages follow without a gap.
    pub first_message_id: MessageId,
    /// The first messages, with how many queues took each.
    pub first: Copies,
    /// The remaining messages.
    pub more: Vec<Copies>,
}

/// Neighbouring messages of a publish that reached equally many queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Copies {
    /// How many messages.
    pub messages: u32,
    /// How many queues took each.
    pub queues: u32,
    /// 0, unless they were duplicates by deduplication id. Then the message id returned for the first; the others follow in sequence.
    pub duplicate_of: MessageId,
}

/// A transaction that took effect and had a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionRow {
    /// Its request and its answer. Without messages, `first` has none.
    pub request: RequestRow,
    /// The transaction is recognised only before this time.
    pub until: LeaseTime,
}

/// A deduplication id that a queue remembers for its window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WindowId {
    /// The id.
    pub hash: DeduplicationHash,
    /// The message that was stored with it.
    pub message_id: MessageId,
    /// When it is forgotten.
    pub until: LeaseTime,
}

/// A deduplication id that a queue remembers until its message is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UntilDoneId {
    /// The id.
    pub hash: DeduplicationHash,
    /// The message that was stored with it.
    pub message_id: MessageId,
    /// The message's offset.
    pub offset: Offset,
}

/// Requests that are known for longer than usual, since nobody could repeat them during an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reprieve {
    /// The reprieve covers requests that were stored at this time or later.
    pub stored_from: WallTime,
    /// None of them is forgotten before this time.
    pub until: WallTime,
}

/// An idempotent producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name, if it has one.
    pub name: Option<String>,
    /// Newest epoch.
    pub epoch: u32,
    /// Who opened the last epochs, oldest first: (fresh id of the request, epoch).
    pub openers: Vec<(ProducerId, u32)>,
    /// Last sequence stored.
    pub last_sequence: u64,
    /// First sequence whose digest and id are remembered; those before answer without id.
    pub first_remembered: u64,
    /// Last use, rounded down to [`crate::data::limits::PRODUCER_USE_STEP_MS`].
    pub used_at: WallTime,
    /// Digests that outlast the others, ascending by sequence: of the first messages, and of the last ones when it rested.
    pub landmarks: Vec<Landmark>,
    /// Whether this named producer has been idle for so long that only landmarks are left of what it stored.
    pub rests: bool,
    /// The user to whom it belongs.
    pub user: UserId,
}

/// A message that a producer stored, known by its digest alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Landmark {
    /// Its sequence.
    pub sequence: u64,
    /// Digest that it came with.
    pub digest: u64,
}

/// One message that a producer stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remembered {
    /// Digest that it came with.
    pub digest: u64,
    /// Id that it got.
    pub message_id: MessageId,
}
