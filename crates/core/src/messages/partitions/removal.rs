//! Takes removed messages out of the index of partitions, so that its size follows the messages that are left.

use alloc::vec::Vec;

use super::chunk::PieceChunk;
use super::{Messages, Partitions, plain_piece};
use crate::data::pages::PageKey;
use crate::data::partitions::Piece;
use crate::messages::gaps::PiecePart;

impl Messages {
    /// The messages at a partition's offsets `from..to`, which may include cut ones.
    pub(crate) fn parts(
        &self,
        partition: u32,
        from: u64,
        to: u64,
    ) -> impl Iterator<Item = (Piece, PiecePart)> {
        let pieces = self.pieces(partition, from);
        let pieces = pieces.take_while(move |piece| piece.offset.max(from) < to);
        pieces.map(move |piece| {
            let offset = piece.offset.max(from);
            let part = PiecePart {
                partition,
                offset,
                first: piece.in_stream(offset),
                count: piece.end().min(to) - offset,
            };
            (piece, part)
        })
    }

    /// How many messages a partition has at the offsets `from..to`, which must be between its start and its end.
    pub(crate) fn count_in_partition(&self, partition: u32, from: u64, to: u64) -> u64 {
        let index = self.partitions();
        if !index.has_gaps || from >= to {
            return to.saturating_sub(from);
        }
        let chunks = index.chunks_from(partition, from);
        let counts = chunks
            .take_while(|(start, _)| *start < to)
            .map(|(start, chunk)| {
                let within = |it: Piece| it.end().min(to).saturating_sub(it.offset.max(from));
                match from <= start && chunk.last.end() <= to {
                    true => chunk.messages,
                    false => chunk.pieces(self.pages()).map(within).sum(),
                }
            });
        counts.sum()
    }

    /// Removes parts of pieces, which ascend by partition and offset. Returns the pages whose pieces are in the memory again.
    pub(in crate::messages) fn remove_pieces(&mut self, parts: &[PiecePart]) -> Vec<PageKey> {
        let mut unpaged = Vec::new();
        let Some(stream) = self.stream.as_deref_mut() else {
            return unpaged;
        };
        let mut index = core::mem::take(&mut *stream.partitions);
        for mut left in parts.chunk_by(|one, next| one.partition == next.partition) {
            while let Some(rest) = index.rewrite(left, self, &mut unpaged) {
                left = rest;
            }
        }
        if let Some(stream) = self.stream.as_deref_mut() {
            *stream.partitions = index;
        }
        unpaged
    }

    /// The beginning of a piece, up to an offset of its partition.
    fn piece_before(&self, piece: Piece, end: u64) -> Piece {
        let count = end - piece.offset;
        let last = self.get(piece.in_stream(end - 1));
        match last.filter(|_| !piece.is_batch) {
            Some(last) => Piece {
                offset: piece.offset,
                ..plain_piece(piece.stream_offset, count, last.published_at)
            },
            None => Piece { count, ..piece },
        }
    }
}

impl Partitions {
    /// Packs the chunk of the first part anew, together with the next ones up to one that has no part. That merges chunks as they shrink.
    /// Returns the parts of later chunks, or `None` if there was no part.
    fn rewrite<'a>(
        &mut self,
        mut parts: &'a [PiecePart],
        messages: &Messages,
        unpaged: &mut Vec<PageKey>,
    ) -> Option<&'a [PiecePart]> {
        let &PiecePart {
            partition, offset, ..
        } = parts.first()?;
        let (&start, _) = self.chunks.last_in((partition, 0)..=(partition, offset))?;
        let (mut key, mut left) = (start, Vec::new());
        let is_last = loop {
            let chunk = self.chunks.remove(&key)?;
            unpaged.extend(self.detach(key, &chunk));
            let parts_before = parts.len();
            for mut piece in chunk.pieces(messages.pages()) {
                while let Some(part) = parts.first().filter(|part| part.offset < piece.end()) {
                    if part.offset > piece.offset {
                        left.push(messages.piece_before(piece, part.offset));
                    }
                    let offset = part.offset + part.count;
                    (piece.count, piece.offset) = (piece.end() - offset, offset);
                    (piece.stream_offset, parts) = (part.end(), &parts[1..]);
                }
                left.extend((piece.count > 0).then_some(piece));
            }
            let Some((&next, _)) = self.chunks.first_in(key..=(partition, u64::MAX)) else {
                if left.last().is_none_or(|last| last.end() < chunk.last.end()) {
                    left.push(chunk.last.end_mark());
                }
                break true;
            };
            self.closed.remove(&chunk.last.stream_end());
            if parts.len() == parts_before {
                break false;
            }
            key = next;
        };
        self.pack(start, &left, is_last)?;
        self.has_gaps = true;
        // Nothing lies behind the last chunk.
        Some(if is_last { &[] } else { parts })
    }

    /// Stores pieces in as many chunks as they need, from `key` on. `None` if there are none.
    pub(super) fn pack(
        &mut self,
        mut key: (u32, u64),
        pieces: &[Piece],
        is_last: bool,
    ) -> Option<()> {
        let mut chunk = PieceChunk::new(*pieces.first()?);
        for piece in &pieces[1..] {
            if !chunk.push(*piece) {
                self.closed.insert(chunk.last.stream_end(), key);
                let next = (key.0, chunk.last.end());
                let full = core::mem::replace(&mut chunk, PieceChunk::new(*piece));
                self.chunks.insert(core::mem::replace(&mut key, next), full);
            }
        }
        if !is_last {
            self.closed.insert(chunk.last.stream_end(), key);
        }
        self.chunks.insert(key, chunk);
        Some(())
    }
}
