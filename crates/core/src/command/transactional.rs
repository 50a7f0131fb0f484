//! Transactions that stay open between calls, as Kafka's producers have them. All commands require state version 5.
//!
//! # Readers
//!
//! [`super::Produce`] stores a transaction's batches like any other. A stream's *readable end* is the first record of a transaction that is
//! open or being aborted, or else its end. Groups that lease, and all reads by offset, time or place, see a stream that ends there. They get the
//! messages behind it when it moves, as if those were published then. No cut passes it. A partition's *stable end* is its own first such record.
//!
//! When a transaction ends, each stream that it has written to has [`crate::Event::Ready`], and applies its retention after each of these
//! partitions. The limits count the messages behind the readable end, too.
//!
//! # The producer
//!
//! A command *checks the producer* in this order: `UnknownProducer` unless the id exists and has the producer's id; `Fenced` unless it has the
//! epoch; `OldRequest` by its [`RequestOrigin`]. These are cases of `Rejection::Transactional`.
//!
//! # Aborts
//!
//! An abort drops the positions, and deletes each of their groups that then has no position, set or pending. The records become
//! [gaps](super::RemoveRecords), which their stream counts as `aborted`, and no group counts at all. They are removed by id, stream and
//! partition: at once, as far as the entry has not looked at [`crate::limits::ABORTED_PIECES_PER_ENTRY_MAX`] pieces, and the rest after the timers
//! of later entries.
//!
//! A transaction *times out* after all other timers of the first entry that reaches its deadline, up to
//! [`crate::limits::TIMEOUTS_PER_ENTRY_MAX`] by deadline and id. It is aborted, its id's epoch is raised up to 32,767, and `previous` is cleared.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::NewPosition;
use crate::data::membership::MemberRef;
use crate::data::transactional::{ProducerEpoch, TransactionalId};

/// Where a request comes from. A transaction has no number in Kafka's protocol, so this is all that tells a late request from a new one.
///
/// It is compared with the [last request](crate::LastRequest) of its kind. On the same connection, a lower serial is an `OldRequest`, and the
/// same serial is a *repetition*, which changes nothing. Another connection must have begun after that request, or it is an `OldRequest`.
/// Any other command that is not refused becomes the last request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestOrigin {
    /// A random number other than 0 that names the connection.
    pub connection: u64,
    /// The log index that its node had applied when the connection began.
    pub connected_at: u64,
    /// A number that grows with each request of the connection.
    pub serial: u64,
}

/// Makes a producer the only one of a transactional id. Answer: `ProducerInitialized`, with the id's producer afterwards.
///
/// The checks, in order: `InvalidName` for `transactional_id` unless it is 1 to 1,024 bytes without control characters; `InvalidField` for
/// `timeout_ms`; `NamespaceNotFound`; for a known id `OldRequest`.
///
/// * A new id gets `new_id` and epoch 0.
/// * A known one gets the next epoch if `current` is none or its producer. From epoch 32,766 on, it gets `new_id` and epoch 0 instead. An open
///   transaction is aborted. `previous` becomes `current`, and `last_request`, `last_positions`, `aborted_at` and `has_committed` are cleared.
/// * If `current` is `previous` and no transaction is open, only `last_init` changes. Any other `current` is `Fenced`.
///
/// An id without a transaction is forgotten [`crate::limits::SEQUENCE_MEMORY_MS`] of wall time after its `used_at`, at the end of an entry. One entry
/// forgets up to [`crate::limits::EXPIRIES_PER_ENTRY_MAX`], by that time and id. At [`crate::limits::TRANSACTIONAL_IDS_MAX`], a new id displaces
/// the first in that order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitTransactional {
    /// The id.
    pub id: TransactionalId,
    /// An unused producer id.
    pub new_id: u64,
    /// The producer that asks for a new epoch for itself; none for one that starts.
    pub current: Option<ProducerEpoch>,
    /// How long each transaction may stay open, 1..=[`crate::limits::TRANSACTION_TIMEOUT_MS_MAX`].
    pub timeout_ms: u64,
    /// Where the request comes from.
    pub origin: RequestOrigin,
}

