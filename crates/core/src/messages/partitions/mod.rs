//! The index that says which of a stream's messages are in each partition. `command/partitions.rs` has the rules.
//!
//! A stream has no index until it gets a record batch, or a message while it has several partitions. Until then all its messages are one
//! piece of partition 0. A cut touches no partition: their starts are derived from the stream's first offset.

mod chunk;
mod paged;
mod removal;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use self::chunk::PieceChunk;
use super::Messages;
use crate::collections::on_demand::Empty;
use crate::collections::tracked::Tracked;
use crate::data::digest;
use crate::data::id::{KeyHash, Offset, QueueId, WallTime};
use crate::data::partitions::{PartitionView, Piece};
use crate::data::row::{Row, RowKey, Run};

#[derive(Default)]
pub(crate) struct Partitions {
    /// By partition, and the offset at which the chunk before ended. A partition's last chunk is never freed, since it tells the partition's end.
    chunks: Tracked<(u32, u64), PieceChunk>,
    /// The keys of the other chunks, by where they end in the stream.
    closed: BTreeMap<Offset, (u32, u64)>,
    /// The keys of the chunks that have a page, by where they begin in the stream.
    paged: BTreeMap<Offset, (u32, u64)>,
    /// The offsets below which partitions were trimmed.
    pub(crate) trimmed: Tracked<u32, u64>,
    /// Whether any partition may have a gap. It differs between nodes, and no answer depends on it.
    has_gaps: bool,
}

impl Empty for Partitions {
    const EMPTY: &'static Self = &Self {
        chunks: Tracked::new(),
        closed: BTreeMap::new(),
        paged: BTreeMap::new(),
        trimmed: Tracked::new(),
        has_gaps: false,
    };
}

impl Partitions {
    /// Appends a piece, whatever its `offset` says. Returns the offset that it gets.
    fn append(&mut self, partition: u32, mut piece: Piece) -> u64 {
        piece.offset = 0;
        if let Some((&key, chunk)) = self
            .chunks
            .last_unmarked((partition, 0)..=(partition, u64::MAX))
        {
            piece.offset = chunk.last.end();
            if chunk.push(piece) {
                self.chunks.mark(&key);
                return piece.offset;
            }
            self.closed.insert(chunk.last.stream_end(), key);
        }
        self.chunks
            .insert((partition, piece.offset), PieceChunk::new(piece));
        piece.offset
    }

    /// The partition's chunks, from the one that has this offset on, each with the offset at which it begins.
    fn chunks_from(&self, partition: u32, offset: u64) -> impl Iterator<Item = (u64, &PieceChunk)> {
        let first = self.chunks.last_in((partition, 0)..=(partition, offset));
        let first = first.map_or((partition, 0), |(key, _)| *key);
        self.chunks
            .range(first..=(partition, u64::MAX))
            .map(|((_, start), chunk)| (*start, chunk))
    }

    /// Frees the chunks whose messages are all below an offset of the stream.
    pub(super) fn free_below(&mut self, below: Offset) {
        while let Some(first) = self
            .closed
            .first_entry()
            .filter(|first| *first.key() <= below)
        {
            self.chunks.remove(&first.remove());
        }
    }

    /// Loads a stored row. Returns false if it is invalid.
    pub(crate) fn load(&mut self, partition: u32, offset: u64, pieces: &[Piece]) -> bool {
        let chunk = PieceChunk::load(pieces).filter(|_| pieces[0].offset >= offset);
        chunk.is_some_and(|chunk| self.chunks.load((partition, offset), chunk))
    }

    /// Finds the closed chunks after a restore. Returns false if a piece lies beyond the stream's end.
    pub(super) fn derive(&mut self, end: Offset) -> bool {
        for ((key, chunk), next) in self.chunks.iter().zip(self.chunks.keys().skip(1)) {
            if key.0 == next.0 {
                self.closed.insert(chunk.last.stream_end(), *key);
            }
        }
        self.has_gaps =
            (self.chunks.iter()).any(|(key, chunk)| chunk.messages != chunk.last.end() - key.1);
        self.chunks
            .values()
            .all(|chunk| chunk.last.stream_end() <= end)
    }

