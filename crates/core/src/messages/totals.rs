//! The times and the running byte total of a stream's kept messages, with a sparse index for searches by either.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Range;

use super::Messages;
use crate::data::id::{Offset, WallTime, saturating_u32};
use crate::data::pages::PageKind;

/// The number of runs between two [`Mark`]s. It bounds how many runs a search unpacks.
const RUNS_PER_MARK: u32 = 256;

/// All of this is derived from the runs.
#[derive(Default)]
pub(super) struct Totals {
    /// The time of the oldest kept message, if there is any.
    pub(super) first_time: WallTime,
    /// The time of the newest one.
    pub(super) last_time: WallTime,
    /// The running byte total at the oldest kept message. Running totals restart at a restore, so only their differences are meaningful.
    bytes_before_first: u128,
    /// The running byte total at the end of the stream.
    bytes_before_end: u128,
    /// Ascending. They differ between nodes, and no answer depends on them.
    marks: VecDeque<Mark>,
    runs_since_mark: u32,
}

/// A starting point for searches by offset, time or bytes. No message before it is later than its time.
#[derive(Clone, Copy)]
struct Mark {
    offset: Offset,
    time: WallTime,
    bytes_before: u128,
}

impl Totals {
    /// The size of the kept messages.
    pub(super) fn bytes(&self) -> u128 {
        self.bytes_before_end - self.bytes_before_first
    }

    /// Adds an appended run.
    pub(super) fn note_run(&mut self, offset: Offset, time: WallTime, bytes: u64) {
        if self.runs_since_mark == RUNS_PER_MARK {
            self.runs_since_mark = 0;
            self.marks.push_back(Mark {
                offset,
                time,
                bytes_before: self.bytes_before_end,
            });
        }
        self.runs_since_mark += 1;
        self.last_time = time;
        self.bytes_before_end = self.bytes_before_end.saturating_add(bytes.into());
    }

    /// Keeps one mark for the runs of a page.
    pub(super) fn thin_marks(&mut self, page: Range<Offset>) {
        let [first, end] =
            [page.start, page.end].map(|at| self.marks.partition_point(|mark| mark.offset < at));
        self.marks.drain(end.min(first + 1)..end);
        if self.marks.capacity() > 4 * self.marks.len() {
            self.marks.shrink_to(2 * self.marks.len());
        }
    }

    /// The last mark for which `is_before` holds. If there is none, a mark for the stream's first offset, which is `first`.
    fn last_mark(&self, first: Offset, is_before: impl Fn(&Mark) -> bool) -> Mark {
        // Check the first mark before the binary search: most trims remove only a few messages, and end before it.
        let passed = match self.marks.front().is_some_and(&is_before) {
            true => self.marks.partition_point(is_before),
            false => 0,
        };
        let mark = passed.checked_sub(1).and_then(|k| self.marks.get(k));
        mark.copied().unwrap_or(Mark {
            offset: first,
            time: self.first_time,
            bytes_before: self.bytes_before_first,
        })
    }

    /// Subtracts ascending ranges with their sizes. A mark stays only if messages lie between it and the one before.
    fn subtract(&mut self, removed: &[(Range<Offset>, u128)]) {
        let from = removed.first().map_or(Offset(u64::MAX), |it| it.0.start);
        let unchanged = self.marks.partition_point(|mark| mark.offset <= from);
        let later: Vec<Mark> = self.marks.drain(unchanged..).collect();
        let (mut left, mut freed) = (removed.iter().peekable(), 0);
        for mark in later {
            while let Some((_, bytes)) = left.next_if(|(range, _)| range.end <= mark.offset) {
                freed += bytes;
            }
            // The bytes before a mark within a range are not known. Ranges are short, so there are few such marks.
            if left
                .peek()
                .is_some_and(|(range, _)| range.start < mark.offset)
            {
                continue;
            }
            let bytes_before = mark.bytes_before - freed;
            if self
                .marks
                .back()
                .is_some_and(|last| last.bytes_before == bytes_before)
            {
                self.marks.pop_back();
            }
            self.marks.push_back(Mark {
                bytes_before,
                ..mark
            });
        }
        self.bytes_before_end -= freed + left.map(|(_, bytes)| bytes).sum::<u128>();
    }
}

impl Messages {
    fn totals(&self) -> Option<&Totals> {
        Some(&self.stream.as_deref()?.totals)
    }

    /// The offset of the first kept message with a timestamp at or after `time`, or the stream's end if there is none.
    pub(crate) fn offset_at(&self, time: WallTime) -> Offset {
        let mut found = self.next_offset;
        if let Some(totals) = self.totals().filter(|it| time <= it.last_time) {
            let from = totals.last_mark(self.first_offset, |mark| mark.time < time);
            self.each_stored(from.offset, found, |first, part| {
                if part.run.published_at >= time {
                    found = first;
                }
                part.run.published_at < time
            });
        }
        found
    }

