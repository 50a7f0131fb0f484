//! Reading the partitions of a stream: their offsets, their messages, and the search by time.

use alloc::vec::Vec;
use core::ops::Range;

use crate::data::id::{Offset, QueueId, WallTime, saturating_u32};
use crate::data::limits::{PAGES_PER_HOLD, PLACES_PER_COMMAND_MAX, ROWS_PER_HOLD};
use crate::data::outcome::Rejection;
use crate::data::pages::PageKind;
use crate::data::partitions::{PartitionRun, PartitionView};
use crate::data::places::TimedOffset;
use crate::data::row::share;
use crate::messages::Messages;
use crate::state::State;

impl State {
    /// The id of a stream.
    ///
    /// # Errors
    /// `NamespaceNotFound`, `QueueNotFound`, `NotAStream`.
    pub fn find_stream_id(&self, namespace: &str, name: &str) -> Result<QueueId, Rejection> {
        self.find_stream(namespace, name).map(|(id, _)| id)
    }

    /// How many partitions a stream has; 0 if there is no such stream.
    #[must_use]
    pub fn partition_count(&self, stream: QueueId) -> u32 {
        let queue = self.queues.get(&stream).filter(|queue| queue.is_stream());
        queue.map_or(0, |queue| queue.settings.partition_count())
    }

    /// The offsets that a partition keeps; `None` if there is no such partition.
    #[must_use]
    pub fn partition(&self, stream: QueueId, partition: u32) -> Option<PartitionView> {
        let messages = self
            .kept_by(stream)
            .filter(|_| partition < self.partition_count(stream))?;
        Some(messages.partition_from(partition, self.first_within_max_age(stream)))
    }

    /// A partition's kept messages at these offsets, also the trimmed and the uncommitted ones. The list ends with the run that reaches
    /// `bytes_max`, at `runs_max`, or after a few pages. Gaps are left out.
    #[must_use]
    pub fn partition_runs(
        &self,
        stream: QueueId,
        partition: u32,
        offsets: Range<u64>,
        bytes_max: u64,
        runs_max: usize,
    ) -> Vec<PartitionRun> {
        let (mut found, mut bytes) = (Vec::new(), 0_u64);
        let Some(messages) = self.kept_by(stream) else {
            return found;
        };
        let (mut has_room, mut pages, mut page_end) = (runs_max > 0, 0, Offset(0));
        for (piece, part) in messages.parts(partition, offsets.start, offsets.end) {
            let (mut at, end) = (part.first.max(messages.first_offset), part.end());
            if let Some((_, page)) =
                messages
                    .pages()
                    .first_in(PageKind::Runs, at.max(page_end), end)
            {
                (pages, page_end) = (pages + 1, Offset(page.end));
                has_room &= pages <= PAGES_PER_HOLD;
            }
            while at < end && has_room {
                let (deleted, stop) = messages.deleted().alike(at, end);
                messages.each_run_in(at, stop, |start, run| {
                    let (first, run_end) = (start.max(at), start.plus(run.count.into()));
                    let count = saturating_u32(run_end.min(stop).0 - first.0);
                    let offset = piece.in_partition(first);
                    let is_whole = |from| {
                        messages.deleted().alike(from, run_end) == (None, run_end)
                            && messages.gap_at(from, run_end) == (false, run_end)
                    };
                    let untrimmed = || {
                        let before = offset.saturating_sub(messages.partition(partition).start);
                        Offset(first.0.saturating_sub(before)).max(start)
                    };
                    let is_intact = piece.is_batch
                        && stop == run_end
                        && (start >= messages.first_offset && is_whole(start)
                            || untrimmed() >= messages.first_offset && is_whole(untrimmed()));
                    let run = PartitionRun {
                        offset,
                        stream_offset: first,
                        count,
                        body: deleted.is_none().then(|| run.body_at(first.0 - start.0)),
                        bytes: match is_intact {
                            true => run.bytes,
                            false => share(run.bytes, count, run.count),
                        },
                        published_at: run.published_at,
                        is_batch: piece.is_batch,
                        is_intact,
                    };
                    bytes = bytes.saturating_add(run.body.map_or(0, |_| run.bytes));
                    found.push(run);
                    has_room = bytes < bytes_max && found.len() < runs_max;
                    has_room
                });
                at = stop;
            }
            if !has_room {
                break;
            }
        }
        found
    }

    /// The partition's offset of its first kept and untrimmed message at or after an offset of the stream, or else its end.
    #[must_use]
    pub fn partition_offset(&self, stream: QueueId, partition: u32, at: Offset) -> Option<u64> {
        Some(self.kept_by(stream)?.partition_offset(partition, at))
    }

    /// How many messages a partition has at the offsets `from..to`, which must be between its start and its end.
    #[must_use]
    pub fn count_in_partition(&self, stream: QueueId, partition: u32, from: u64, to: u64) -> u64 {
        let messages = self.kept_by(stream);
        messages.map_or(0, |it| it.count_in_partition(partition, from, to))
    }

    /// Some of the messages before a partition's start that its stream still shows, from an offset of the partition on. Also returns the
    /// offset from which to look for more; `None` if there are no more.
    #[must_use]
    pub fn trimmed_messages(
        &self,
        stream: QueueId,
        partition: u32,
        from: u64,
    ) -> Option<(Vec<TimedOffset>, u64)> {
        let messages = self.kept_by(stream)?;
        let (start, mut found, mut next) = (messages.partition(partition).start, Vec::new(), from);
        for piece in messages.pieces(partition, from).take(ROWS_PER_HOLD) {
            let first = piece.in_stream(from).max(messages.first_offset);
            let end = piece
                .in_stream(start)
                .min(piece.stream_end())
                .min(messages.readable_end());
            let more = messages.undeleted(first..end, false, PLACES_PER_COMMAND_MAX - found.len());
            found.extend(more.iter().map(|it| it.at));
            if let Some(last) = found.get(PLACES_PER_COMMAND_MAX - 1) {
                next = piece.in_partition(last.offset.plus(1));
                break;
            }
            next = piece.end();
            if next >= start {
                break;
            }
        }
        (from < next.min(start)).then_some((found, next))
    }

    /// A partition's first offset from `from` on that may have this time or a later one. In a batch, only its records tell which one does.
    #[must_use]
    pub fn partition_offset_at_time(
        &self,
        stream: QueueId,
        partition: u32,
        from: u64,
        time_ms: i64,
    ) -> Option<u64> {
        let messages = self.kept_by(stream)?;
        let piece = messages.piece_at_time(partition, from, time_ms)?;
        let first = match piece.is_batch {
            true => piece.offset,
            false => {
                piece.in_partition(messages.offset_at(WallTime(time_ms.try_into().unwrap_or(0))))
            }
        };
        Some(first.max(from))
    }

    /// The greatest time of a partition's messages from an offset on, and of the others in their batches.
    #[must_use]
    pub fn partition_max_time_ms(&self, stream: QueueId, partition: u32, from: u64) -> Option<i64> {
        self.kept_by(stream)?.max_time_ms(partition, from)
    }

    /// How many idempotent producers the partitions remember, counting a producer once for each of its partitions.
    #[must_use]
    pub fn sequences(&self) -> usize {
        self.sequences.rows.len()
    }

    pub(super) fn kept_by(&self, stream: QueueId) -> Option<&Messages> {
        Some(&self.context.messages[self.queues.get(&stream)?.kept?])
    }
}
