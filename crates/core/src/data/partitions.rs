//! The partitions of a stream, the sequences of their producers, and the positions of groups in them.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{BodyRef, Offset, QueueId, UserId, WallTime};

/// Messages that are neighbours both in their partition and in their stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Piece {
    /// The first message's offset in the partition.
    pub offset: u64,
    /// Its offset in the stream.
    pub stream_offset: Offset,
    /// The number of messages, at least 1.
    pub count: u64,
    /// The greatest time of a message, in ms since 1970: the producer's in a batch, and otherwise that of the arrival.
    pub max_time_ms: i64,
    /// Whether the messages are one record batch.
    pub is_batch: bool,
}

impl Piece {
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
    /// The offset of its oldest message, or `end` if it has none.
    pub start: u64,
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
    /// The stored size of the messages.
    pub bytes: u64,
    /// When they arrived.
    pub published_at: WallTime,
    /// Whether they are the rest of a record batch of this partition, which begins `body.item` messages earlier.
    pub is_batch: bool,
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