    pub(super) fn rows(&self, stream: QueueId, rows: &mut Vec<(RowKey, Row)>) {
        for (&(partition, offset), chunk) in self.chunks.iter() {
            rows.push((
                RowKey::Pieces(stream, partition, offset),
                Row::Pieces(chunk.row()),
            ));
        }
        for (partition, start) in self.trimmed.iter() {
            rows.push((
                RowKey::PartitionStart(stream, *partition),
                Row::PartitionStart(*start),
            ));
        }
    }

    pub(super) fn stored_keys(&self, stream: QueueId, keys: &mut Vec<RowKey>) {
        let (chunks, trimmed) = (self.chunks.stored_keys(), self.trimmed.stored_keys());
        keys.extend(
            chunks
                .into_iter()
                .map(|(partition, offset)| RowKey::Pieces(stream, partition, offset)),
        );
        keys.extend(
            trimmed
                .into_iter()
                .map(|partition| RowKey::PartitionStart(stream, partition)),
        );
    }

    pub(super) fn drain_changes(
        &mut self,
        stream: QueueId,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.chunks
            .drain_dirty(rows_left, |&(partition, offset), chunk| {
                let row = chunk.map(|chunk| Row::Pieces(chunk.row()));
                tell(RowKey::Pieces(stream, partition, offset), row);
            });
        self.trimmed.drain_dirty(rows_left, |partition, start| {
            tell(
                RowKey::PartitionStart(stream, *partition),
                start.copied().map(Row::PartitionStart),
            );
        });
    }
}

impl Messages {
    /// Places a run in the stream's partitions, just before it is appended. `keys` has one key for each message, or none.
    #[inline]
    pub(crate) fn place(&mut self, partitions: u32, run: &Run, keys: &[Option<KeyHash>]) {
        if partitions == 1 && self.partitions().chunks.is_empty() {
            return;
        }
        let publish = run.body.position;
        let without_key = digest::word(publish.index, publish.place.into());
        let (keys, count) = match keys.is_empty() || partitions == 1 {
            true => (&[None][..], run.count.into()),
            false => (keys, 1),
        };
        for (key, at) in keys.iter().zip(self.next_offset.0..) {
            let partition = key.map_or(without_key, KeyHash::get) % u64::from(partitions.max(1));
            self.append_piece(
                partition as u32,
                plain_piece(Offset(at), count, run.published_at),
            );
        }
    }

    /// Adds messages to a partition, just before they are appended to the stream. Returns their first offset in the partition.
    pub(crate) fn append_piece(&mut self, partition: u32, piece: Piece) -> u64 {
        self.index_partitions();
        let stream = self.stream.as_deref_mut();
        stream.map_or(0, |stream| stream.partitions.append(partition, piece))
    }

    /// Gives the stream an index, if it has messages and none yet.
    pub(super) fn index_partitions(&mut self) {
        if let Some(earlier) = self.unindexed(0)
            && let Some(stream) = self.stream.as_deref_mut()
        {
            stream.partitions.append(0, earlier);
        }
    }

    pub(crate) fn partition(&self, partition: u32) -> PartitionView {
        self.partition_from(partition, self.first_offset)
    }

    /// A partition as it is once the stream is cut up to an offset.
    pub(crate) fn partition_from(&self, partition: u32, first: Offset) -> PartitionView {
        let (index, first) = (self.partitions(), first.max(self.first_offset));
        let trimmed = index.trimmed.get(&partition).copied().unwrap_or(0);
        let mut start = self.unindexed(partition).map_or(0, |_| first.0);
        for (begins, chunk) in index.chunks_from(partition, trimmed) {
            if chunk.last.count > 0 && chunk.last.stream_end() <= first {
                start = chunk.last.end();
                continue;
            }
            if chunk.paged_from() >= Some(first) {
                start = begins;
                break;
            }
            let cut = chunk
                .pieces(self.pages())
                .take_while(|it| it.stream_offset < first)
                .last();
            start = cut.map_or(begins, |cut| cut.in_partition(first).min(cut.end()));
            break;
        }
        let end = self.partition_end(partition);
        PartitionView {
            start: start.max(trimmed),
            stable_end: self.first_uncommitted(partition).unwrap_or(end),
            end,
        }
    }

