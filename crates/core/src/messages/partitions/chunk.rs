//! Neighbouring pieces of one partition, packed into a few bytes each. A chunk is one stored row.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::collections::varint::{put_varint, varint};
use crate::data::id::Offset;
use crate::data::limits::PIECE_CHUNK;
use crate::data::pages::PageRef;
use crate::data::partitions::Piece;
use crate::messages::pages::Pages;

pub(super) struct PieceChunk {
    /// The page that has the chunk's earlier pieces, and where those begin in the stream. Derived from the page's row.
    pub(super) page: Option<Box<(PageRef, Offset)>>,
    /// All other pieces but the last, each as its differences from the one before it.
    packed: Vec<u8>,
    last_packed: Piece,
    /// The last piece is not packed, since it can still grow.
    pub(super) last: Piece,
    pub(super) max_time_ms: i64,
    /// The number of messages in all pieces.
    pub(super) messages: u64,
    /// The number of pieces, without those of the page.
    pub(super) len: usize,
}

impl PieceChunk {
    pub(super) fn new(first: Piece) -> Self {
        Self {
            page: None,
            packed: Vec::new(),
            last_packed: Piece::default(),
            last: first,
            max_time_ms: first.max_time_ms,
            messages: first.count,
            len: 1,
        }
    }

    /// The chunk of a stored row; `None` if the pieces are out of order or too many.
    pub(super) fn load(pieces: &[Piece]) -> Option<Self> {
        let (first, others) = pieces.split_first()?;
        let mut chunk = Self::new(*first);
        let mut follows = |next: &Piece| {
            chunk.last.count > 0
                && chunk.last.end() <= next.offset
                && chunk.last.stream_end() <= next.stream_offset
                && chunk.push(*next)
        };
        let is_marked_well = |piece: &Piece| piece.transaction <= Some(piece.offset);
        (pieces.iter().all(is_marked_well) && others.iter().all(&mut follows)).then_some(chunk)
    }

    /// Appends a piece. Returns false if the chunk is full.
    pub(super) fn push(&mut self, next: Piece) -> bool {
        let last = &mut self.last;
        let continues = (last.end(), last.stream_end()) == (next.offset, next.stream_offset);
        if last.count == 0 {
            *last = next;
        } else if continues && !last.is_batch && !next.is_batch {
            last.count = last.count.saturating_add(next.count);
            last.max_time_ms = next.max_time_ms;
        } else if self.len < PIECE_CHUNK {
            self.pack_last();
            (self.last, self.len) = (next, self.len + 1);
        } else {
            return false;
        }
        self.max_time_ms = self.max_time_ms.max(next.max_time_ms);
        self.messages = self.messages.saturating_add(next.count);
        true
    }

    /// The pieces that have messages.
    pub(super) fn pieces(&self, pages: &Pages) -> impl Iterator<Item = Piece> + use<'_> {
        let page = self.page.as_deref().map(|(page, _)| pages.read(page));
        let paged = (0..).map_while(move |k| page.as_ref()?.pieces.get(k).copied());
        paged.chain(self.unpaged())
    }

    /// Where the chunk's page begins in the stream, if it has one.
    pub(super) fn paged_from(&self) -> Option<Offset> {
        self.page.as_deref().map(|(_, first)| *first)
    }

    pub(super) fn unpaged(&self) -> impl Iterator<Item = Piece> {
        let (mut bytes, mut before) = (self.packed.as_slice(), Piece::default());
        let packed = core::iter::from_fn(move || {
            let mut next = || varint(&mut bytes);
            let (count, gap, stream_gap, time) = (next()?, next()?, next()?, next()?);
            let offset = before.end() + gap;
            before = Piece {
                offset,
                stream_offset: before.stream_end().plus(stream_gap),
                count: count >> 2,
                max_time_ms: before
                    .max_time_ms
                    .wrapping_add((time >> 1) as i64 ^ -((time & 1) as i64)),
                is_batch: count & 1 == 1,
                transaction: match count & 2 {
                    0 => None,
                    _ => Some(offset - next()?),
                },
            };
            Some(before)
        });
        packed.chain(Some(self.last).filter(|last| last.count > 0))
    }

    /// The pieces as their row stores them.
    pub(super) fn row(&self) -> Vec<Piece> {
        let end_mark = Some(self.last).filter(|last| last.count == 0);
        self.unpaged().chain(end_mark).collect()
    }

    fn pack_last(&mut self) {
        let (piece, before) = (self.last, self.last_packed);
        let time = piece.max_time_ms.wrapping_sub(before.max_time_ms);
        let numbers = [
            piece.count << 2
                | u64::from(piece.transaction.is_some()) << 1
                | u64::from(piece.is_batch),
            piece.offset - before.end(),
            piece.stream_offset.0 - before.stream_end().0,
            (time << 1 ^ time >> 63) as u64,
        ];
        numbers
            .into_iter()
            .chain(piece.transaction.map(|first| piece.offset - first))
            .for_each(|number| put_varint(&mut self.packed, number));
        self.last_packed = piece;
        if self.len + 1 == PIECE_CHUNK {
            self.packed.shrink_to_fit();
        }
    }
}
