//! Commands on the partitions of streams. All require state version 4.
//!
//! A stream has as many partitions as [`crate::QueueSettings::partitions`] says. `UpdateQueue` refuses to lower that number, with
//! `InvalidField` for `settings.partitions` after the other checks of settings. Each message is in one partition, and has a second offset
//! there, which counts from 0. Groups that lease know nothing of partitions.
//!
//! A message that is not stored by [`Produce`] is placed when it gets its offset in the stream: by its key modulo the number of partitions.
//! Without a key, `digest::word(index, place)` of the command that published it stands in. So such messages of one publish share a partition.
//!
//! A partition's *start* is its first offset that is neither cut from the stream nor trimmed by [`TrimPartitions`].

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{KeyHash, Offset, QueueId, UserId, WallTime};

/// Stores one record batch in a partition. Its records become messages of the stream, as if they were one run of a publish to it by the
/// default exchange. Answer: `Produced`.
///
/// The checks, in order: `InvalidField` for `count`; `NamespaceNotFound`, `QueueNotFound`, `NotAStream`; `PartitionNotFound`; for a `transaction`,
/// [the producer](super::InitTransactional), which is unknown without a `sequence`, and [`InTransaction`]; those of [`BatchSequence`]; for a `transaction`, `NotOpen` and
/// `NotAdded`; `KeyRequired`; `QuotaFull`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Produce {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// The partition, from 0.
    pub partition: u32,
    /// The number of records, 1..=[`crate::limits::BATCH_RECORDS_MAX`].
    pub count: u32,
    /// The stored size of the batch.
    pub bytes: u64,
    /// The greatest time of a record, in ms since 1970.
    pub max_time_ms: i64,
    /// Whether any record has a key. The keys of all its records are then *unloaded*: see [`LoadKeys`].
    pub has_keys: bool,
    /// Whether any record has a null key, which a compacted stream refuses. Requires state version 5.
    pub lacks_key: bool,
    /// Whether all records are tombstones. In a compacted stream they may use [half the allowance](super::Allowance::Half). Requires version 5.
    pub only_tombstones: bool,
    /// The idempotent producer, or none.
    pub sequence: Option<BatchSequence>,
    /// Set if the batch is part of its producer's open transaction. Requires version 5.
    pub transaction: Option<InTransaction>,
}

/// What a batch says about its transaction.
///
/// A batch of an aborted transaction may still be on its way, and has the sequence that the next transaction expects. So it is an `OldRequest`
/// unless its client still waited for it after the id's [last abort](crate::TransactionalRow::aborted_at).
///
/// At an abort, clients such as librdkafka take back the sequences of unanswered batches, which may be stored. So while an id that has aborted
/// in its epoch has a transaction open, a duplicate is `SequenceReused` unless the stored batch is of that transaction and has its greatest time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InTransaction {
    /// The name of the producer's transactional id.
    pub name: String,
    /// A log index that was applied before the client gave the batch up, such as the one at which its connection began.
    pub sent_after: u64,
}

/// The place of a batch among those that its producer sends to the partition.
///
/// * If the partition does not remember the producer, only sequence 0 is accepted, else `UnknownProducer`. From state version 5 on, any is
///   accepted from a producer that it may have forgotten. If the quota refuses the batch, the partition remembers an empty one at its
///   sequence, with offset 0, so that no later batch overtakes it.
/// * An older epoch is `ProducerFenced`. A newer one must begin at sequence 0, else `OutOfSequence`.
/// * A batch with the sequence and the count of one of the epoch's last [`crate::limits::SEQUENCE_BATCHES`] is a `duplicate`. It gets that
///   batch's offset, and changes nothing.
/// * Any other batch must follow the last one, modulo 2^31, else `OutOfSequence`.
///
/// A producer is forgotten [`crate::limits::SEQUENCE_MEMORY_MS`] of wall time after its [`crate::SequenceRow::used_at`], at the end of an entry.
/// One entry forgets up to [`crate::limits::EXPIRIES_PER_ENTRY_MAX`], by that time and their key. At [`crate::limits::SEQUENCES_MAX`], a new
/// producer displaces the first in that order.
///
/// From version 5 on, [`crate::SequenceLosses`] are kept. Forgetting a producer raises `forgotten_through` to its `used_at` plus
/// [`crate::limits::SEQUENCE_USE_STEP_MS`], but not beyond now. A producer *may have been forgotten* if it [began](Self::began_at) no later
/// than that, or no later than both `stream_deleted_at` and the creation of its stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchSequence {
    /// The publishing user.
    pub user: UserId,
    /// The producer's id.
    pub producer: u64,
    /// Its epoch.
    pub epoch: u32,
    /// The sequence of the first record.
    pub first_sequence: u32,
}

impl BatchSequence {
    /// The low bits of a producer's id, which make it unique. Those above are the wall time at which it was given out.
    pub const SERIAL_BITS: u32 = 21;

    /// When the producer got its id. Release 0.4.0 gave out random ids, so one from the future counts as the oldest, unless a node's clock may
    /// be that far ahead of the leader's.
    #[must_use]
    pub fn began_at(&self, now: WallTime) -> WallTime {
        const CLOCK_SKEW_MS_MAX: u64 = 60_000;
        let time = WallTime(self.producer >> Self::SERIAL_BITS);
        if time <= now.plus_ms(CLOCK_SKEW_MS_MAX) {
            time
        } else {
            WallTime(0)
        }
    }
}

/// Moves the starts of partitions forward, but not beyond their stable ends. The stream is then purged up to the oldest message that any partition
/// keeps. Answer: `Purged`, with the messages that left the stream.
///
/// The checks, in order: `InvalidField` unless there are 1 to 10,000 `starts`; the stream and the partitions as for [`Produce`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrimPartitions {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// Partitions, each with the first offset to keep.
    pub starts: Vec<(u32, u64)>,
}

/// Tells the keys of records, which the leader has read from their batches. So a stream needs no memory for keys until a group leases its
/// messages. Only kept messages whose keys are unloaded are changed, and a missing stream is ignored. Answer: `Done`. `InvalidField` unless
/// there are 1 to 10,000 `keys`.
///
/// * No message with an unloaded key is leased: a turn or a `Receive` ends before it. It is passed over if it is deleted.
/// * A group *waits for keys* while the key at its position is unloaded, unless an earlier message is ready, waits for no key, and is not to be
///   granted alone. It then begins no turn, and is not receivable. It still grants followers.
/// * If the command loads any key, the stream has [`crate::Event::Ready`], and the groups that have waited hand out as after a publish.
/// * A dead letter or a correction that returns to its offset in a group loads that key with the letter's. Until then, the letter's key stands
///   in for it in all checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadKeys {
    /// The stream.
    pub stream: QueueId,
    /// The offset of the first message.
    pub first: Offset,
    /// The keys of that message and the next ones.
    pub keys: Vec<Option<KeyHash>>,
}

/// Undoes [`LoadKeys`] for the kept messages in a range. Nothing happens if any group has one of these messages before its position, in any
/// state, or if the stream is missing. Answer: `Done`. `InvalidField` unless `count` is 1 to 10,000.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnloadKeys {
    /// The stream.
    pub stream: QueueId,
    /// The offset of the first message.
    pub first: Offset,
    /// The number of messages.
    pub count: u32,
}
