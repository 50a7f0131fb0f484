//! The gaps that compaction, aborts and the retention of partitions leave in a stream. [`crate::command::RemoveRecords`] has the rules.
//!
//! A removed message is freed at once, so only its offset stays. Its run may still be in a chunk, or the whole chunk may be gone.

use alloc::vec::Vec;
use core::ops::Range;

use super::store::{MessageStore, Source};
use super::{Messages, RunPart};
use crate::collections::on_demand::Empty;
use crate::collections::spans::Spans;
use crate::data::id::{Offset, saturating_u32};

/// A stream's gaps.
#[derive(Default)]
pub(crate) struct Gaps {
    /// Those from `freed_below` on.
    pub(crate) spans: Spans<()>,
    /// How many of these offsets are not cut. Derived.
    pub(super) uncut: u64,
    /// How many are behind the readable end. Derived.
    pub(super) held_back: u64,
}

impl Empty for Gaps {
    const EMPTY: &'static Self = &Self {
        spans: Spans::new(),
        uncut: 0,
        held_back: 0,
    };
}

/// Neighbouring messages of one piece.
#[derive(Clone, Copy)]
pub(crate) struct PiecePart {
    pub(crate) partition: u32,
    /// The first one's offset in the partition.
    pub(crate) offset: u64,
    /// Its offset in the stream.
    pub(crate) first: Offset,
    pub(crate) count: u64,
}

impl PiecePart {
    pub(crate) fn end(&self) -> Offset {
        self.first.plus(self.count)
    }

    /// Its messages within some offsets of the stream, if there are any.
    pub(crate) fn within(&self, offsets: Range<Offset>) -> Option<Self> {
        let (first, end) = (self.first.max(offsets.start), self.end().min(offsets.end));
        (first < end).then(|| Self {
            offset: self.offset + (first.0 - self.first.0),
            first,
            count: end.0 - first.0,
            ..*self
        })
    }
}

impl Messages {
    #[inline]
    pub(crate) fn gaps(&self) -> &Gaps {
        let stream = self.stream.as_deref();
        stream.map_or(Gaps::EMPTY, |stream| &stream.gaps)
    }

    /// Whether `at` is in a gap, and where that stops being so, up to `end`.
    #[inline]
    pub(crate) fn gap_at(&self, at: Offset, end: Offset) -> (bool, Offset) {
        let spans = &self.gaps().spans;
        if spans.len() == 0 {
            return (false, end);
        }
        let (gap, stop) = spans.alike(at, end);
        (gap.is_some(), stop)
    }

    /// The first offset at or after `at` that is in no gap.
    #[inline]
    pub(crate) fn past_gap(&self, at: Offset) -> Offset {
        match self.gap_at(at, Offset(u64::MAX)) {
            (true, end) => end,
            (false, _) => at,
        }
    }

    /// The offset behind the last message before `end`, but at least the stream's first offset.
    pub(crate) fn before_gap(&self, end: Offset) -> Offset {
        let gap = self.gaps().spans.before(end).filter(|gap| gap.end == end);
        gap.map_or(end, |gap| gap.start).max(self.first_offset)
    }

    /// How many of the offsets `first..end` are in gaps that are not cut.
    pub(crate) fn gaps_in(&self, first: Offset, end: Offset) -> u64 {
        let (gaps, first) = (self.gaps(), first.max(self.first_offset));
        match first == self.first_offset && end >= self.before_gap(self.readable_end()) {
            // So a new group, a purge or a seek to the start does not count each gap of a compacted stream.
            true => gaps.uncut - gaps.spans.len_in(end.max(first), self.next_offset),
            false => gaps.spans.len_in(first, end),
        }
    }

    /// How many offsets of gaps are between the stream's first offset and its readable end.
    pub(crate) fn readable_gaps(&self) -> u64 {
        self.gaps().uncut - self.gaps().held_back
    }

    /// The first neighbouring messages within `first..end`.
    pub(crate) fn stored_range(&self, first: Offset, end: Offset) -> Option<Range<Offset>> {
        let first = self.past_gap(first);
        (first < end).then(|| first..self.gap_at(first, end).1)
    }

    /// Visits the messages of `first..end` without the gaps, each part of a run with its first offset, until `each` returns false.
    pub(crate) fn each_stored(
        &self,
        first: Offset,
        end: Offset,
        mut each: impl FnMut(Offset, RunPart) -> bool,
    ) {
        let (mut at, mut goes_on) = (self.past_gap(first), true);
        while at < end && goes_on {
            let before = at;
            self.each_run_in(at, end, |start, run| {
                let run_end = start.plus(run.count.into()).min(end);
                while at < run_end && goes_on {
                    let stop = self.gap_at(at, run_end).1;
                    let count = saturating_u32(stop.0 - at.0);
                    goes_on = each(at, RunPart { start, run, count });
                    at = self.past_gap(stop);
                }
                // After a gap of several runs, looking up the next message is faster than unpacking them.
                goes_on && at == run_end
            });
            goes_on &= at > before;
        }
    }

    /// Counts the gaps after a restore. Returns false if one is outside the stream.
    pub(super) fn derive_gaps(&mut self) -> bool {
        let (first, readable, end) = (self.first_offset, self.readable_end(), self.next_offset);
        let Some(stream) = self.stream.as_deref_mut() else {
            return false;
        };
        let (freed_below, aborted) = (stream.freed_below, stream.aborted);
        stream.gaps.existing_mut().is_none_or(|gaps| {
            gaps.uncut = gaps.spans.len_in(first, end);
            gaps.held_back = gaps.spans.len_in(readable, end);
            gaps.held_back <= aborted
                && gaps.spans.len() == gaps.uncut + gaps.spans.len_in(freed_below, first)
        })
    }
}

impl MessageStore {
    /// Turns kept messages into gaps. They must ascend in the stream, and no group may have reached and not finished them. Those behind the
    /// readable end count as aborted. Returns how many were not deleted.
    ///
    /// # Errors
    /// A broken invariant: some of the messages are missing from the store.
    pub(crate) fn remove(
        &mut self,
        source: Source,
        mut parts: Vec<PiecePart>,
    ) -> Result<u64, &'static str> {
        for part in &parts {
            self.page_in(source, part.first, part.end());
        }
        let messages = &mut self.slots[source.slot()];
        let (weight, kept, readable) =
            (messages.weight(), messages.kept(), messages.readable_end());
        messages.index_partitions();
        let mut freed = Vec::with_capacity(parts.len());
        for part in &parts {
            let (first, end, bytes) = (part.first, part.end(), messages.bytes);
            messages.forget(first, end, &mut self.live, &mut self.expiries)?;
            freed.push((first..end, bytes - messages.bytes));
            let stream = messages.stream.as_deref_mut();
            let stream = stream.ok_or("a message is removed without its stream")?;
            stream.deleted.remove(first, end);
            stream.gaps.spans.insert(first, part.count, ());
            stream.gaps.uncut += part.count;
            if first >= readable {
                stream.gaps.held_back += part.count;
                stream.aborted += part.count;
            }
        }
        messages.note_removed(&freed);
        parts.sort_unstable_by_key(|part| (part.partition, part.offset));
        let unpaged = messages.remove_pieces(&parts);
        self.meters
            .change(messages.meter, weight, messages.weight());
        unpaged
            .into_iter()
            .for_each(|key| self.drop_page(source, key));
        Ok(kept - self[source].kept())
    }
}
