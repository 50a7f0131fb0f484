//! Rows by which a repeated publish is recognised: requests, transactions, producers and deduplication ids.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{
    DeduplicationHash, LeaseTime, MessageId, Offset, ProducerId, UserId, WallTime,
};

/// A publish request whose messages were stored, remembered so that a retry is recognised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestRow {
    /// See [`crate::command::PublishRequest`].
    pub id: u128,
    /// Digest of its messages.
    pub digest: u64,
    /// When the request's messages were stored.
    pub stored_at: WallTime,
    /// The id of the first non-duplicate message, or 0 if there is none. The non-duplicate messages have consecutive ids.
    pub first_message_id: MessageId,
    /// The routing result of the request's first range of messages.
    pub first: Copies,
    /// The routing results of the ranges after `first`.
    pub more: Vec<Copies>,
}

/// Neighbouring messages of a publish that reached equally many queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Copies {
    /// How many messages.
    pub messages: u32,
    /// How many queues stored each message.
    pub queues: u32,
    /// For duplicates by deduplication id, the message id returned for the first one; the rest have consecutive ids. Otherwise 0.
    pub duplicate_of: MessageId,
}

/// An applied transaction that had a request id, remembered so that a retry is recognised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionRow {
    /// The transaction's request and answer. If it published nothing, `request.first` counts 0 messages.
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

/// Extends how long request ids are remembered after an outage, during which clients could not retry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reprieve {
    /// The reprieve covers requests that were stored at this time or later.
    pub stored_from: WallTime,
    /// No covered request is forgotten before this time.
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
    /// The requests that opened the latest epochs, oldest first, as (the request's `fresh_id`, epoch).
    pub openers: Vec<(ProducerId, u32)>,
    /// Last sequence stored.
    pub last_sequence: u64,
    /// The first sequence whose digest and message id are remembered. A retry of an earlier sequence is answered without an id.
    pub first_remembered: u64,
    /// Last use, rounded down to [`crate::data::limits::PRODUCER_USE_STEP_MS`].
    pub used_at: WallTime,
    /// Digests kept long-term, ascending by sequence: those of the producer's first messages, and of its last ones before it went idle.
    pub landmarks: Vec<Landmark>,
    /// Whether this named producer has been idle for so long that its message records were dropped, except for `landmarks`.
    pub rests: bool,
    /// The user to whom it belongs.
    pub user: UserId,
}

/// A message that a producer stored, known by its digest alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Landmark {
    /// Its sequence.
    pub sequence: u64,
    /// The digest that was submitted with the message.
    pub digest: u64,
}

/// One message that a producer stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remembered {
    /// The digest that was submitted with the message.
    pub digest: u64,
    /// The id that was assigned to the message.
    pub message_id: MessageId,
}
