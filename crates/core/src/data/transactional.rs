//! Producers whose transactions stay open between calls, as Kafka's do. [`crate::command::InitTransactional`] has the rules.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;

use crate::data::id::{LeaseTime, Offset, QueueId, UserId, WallTime};
use crate::data::limits::{TRANSACTION_OVERHEAD_BYTES, TRANSACTION_PARTITION_BYTES};
use crate::data::partitions::position_cost;

/// The name under which a producer runs its transactions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransactionalId {
    /// Its namespace.
    pub namespace: String,
    /// Its user. The same name of another user is another id, so no user fences another's producer.
    pub user: UserId,
    /// The producer's `transactional.id`.
    pub name: String,
}

/// One instance of a producer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProducerEpoch {
    /// The producer's id, as in [`crate::command::BatchSequence`].
    pub id: u64,
    /// Its epoch.
    pub epoch: u32,
}

/// The last request of a kind that took effect: see [`crate::command::RequestOrigin`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LastRequest {
    /// Its connection; 0 for none.
    pub connection: u64,
    /// Its number on that connection.
    pub serial: u64,
    /// The log index of its entry.
    pub index: u64,
}

/// A transactional id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionalRow {
    /// The only producer that may use it.
    pub producer: ProducerEpoch,
    /// The one before, if that has itself asked for the new epoch. It may ask again.
    pub previous: Option<ProducerEpoch>,
    /// How long a transaction may stay open, in lease time.
    pub timeout_ms: u64,
    /// When its producer was initialised, or its last transaction ended.
    pub used_at: WallTime,
    /// The last `InitTransactional`.
    pub last_init: LastRequest,
    /// The last `AddToTransaction` or `EndTransaction`.
    pub last_request: LastRequest,
    /// The last `AddPositions`. Clients send those on another connection.
    pub last_positions: LastRequest,
    /// The log index at which a transaction of this producer was last aborted; 0 if none was.
    pub aborted_at: u64,
    /// Whether its last transaction was committed; `None` while one is open, and after an `InitTransactional`.
    pub has_committed: Option<bool>,
    /// The transaction that is open, or whose records are still being removed.
    pub transaction: Option<Box<OpenTransaction>>,
}

impl TransactionalRow {
    /// The transaction that can still be committed.
    #[must_use]
    pub fn open(&self) -> Option<&OpenTransaction> {
        self.transaction.as_deref().filter(|it| !it.is_aborting)
    }
}

/// A transaction that holds readers back.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenTransaction {
    /// When it began.
    pub began_at: WallTime,
    /// The log index of that entry, which tells it from the other transactions of its id.
    pub began_index: u64,
    /// When it is aborted.
    pub deadline: LeaseTime,
    /// Whether it is aborted. It then has no positions, and only the partitions that still have its records.
    pub is_aborting: bool,
    /// Its partitions by stream, which may have been deleted, with the records that it has written there.
    pub partitions: BTreeMap<(QueueId, u32), Option<Written>>,
    /// Whether it may get positions.
    pub takes_positions: bool,
    /// Whether positions were announced, and have not come since.
    pub awaits_positions: bool,
    /// The positions that its commit sets, by group and partition. The group may have been deleted.
    pub positions: BTreeMap<(QueueId, u32), PendingPosition>,
}

impl OpenTransaction {
    /// The size with which it counts against [`crate::Cap::TransactionBytes`].
    #[must_use]
    pub fn bytes(&self) -> usize {
        let positions = self.positions.values();
        TRANSACTION_OVERHEAD_BYTES
            + self.partitions.len() * TRANSACTION_PARTITION_BYTES
            + positions
                .map(|it| position_cost(&it.metadata))
                .sum::<usize>()
    }
}

/// The records of a transaction in one partition. Their pieces are marked with `first`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Written {
    /// The partition's offset of the first one.
    pub first: u64,
    /// Its offset in the stream.
    pub stream_offset: Offset,
    /// After an abort, the partition's offset from which they are still to be removed; otherwise 0.
    pub remove_from: u64,
    /// After an abort, the partition's end at that time; otherwise 0.
    pub remove_below: u64,
}

/// A position that a transaction sets when it is committed. The fields are those of [`crate::PositionRow`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingPosition {
    /// The next offset to read.
    pub offset: u64,
    /// The client's text.
    pub metadata: String,
    /// The epoch in which the client got there.
    pub epoch: Option<u32>,
    /// The log index at which it was added.
    pub added_at: u64,
}

/// Why a command of a transactional producer is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionalRefusal {
    /// The id is not known, or has another producer id.
    UnknownProducer,
    /// The id has another epoch.
    Fenced,
    /// The request may be older than one that has taken effect. The client must send it again on a new connection.
    OldRequest,
    /// The records of an aborted transaction are still being removed.
    StillAborting,
    /// No transaction is open, or the last one ended in the other way.
    NotOpen,
    /// The transaction does not have this partition, or takes no positions.
    NotAdded,
}
