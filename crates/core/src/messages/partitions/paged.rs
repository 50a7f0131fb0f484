//! Pages of pieces. Neighbouring chunks become one, which keeps its last piece and has the others in the page. So searches pass it unread.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Range;

use super::Partitions;
use super::chunk::PieceChunk;
use crate::data::id::Offset;
use crate::data::pages::{PageKey, PageKind, PageRow};
use crate::data::partitions::Piece;
use crate::messages::Messages;
use crate::messages::store::{MessageStore, Source};

impl Partitions {
    /// The offsets and the number of pieces of a partition's chunks from `from` on that have no page, and no message before `uncut`.
    pub(in crate::messages) fn units_from(
        &self,
        partition: u32,
        from: u64,
        uncut: Offset,
    ) -> impl Iterator<Item = (Range<u64>, usize)> {
        let chunks = self.chunks.range((partition, from)..=(partition, u64::MAX));
        let is_cut = move |chunk: &PieceChunk| {
            chunk
                .unpaged()
                .next()
                .is_none_or(|it| it.stream_offset < uncut)
        };
        let chunks = chunks.filter(move |(_, chunk)| chunk.page.is_none() && !is_cut(chunk));
        chunks.map(|((_, first), chunk)| (*first..chunk.last.end(), chunk.len))
    }

    /// The pieces of these chunks without the last one; `None` if that leaves none.
    pub(in crate::messages) fn pieces_to_page(
        &self,
        partition: u32,
        chunks: &[Range<u64>],
    ) -> Option<Vec<Piece>> {
        let mut pieces = Vec::new();
        for chunk in chunks {
            pieces.extend(self.chunks.get(&(partition, chunk.start))?.row());
        }
        pieces.pop();
        (!pieces.is_empty()).then_some(pieces)
    }

    /// Merges the chunks of a page, and sums up its pieces in its row.
    pub(in crate::messages) fn page_out(
        &mut self,
        key: (u32, u64),
        pieces: &[Piece],
        row: &mut PageRow,
    ) {
        row.first_message = pieces.first().map_or(Offset(0), |it| it.stream_offset);
        row.messages = pieces.iter().map(|it| it.count).sum();
        row.max_time_ms = pieces
            .iter()
            .map(|it| it.max_time_ms)
            .fold(i64::MIN, i64::max);
        let mut last = None;
        while let Some((&at, _)) = self.chunks.first_in(key..(key.0, row.end)) {
            last = self.take(at).map(|(chunk, is_last)| (chunk.last, is_last));
        }
        if let Some((piece, is_last)) = last {
            self.pack(key, &[piece], is_last);
            self.attach(key, row);
        }
    }

    /// Tells a chunk of its page. Returns false if there is no such chunk.
    pub(in crate::messages) fn attach(&mut self, key: (u32, u64), row: &PageRow) -> bool {
        let Some(chunk) = self.chunks.get_unmarked(&key) else {
            return false;
        };
        chunk.page = Some(Box::new((row.stored, row.first_message)));
        chunk.messages = chunk.messages.saturating_add(row.messages);
        chunk.max_time_ms = chunk.max_time_ms.max(row.max_time_ms);
        self.paged.insert(row.first_message, key).is_none()
    }

    /// Undoes `attach` for a chunk that was removed. Returns its page, if it had one.
    pub(super) fn detach(
        &mut self,
        (partition, first): (u32, u64),
        chunk: &PieceChunk,
    ) -> Option<PageKey> {
        self.paged.remove(&chunk.paged_from()?);
        let kind = PageKind::Pieces(partition);
        Some(PageKey { kind, first })
    }

    /// A chunk whose page has a message before an offset of the stream.
    pub(in crate::messages) fn paged_before(&self, end: Offset) -> Option<(u32, u64)> {
        self.paged.range(..end).next().map(|(_, key)| *key)
    }

    /// Removes a chunk. Also returns whether it was the last of its partition.
    fn take(&mut self, key: (u32, u64)) -> Option<(PieceChunk, bool)> {
        let chunk = self.chunks.remove(&key)?;
        let is_last = self.chunks.first_in(key..=(key.0, u64::MAX)).is_none();
        if !is_last {
            self.closed.remove(&chunk.last.stream_end());
        }
        Some((chunk, is_last))
    }
}

impl Messages {
    /// If a page has the piece of a partition's offset: where that page begins in the stream.
    pub(crate) fn page_begin(&self, partition: u32, offset: u64) -> Option<Offset> {
        let (_, chunk) = self.partitions().chunks_from(partition, offset).next()?;
        chunk.paged_from().filter(|_| offset < chunk.last.offset)
    }

    /// Where a partition's chunks end that have no message from an offset of the stream on.
    pub(crate) fn chunks_end_before(&self, partition: u32, at: Offset) -> u64 {
        let (chunks, mut first, mut end) =
            (&self.partitions().chunks, 0, self.partition_end(partition));
        while first < end {
            let middle = first + (end - first) / 2;
            match chunks.last_in((partition, 0)..=(partition, middle)) {
                Some((key, chunk)) if chunk.last.stream_end() > at => end = first.max(key.1),
                _ => first = middle + 1,
            }
        }
        end
    }
}

impl MessageStore {
    /// Brings the pieces of a chunk's page back into the memory.
    pub(in crate::messages) fn page_in_pieces(
        &mut self,
        source: Source,
        key: (u32, u64),
    ) -> Option<()> {
        let stream = self[source].stream.as_deref_mut()?;
        let (chunk, is_last) = stream.partitions.take(key)?;
        let end_mark = Some(chunk.last).filter(|last| last.count == 0);
        let pieces = Vec::from_iter(chunk.pieces(&stream.pages).chain(end_mark));
        let page = stream.partitions.detach(key, &chunk)?;
        stream.partitions.pack(key, &pieces, is_last);
        self.drop_page(source, page);
        Some(())
    }
}