    /// Moves a partition's start forward, but not beyond its stable end.
    pub(crate) fn trim(&mut self, partition: u32, start: u64) {
        let view = self.partition(partition);
        if let Some(stream) = self.stream.as_deref_mut().filter(|_| start > view.start) {
            let trimmed = &mut stream.partitions.trimmed;
            trimmed.insert(partition, start.min(view.stable_end));
        }
    }

    /// The offset of the partition's first kept message at or after an offset of the stream, or else the partition's end.
    pub(crate) fn partition_offset(&self, partition: u32, at: Offset) -> u64 {
        let (index, at) = (self.partitions(), at.max(self.first_offset));
        let trimmed = index.trimmed.get(&partition).copied().unwrap_or(0);
        let mut pieces = self.pieces_in(partition, trimmed, |chunk| at < chunk.last.stream_end());
        match pieces.find(|piece| at < piece.stream_end()) {
            Some(piece) => piece.in_partition(at).max(trimmed),
            None => self.partition_end(partition),
        }
    }

    /// The stream's offset of the partition's first message at or after `offset`.
    pub(crate) fn stream_offset(&self, partition: u32, offset: u64) -> Option<Offset> {
        Some(self.pieces(partition, offset).next()?.in_stream(offset))
    }

    /// The partition's pieces that end after an offset.
    pub(crate) fn pieces(&self, partition: u32, from: u64) -> impl Iterator<Item = Piece> {
        self.pieces_in(partition, from, move |chunk| from < chunk.last.end())
    }

    /// The first of those pieces that has a message of this time or a later one.
    pub(crate) fn piece_at_time(&self, partition: u32, from: u64, time_ms: i64) -> Option<Piece> {
        let mut pieces = self.pieces_in(partition, from, |chunk| time_ms <= chunk.max_time_ms);
        pieces.find(|piece| time_ms <= piece.max_time_ms)
    }

    /// The greatest time in those pieces.
    pub(crate) fn max_time_ms(&self, partition: u32, from: u64) -> Option<i64> {
        let mut later = self.partitions().chunks_from(partition, from);
        let end = later.next().map_or(u64::MAX, |(_, chunk)| chunk.last.end());
        let first = self.pieces_in(partition, from, |chunk| chunk.last.end() <= end);
        let later = later.map(|(_, chunk)| chunk).filter(|it| it.messages > 0);
        first
            .map(|piece| piece.max_time_ms)
            .chain(later.map(|chunk| chunk.max_time_ms))
            .max()
    }

    /// Like `pieces`, but unpacks only the chunks that are `wanted`.
    fn pieces_in(
        &self,
        partition: u32,
        from: u64,
        wanted: impl Fn(&PieceChunk) -> bool,
    ) -> impl Iterator<Item = Piece> {
        let chunks = self
            .partitions()
            .chunks_from(partition, from)
            .map(|(_, chunk)| chunk)
            .filter(move |chunk| wanted(chunk));
        let all = self
            .unindexed(partition)
            .into_iter()
            .chain(chunks.flat_map(|chunk| chunk.pieces(self.pages())));
        all.skip_while(move |piece| piece.end() <= from)
    }

    pub(crate) fn partition_end(&self, partition: u32) -> u64 {
        let last = self
            .partitions()
            .chunks
            .last_in((partition, 0)..=(partition, u64::MAX));
        let last = last
            .map(|(_, chunk)| chunk.last)
            .or_else(|| self.unindexed(partition));
        last.map_or(0, |piece| piece.end())
    }

    /// The one piece of a stream that has messages and no index.
    fn unindexed(&self, partition: u32) -> Option<Piece> {
        if partition > 0 || !self.partitions().chunks.is_empty() {
            return None;
        }
        let last = self.timed_offset_before(self.next_offset)?;
        Some(plain_piece(Offset(0), self.next_offset.0, last.time))
    }

    pub(super) fn partitions(&self) -> &Partitions {
        self.stream
            .as_deref()
            .map_or(Partitions::EMPTY, |stream| &stream.partitions)
    }
}

fn plain_piece(stream_offset: Offset, count: u64, time: WallTime) -> Piece {
    Piece {
        offset: 0,
        stream_offset,
        count,
        max_time_ms: i64::try_from(time.0).unwrap_or(i64::MAX),
        is_batch: false,
        transaction: None,
    }
}