/// Lets a transaction write to more partitions, or take positions. It begins the transaction if none is open. Answer: `Done`.
///
/// The checks, in order: `InvalidField` for more than 10,000 `partitions`; the producer; `StillAborting`; each stream and its partitions, as for
/// [`super::Produce`]; `TooMany` for more than [`crate::limits::TRANSACTION_PARTITIONS_MAX`] `partitions of one transaction`, and then at
/// [`crate::Cap::TransactionBytes`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddToTransaction {
    /// The id.
    pub id: TransactionalId,
    /// Its producer.
    pub producer: ProducerEpoch,
    /// Where the request comes from.
    pub origin: RequestOrigin,
    /// Partitions by the names of their streams.
    pub partitions: BTreeMap<String, Vec<u32>>,
    /// Whether an [`AddPositions`] will follow. If the transaction ends before that has come, it may still be on its way. `last_positions` then
    /// gets the index of that entry and no connection, so that it cannot reach the next transaction.
    pub announces_positions: bool,
}

/// Adds positions of a group to the open transaction. They replace those that it has for the same partitions. Answer: `Done`.
///
/// The checks, in order:
///
/// * `InvalidName` for `group`; `InvalidField` for `positions` unless each stream has some and all together up to 10,000, and for `positions.metadata`.
/// * The producer; `NotOpen`; `NotAdded` unless positions were announced.
/// * The member is [looked up](super::JoinGroup), if there is one. The group's phase does not matter.
/// * For each stream: the stream and the partitions, as for [`super::Produce`]; `TooMany` at [`crate::Cap::PositionBytes`], for the growth of
///   this stream's positions after that of the earlier ones; `WrongGroupType`, or else the settings of a new group.
/// * If groups are missing: `TooMany` at [`crate::Cap::Queues`], then `QuotaExceeded`, for all of them together.
/// * `TooMany` for more than [`crate::limits::TRANSACTION_PARTITIONS_MAX`] `positions of one transaction`, and then at
///   [`crate::Cap::TransactionBytes`]. For both, each position that the transaction lacks counts as often as the command names it; for the
///   second, each other counts with its growth.
///
/// The missing groups are created now, so that the commit cannot fail. Each group counts as used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPositions {
    /// The id.
    pub id: TransactionalId,
    /// Its producer.
    pub producer: ProducerEpoch,
    /// Where the request comes from.
    pub origin: RequestOrigin,
    /// The group's own name.
    pub group: String,
    /// The member whose positions these are, if the client tells.
    pub member: Option<MemberRef>,
    /// Positions by the names of their streams.
    pub positions: BTreeMap<String, Vec<NewPosition>>,
    /// The idle expiry of the groups that this command creates.
    pub idle_expiry_ms: Option<u64>,
}

/// Commits or aborts the open transaction. Answer: `Done`, also if none is open and the last one ended in the same way.
///
/// The checks, in order: the producer; `NotOpen`.
///
/// A commit opens the records to readers. It sets each position as a [`super::CommitPositions`] at the index `added_at` would have, unless the
/// group has one with a later `committed_at`. It checks no limit, and passes over streams and groups that are gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndTransaction {
    /// The id.
    pub id: TransactionalId,
    /// Its producer.
    pub producer: ProducerEpoch,
    /// Where the request comes from.
    pub origin: RequestOrigin,
    /// Whether to commit.
    pub commits: bool,
}

/// Lets an open transaction time out now, for an operator. Answer: `Done`. `NotOpen` unless the id has an open transaction with this `began_index`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbortTransaction {
    /// The id.
    pub id: TransactionalId,
    /// See [`crate::OpenTransaction::began_index`].
    pub began_index: u64,
}
