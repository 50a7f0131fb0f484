//! The partitions of a stream, the sequences of their producers, and the positions of groups in them.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{BodyRef, Offset, QueueId, UserId, WallTime};
use crate::data::limits::{POSITION_METADATA_COPIES, POSITION_OVERHEAD_BYTES};

/// Messages that are neighbours both in their partition and in their stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Piece {
    /// The first message's offset in the partition.
    pub offset: u64,
    /// Its offset in the stream.
    pub stream_offset: Offset,
    /// The number of messages. It is 0 only in a partition's last piece, which then tells where the partition ends behind a gap.
    pub count: u64,
    /// The greatest time of a message, in ms since 1970: the producer's in a batch, and otherwise that of the arrival.
    pub max_time_ms: i64,
    /// Whether the messages are of one record batch. They then have its greatest time.
    pub is_batch: bool,
    /// If a transaction wrote them, the offset of its first record in the partition.
    pub transaction: Option<u64>,
}

impl Piece {
    /// An empty piece at this one's end.
    pub(crate) fn end_mark(&self) -> Self {
        Self {
            offset: self.end(),
            stream_offset: self.stream_end(),
            max_time_ms: i64::MIN,
            ..Self::default()
        }
    }

    pub(crate) fn end(&self) -> u64 {
        self.offset.saturating_add(self.count)
    }

    pub(crate) fn stream_end(&self) -> Offset {
        self.stream_offset.plus(self.count)
    }

    /// The stream's offset of the piece's first message at or after an offset of the partition.
    pub(crate) fn in_stream(&self, offset: u64) -> Offset {
        self.stream_offset.plus(offset.saturating_sub(self.offset))
    }

    /// The partition's offset of the piece's first message at or after an offset of the stream.
    pub(crate) fn in_partition(&self, at: Offset) -> u64 {
        self.offset
            .saturating_add(at.0.saturating_sub(self.stream_offset.0))
    }
}

/// The offsets that a partition keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartitionView {
    /// Its first offset that is neither cut nor trimmed. That may be in a gap.
    pub start: u64,
    /// Its first record of a transaction that is open or being aborted, or else `end`.
    pub stable_end: u64,
    /// The offset that its next message gets.
    pub end: u64,
}

/// Neighbouring messages of a partition that came with one publish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionRun {
    /// The first message's offset in the partition.
    pub offset: u64,
    /// Its offset in the stream.
    pub stream_offset: Offset,
    /// The number of messages, at least 1.
    pub count: u32,
    /// Where the first message's body is; `None` if the messages are deleted.
    pub body: Option<BodyRef>,
    /// The stored size of the whole batch if it `is_intact`, and otherwise these messages' share of their publish.
    pub bytes: u64,
    /// When they arrived.
    pub published_at: WallTime,
    /// Whether they are of a record batch of this partition, which begins `body.item` offsets earlier.
    pub is_batch: bool,
    /// Whether they are the rest of such a batch, of which no record from the partition's start on is deleted or removed.
    pub is_intact: bool,
}

/// How far a stream is compacted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Compacted {
    /// No message below this offset replaces another, except for the leftovers that a revisit removes.
    pub below: Offset,
    /// When the last compaction finished.
    pub at: Option<WallTime>,
    /// An offset, and a time at which the stream was compacted that far. Once the retention of tombstones has passed since, those below the offset
    /// can go: a reader that got an earlier message of their keys has had that long to get them.
    pub revisit: Option<(Offset, WallTime)>,
}

/// An idempotent producer in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SequenceKey {
    /// The stream, which may have been deleted.
    pub stream: QueueId,
    /// The partition.
    pub partition: u32,
    /// The producer's user. Producer ids are no secret, since consumers see them.
    pub user: UserId,
    /// The producer's id.
    pub producer: u64,
}

/// What a partition remembers of an idempotent producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SequenceRow {
    /// The producer's newest epoch.
    pub epoch: u32,
    /// When it last stored a batch, rounded down to [`crate::limits::SEQUENCE_USE_STEP_MS`].
    pub used_at: WallTime,
    /// Its last batches of that epoch, oldest first: 1 to [`crate::limits::SEQUENCE_BATCHES`].
    pub batches: Vec<SequencedBatch>,
}

/// The times by which a partition tells whether it can have forgotten a producer: see [`crate::command::BatchSequence`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SequenceLosses {
    /// No producer that was forgotten had stored a batch after this time.
    pub forgotten_through: Option<WallTime>,
    /// When a stream was last deleted.
    pub stream_deleted_at: Option<WallTime>,
}

/// A batch that an idempotent producer has stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SequencedBatch {
    /// The sequence of its first record.
    pub first_sequence: u32,
    /// The number of its records.
    pub count: u32,
    /// The offset of its first record in the partition.
    pub offset: u64,
}

/// A group's position in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PositionRow {
    /// The next offset to read, which may be outside the partition.
    pub offset: u64,
    /// The client's text.
    pub metadata: String,
    /// The offset, or the partition's start at the commit if that was later. Messages that are removed from here on count as `cut`.
    pub cut_from: u64,
    /// See [`crate::command::NewPosition::epoch`].
    pub epoch: Option<u32>,
    /// The log index of its commit; 0 after a seek, and before state version 5.
    pub committed_at: u64,
}

/// The size with which a position counts against its cap, from version 5 on.
pub(crate) fn position_cost(metadata: &str) -> usize {
    POSITION_OVERHEAD_BYTES + POSITION_METADATA_COPIES * metadata.len()
}

/// Whether a group's consumers wait for keys: see [`crate::command::LoadKeys`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyWait {
    /// They do not.
    #[default]
    No,
    /// The key of the group's next message is not loaded.
    Waiting,
    /// It has been loaded since, and the group must be woken.
    Loaded,
}
