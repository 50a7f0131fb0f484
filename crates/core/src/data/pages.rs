//! Pages: old parts of a stream's index that have left the memory for the log. [`crate::command::PageIndex`] has the rules.

use alloc::vec::Vec;

use crate::data::digest;
use crate::data::id::{BodyRef, Offset, Position, WallTime};
use crate::data::partitions::Piece;
use crate::data::row::{RunSeries, StoredSpan};

/// Which part of a stream's index a page has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PageKind {
    /// The ids, times, sizes and bodies of messages.
    #[default]
    Runs,
    /// Their ordering keys.
    Keys,
    /// The pieces of this partition. Its offsets are those of the partition.
    Pieces(u32),
}

/// A page within its stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PageKey {
    /// What it has.
    pub kind: PageKind,
    /// The first offset that it covers.
    pub first: u64,
}

/// Where a page is in the log, and how to recognise it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PageRef {
    /// The log index of its command.
    pub index: u64,
    /// The place of that command in its entry.
    pub place: u32,
    /// Its stored size.
    pub bytes: u32,
    /// See [`PageContents::checksum`].
    pub checksum: u64,
}

impl PageRef {
    /// The page is the only body of its command.
    #[must_use]
    pub fn body(&self) -> BodyRef {
        let (index, place) = (self.index, self.place);
        let position = Position { index, place };
        BodyRef { position, item: 0 }
    }
}

/// What stays in memory of a page. It is all that a restore of the state needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageRow {
    /// The offset behind the last one that it covers.
    pub end: u64,
    /// Where the page is.
    pub stored: PageRef,
    /// Of runs and pieces: the stream's offset of the first message.
    pub first_message: Offset,
    /// Of runs: when the first message arrived.
    pub first_time: WallTime,
    /// Of runs: when the last one did.
    pub last_time: WallTime,
    /// Of runs: where the bodies of the messages are, ascending.
    pub bodies: Vec<PagedBodies>,
    /// Of pieces: the number of messages.
    pub messages: u64,
    /// Of pieces: their greatest time.
    pub max_time_ms: i64,
}

/// The bodies that a page has in a range of log entries. The range does not cross a multiple of [`crate::limits::PAGED_BODIES_INDEXES`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PagedBodies {
    /// The first entry.
    pub first_index: u64,
    /// The last entry.
    pub last_index: u64,
    /// The number of messages.
    pub messages: u64,
    /// Their size.
    pub bytes: u64,
}

/// A page as it is stored. Only the field of its kind is filled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageContents {
    /// Chunks of runs, as in [`crate::RowKey::KeptRuns`].
    pub runs: Vec<(Offset, Vec<RunSeries>)>,
    /// Chunks of keys, as in [`crate::RowKey::KeptKeySpans`].
    pub keys: Vec<(Offset, Vec<StoredSpan>)>,
    /// Pieces of one partition.
    pub pieces: Vec<Piece>,
}

impl PageContents {
    /// A digest of every value. It is stored, so it must never change.
    #[must_use]
    pub fn checksum(&self) -> u64 {
        let mut sum = 0;
        let mut fold = |words: &[u64]| sum = words.iter().copied().fold(sum, digest::word);
        fold(&[self.runs.len(), self.keys.len(), self.pieces.len()].map(|it| it as u64));
        for (at, chunk) in &self.runs {
            fold(&[at.0, chunk.len() as u64]);
            for series in chunk {
                let (run, body) = (series.first, series.first.body);
                fold(&[series.runs.into(), series.id_step, series.place_step.into()]);
                fold(&[run.count.into(), run.first_message_id.0, run.published_at.0]);
                fold(&[
                    body.position.index,
                    body.position.place.into(),
                    body.item.into(),
                ]);
                fold(&[run.bytes, run.shared.into()]);
            }
        }
        for (at, chunk) in &self.keys {
            fold(&[at.0, chunk.len() as u64]);
            for span in chunk {
                fold(&[span.at.into(), span.count, span.value]);
            }
        }
        for piece in &self.pieces {
            let transaction = piece.transaction.map_or(0, |it| it.wrapping_add(1));
            fold(&[piece.offset, piece.stream_offset.0, piece.count]);
            fold(&[piece.max_time_ms as u64, piece.is_batch.into(), transaction]);
        }
        sum
    }
}