    /// The first offset from which the kept messages have at most `max` bytes, but at most that of the newest one.
    pub(crate) fn newest_bytes_from(&self, max: u64) -> Offset {
        let Some(totals) = self.totals().filter(|it| it.bytes() > max.into()) else {
            return self.first_offset;
        };
        let bytes = totals.bytes_before_end - u128::from(max);
        let from = totals.last_mark(self.first_offset, |mark| mark.bytes_before < bytes);
        let mut missing = bytes - from.bytes_before;
        let mut found = Offset(self.before_gap(self.next_offset).0.saturating_sub(1));
        self.each_stored(from.offset, found, |first, part| {
            let here = u128::from(part.bytes(first, part.count));
            if missing > here {
                missing -= here;
                return true;
            }
            // The shares of a run's bytes count from its start.
            let (start, run) = (part.start, part.run);
            missing += u128::from(part.bytes(start, saturating_u32(first.0 - start.0)));
            let messages = (missing * u128::from(run.count)).div_ceil(run.bytes.max(1).into());
            found = found.min(start.plus(u64::try_from(messages).unwrap_or(u64::MAX)));
            false
        });
        found
    }

    /// The size of the kept messages below an offset.
    pub(crate) fn bytes_below(&self, end: Offset) -> u128 {
        self.totals().map_or(0, |totals| {
            let from = totals.last_mark(self.first_offset, |mark| mark.offset <= end);
            let mut bytes = from.bytes_before - totals.bytes_before_first;
            self.each_stored(from.offset, end, |first, part| {
                bytes += u128::from(part.bytes(first, part.count));
                true
            });
            bytes
        })
    }

    /// Leaves out the messages below an offset, which are about to be cut. Returns the time of the last one.
    pub(super) fn cut_totals(&mut self, below: Offset) -> Option<WallTime> {
        let from = (self.totals()?).last_mark(self.first_offset, |mark| mark.offset < below);
        let (mut bytes_before, mut last_cut, mut first_time) = (from.bytes_before, None, from.time);
        let end = self.past_gap(below).plus(1).min(self.next_offset);
        self.each_stored(from.offset, end, |first, part| {
            if first < below {
                let cut = saturating_u32(below.0 - first.0).min(part.count);
                bytes_before += u128::from(part.bytes(first, cut));
                last_cut = Some(part.run.published_at);
            }
            first_time = part.run.published_at;
            true
        });
        let totals = &mut self.stream.as_deref_mut()?.totals;
        (totals.bytes_before_first, totals.first_time) = (bytes_before, first_time);
        let passed = totals.marks.iter().take_while(|mark| mark.offset <= below);
        totals.marks.drain(..passed.count());
        last_cut
    }

    /// Leaves out ascending ranges that have just become gaps, each with its size.
    pub(super) fn note_removed(&mut self, removed: &[(Range<Offset>, u128)]) {
        let last = Offset(self.before_gap(self.next_offset).0.saturating_sub(1));
        let [first_time, last_time] = [self.past_gap(self.first_offset), last]
            .map(|at| self.get(at).map(|it| it.published_at).unwrap_or_default());
        if let Some(stream) = self.stream.as_deref_mut() {
            (stream.totals.first_time, stream.totals.last_time) = (first_time, last_time);
            stream.totals.subtract(removed);
        }
    }

    /// Rebuilds the totals after a restore. Returns false if the timestamps are out of order.
    pub(super) fn derive_totals(&mut self) -> bool {
        let (mut totals, mut is_in_order) = (Totals::default(), true);
        let oldest = self.past_gap(self.first_offset);
        let mut note = |totals: &mut Totals, first, time, bytes| {
            if first == oldest {
                totals.first_time = time;
            }
            is_in_order &= totals.last_time <= time;
            totals.note_run(first, time, bytes);
        };
        let (mut at, mut pages) = (oldest, self.pages().from(PageKind::Runs, oldest.0));
        while at < self.next_offset {
            let page = pages.next();
            let end = page.map_or(self.next_offset, |(first, _)| Offset(first));
            self.each_stored(at, end, |first, part| {
                note(
                    &mut totals,
                    first,
                    part.run.published_at,
                    part.bytes(first, part.count),
                );
                true
            });
            let Some((_, row)) = page else { break };
            // Each page gets a mark, except at the first offset, which is one itself.
            if row.first_message > oldest {
                totals.runs_since_mark = RUNS_PER_MARK;
            }
            let bytes = row
                .bodies
                .iter()
                .fold(0, |sum, it| it.bytes.saturating_add(sum));
            note(&mut totals, row.first_message, row.first_time, bytes);
            (totals.last_time, totals.runs_since_mark, at) =
                (row.last_time, RUNS_PER_MARK, Offset(row.end));
        }
        drop(pages);
        if let Some(stream) = self.stream.as_deref_mut() {
            stream.totals = totals;
        }
        is_in_order
    }
}
