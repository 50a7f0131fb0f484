//! The pages of a stream's index, and the lookups that read them. [`crate::command::PageIndex`] has the rules.
//!
//! `moves` takes parts of the index out of the memory, and brings them back.

mod moves;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;

use super::Messages;
use super::runs::Runs;
use crate::collections::on_demand::Empty;
use crate::collections::spans::Spans;
use crate::collections::tracked::Tracked;
use crate::data::id::{KeyHash, Offset};
use crate::data::pages::{PageContents, PageKey, PageKind, PageRef, PageRow};
use crate::data::partitions::Piece;
use crate::data::row::Run;

/// Reads pages for a state: see [`crate::State::read_pages_from`].
pub trait PageSource: Send + Sync {
    /// Returns the page, which is a live body. It may block. If it cannot read the page it must not return, since any answer would be wrong.
    fn read(&self, page: &PageRef) -> Arc<Page>;
}

/// A page that has been read.
pub struct Page {
    pub(super) runs: Runs,
    pub(super) keys: Spans<KeyHash>,
    pub(super) pieces: Vec<Piece>,
}

impl Page {
    /// `None` if these are not the contents of that page.
    #[must_use]
    pub fn new(contents: PageContents, of: &PageRef) -> Option<Self> {
        let (mut runs, mut keys) = (Runs::default(), Spans::new());
        let is_valid = contents.checksum() == of.checksum
            && (contents.runs.iter()).all(|(at, row)| runs.load(*at, row, Offset(u64::MAX)))
            && (contents.keys.iter()).all(|(at, row)| keys.load(*at, row));
        let pieces = contents.pieces;
        is_valid.then_some(Self { runs, keys, pieces })
    }
}

impl fmt::Debug for Page {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Page").finish_non_exhaustive()
    }
}

/// The pages of one stream. Those of one kind do not overlap.
#[derive(Default)]
pub(crate) struct Pages {
    pub(crate) rows: Tracked<PageKey, Box<PageRow>>,
    source: Option<Arc<dyn PageSource>>,
}

impl Empty for Pages {
    const EMPTY: &'static Self = &Self {
        rows: Tracked::new(),
        source: None,
    };
}

impl Pages {
    pub(super) fn read(&self, page: &PageRef) -> Arc<Page> {
        let source = self.source.as_ref();
        source
            .expect("whoever restores a state gives it a source of pages")
            .read(page)
    }

    /// The pages of a kind that end after an offset, each with its first offset.
    pub(crate) fn from(&self, kind: PageKind, at: u64) -> impl Iterator<Item = (u64, &PageRow)> {
        let key = move |first| PageKey { kind, first };
        let around = self.rows.last_in(key(0)..=key(at));
        let first = around
            .filter(|(_, row)| at < row.end)
            .map_or(at, |(key, _)| key.first);
        let rows = self.rows.range(key(first)..=key(u64::MAX));
        rows.map(|(key, row)| (key.first, &**row))
    }

    /// The first of those, if it begins before `end`.
    #[inline]
    pub(crate) fn first_in(
        &self,
        kind: PageKind,
        at: Offset,
        end: Offset,
    ) -> Option<(Offset, &PageRow)> {
        if self.rows.is_empty() {
            return None;
        }
        let (first, row) = self.from(kind, at.0).next()?;
        (at < end && first < end.0).then_some((Offset(first), row))
    }

    /// The page that has the run or the key of a message.
    pub(super) fn at(&self, kind: PageKind, at: Offset) -> Option<Arc<Page>> {
        let (_, row) = self.first_in(kind, at, at.plus(1))?;
        Some(self.read(&row.stored))
    }
}

impl Messages {
    #[inline]
    pub(crate) fn pages(&self) -> &Pages {
        self.stream
            .as_deref()
            .map_or(Pages::EMPTY, |stream| &stream.pages)
    }

    /// Whether a page has the run or the key of one of these messages.
    pub(crate) fn is_paged(&self, first: Offset, end: Offset) -> bool {
        let kinds = [PageKind::Runs, PageKind::Keys];
        kinds
            .iter()
            .any(|kind| self.pages().first_in(*kind, first, end).is_some())
    }

    /// Visits the runs that contain `first..end`, each with its start, until `each` returns false.
    #[inline]
    pub(crate) fn each_run_in(
        &self,
        first: Offset,
        end: Offset,
        mut each: impl FnMut(Offset, Run) -> bool,
    ) {
        let (pages, mut at) = (self.pages(), first);
        while at < end {
            let page;
            let (runs, stop) = match pages.first_in(PageKind::Runs, at, end) {
                None => (&self.runs, end),
                Some((start, _)) if at < start => (&self.runs, start),
                Some((_, row)) => {
                    page = pages.read(&row.stored);
                    (&page.runs, end.min(Offset(row.end)))
                }
            };
            if !runs.each_run_in(at, stop, &mut each) {
                return;
            }
            at = stop;
        }
    }

    /// Like [`Runs::seek_bodies`]. A page is skipped as one chunk, and is not read for that. Only its bodies in `paged_indexes` are wanted.
    pub(crate) fn seek_bodies(
        &self,
        Range { start: first, end }: Range<Offset>,
        (indexes, paged_indexes): (&Range<u64>, &Range<u64>),
        skips_max: usize,
    ) -> (Range<Offset>, usize) {
        let (mut at, mut skipped) = (first, 0);
        for (start, row) in self.pages().from(PageKind::Runs, first.0) {
            if at == end || at.0 < start {
                let unpaged = at..end.min(Offset(start));
                return match skipped {
                    0 => self.runs.seek_bodies(unpaged, indexes, skips_max),
                    _ => (at..at, skipped),
                };
            }
            let (stop, mut bodies) = (end.min(Offset(row.end)), row.bodies.iter());
            if bodies.any(|it| {
                it.first_index < paged_indexes.end && it.last_index >= paged_indexes.start
            }) {
                return (at..stop, skipped);
            }
            (at, skipped) = (stop, skipped + 1);
            if skipped >= skips_max {
                break;
            }
        }
        match skipped {
            0 => self.runs.seek_bodies(first..end, indexes, skips_max),
            _ => (at..at, skipped),
        }
    }

    /// The first range at or after `at` that [`Self::unfreed_range`] has and no page of runs covers.
    pub(super) fn unpaged_range(&self, mut at: Offset) -> Option<Range<Offset>> {
        loop {
            let (first, count) = self.unfreed_range(at)?;
            match self
                .pages()
                .first_in(PageKind::Runs, first, first.plus(count))
            {
                None => return Some(first..first.plus(count)),
                Some((start, _)) if first < start => return Some(first..start),
                Some((_, row)) => at = Offset(row.end),
            }
        }
    }
}
