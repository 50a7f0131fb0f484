//! Finds the runs of many messages. Where their offsets ascend, each chunk is unpacked once.

use core::ops::Range;

use super::Runs;
use super::chunk::Unpacking;
use crate::collections::on_demand::Empty;
use crate::data::id::{Offset, saturating_u32};
use crate::data::pages::PageKind;
use crate::data::row::{Run, RunSeries};
use crate::messages::Messages;
use crate::messages::pages::Pages;

/// Looks up runs by offset, and continues unpacking where the last lookup stopped.
pub(crate) struct RunReader<'a> {
    runs: &'a Runs,
    pages: &'a Pages,
    /// The not yet decoded remainder of the current chunk.
    rest: Option<Unpacking<'a>>,
    /// The most recently decoded series, with its first offset.
    last: Option<(Offset, RunSeries)>,
    /// The offsets that `last` and `rest` cover.
    within: Range<Offset>,
}

impl<'a> RunReader<'a> {
    pub(crate) fn new(messages: &'a Messages) -> Self {
        Self {
            pages: messages.pages(),
            ..Self::in_memory(&messages.runs)
        }
    }

    pub(super) fn in_memory(runs: &'a Runs) -> Self {
        Self {
            runs,
            pages: Pages::EMPTY,
            rest: None,
            last: None,
            within: Offset(0)..Offset(0),
        }
    }

    /// The run that holds this offset, and where it begins.
    #[inline]
    pub(crate) fn at(&mut self, at: Offset) -> Option<(Offset, Run)> {
        self.unpaged_at(at).or_else(|| self.paged_at(at))
    }

    #[cold]
    fn paged_at(&self, at: Offset) -> Option<(Offset, Run)> {
        self.pages.at(PageKind::Runs, at)?.runs.at(at)
    }

    fn unpaged_at(&mut self, at: Offset) -> Option<(Offset, Run)> {
        if !self.within.contains(&at) {
            let (first, chunk) = self.runs.chunks.last_in(..=at)?;
            if at >= first.plus(chunk.messages) {
                return None;
            }
            self.rest = Some(chunk.series_from(*first, at));
            self.last = None;
            self.within.end = first.plus(chunk.messages);
        }
        self.within.start = at;
        let holds = |(first, series): &(Offset, RunSeries)| at < first.plus(series.messages());
        if !self.last.as_ref().is_some_and(holds) {
            self.last = self.rest.as_mut()?.find(holds);
        }
        let (first, series) = self.last.as_ref()?;
        let count = u64::from(series.first.count);
        let k = at.0.saturating_sub(first.0).checked_div(count)?;
        Some((
            first.plus(k.saturating_mul(count)),
            series.run(saturating_u32(k)),
        ))
    }
}
