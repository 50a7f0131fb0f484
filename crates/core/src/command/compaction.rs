//! Removing messages from the middle of a stream. The leader chooses them, since only it reads their keys. All commands require state version 5.

use alloc::vec::Vec;

use crate::data::id::Offset;
use crate::data::id::{QueueId, WallTime};

/// Removes messages of a stream, and frees their bodies. Answer: `Purged`, with the messages that were removed, also the deleted ones.
///
/// `InvalidField` unless there are 1 to [`crate::limits::REMOVED_RANGES_MAX`] `ranges` that are not empty, ascend by partition and offset without
/// overlap, and have up to [`crate::limits::REMOVED_RECORDS_MAX`] offsets. Nothing happens if the stream is missing, if it lacks the setting of
/// the `cause`, or while one of its groups has not finished a seek.
///
/// A message stays if it is at or behind the [readable end](super::InitTransactional), or if a group has it before its position, in any state.
/// If any is removed, the stream has [`crate::Event::Ready`]. It counts those that were not deleted. Each group that leases counts those that it had
/// not reached, and hands out anew.
///
/// # Gaps
///
/// A removed message leaves a *gap* in its stream and in its partition. Both keep their first offset and their end, and no other message moves.
///
/// * Readers and groups pass over gaps. No count of messages includes them, except the counters of a group with positions, which count offsets.
///   A group that leases shows its position behind a gap that begins there, but not beyond the readable end.
/// * A search by time or place finds the next message. A gap has the time of the message before it, or else that of the last one that was cut,
///   or else 0.
/// * Retention, a trim or a purge ends behind the last message that it cuts. It cuts the gaps before that one, and a group that has not passed them
///   counts only the messages. A deleted message is cut without a reason only if it is at the stream's first offset.
/// * A partition's start is behind the last of its messages that was cut, unless it was trimmed further.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveRecords {
    /// The stream.
    pub stream: QueueId,
    /// Why they are removed.
    pub cause: RemovalCause,
    /// The messages. Offsets without one are ignored.
    pub ranges: Vec<RecordRange>,
}

/// Why messages are removed from the middle of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalCause {
    /// They are replaced by later ones with their keys, or are old tombstones. It needs the setting `compact`, and spares the messages that are
    /// younger than `min_compaction_lag_ms`. They count as `compacted`.
    Compaction,
    /// Their partition is too large. It needs the setting `max_partition_bytes`. They count as `cut`. Each partition is also trimmed to the end
    /// of its last range, but not beyond its stable end. Then a gap at the stream's first offset is cut, up to the readable end.
    Retention,
}

/// Neighbouring offsets of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordRange {
    /// The partition.
    pub partition: u32,
    /// The first offset.
    pub offset: u64,
    /// The number of offsets.
    pub count: u32,
}

/// Records that a compaction has finished, in the stream's [`crate::Compacted`]. A missing stream is ignored. Answer: `Done`.
///
/// `below` is raised, but not beyond the readable end, and `at` is now. The `revisit` is cleared if it has the time `revisited`. If there is none
/// then, `has_leftovers` sets it to the new `below` and now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoteCompaction {
    /// The stream.
    pub stream: QueueId,
    /// The stream's offset up to which it was compacted.
    pub below: Offset,
    /// The time of the revisit that this compaction was, if it was one.
    pub revisited: Option<WallTime>,
    /// Whether it has left tombstones, or replaced messages that a group still had.
    pub has_leftovers: bool,
}
