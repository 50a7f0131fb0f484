//! Wall-clock deadlines of messages: when they become ready, or when they expire.
//!
//! There may be millions of distinct deadlines, so they are not sorted individually. Each chunk of consecutive messages has a lower
//! bound for its deadlines, and is scanned for due messages once that time is reached.
//! [`QueueTimes`] orders all queues by their earliest such time.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::collections::spans::{Spans, chunk_of};
use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::row::StoredSpan;

/// When each queue must next be checked for due messages, earliest first. Entries are removed with their deadlines, so none is stale.
pub(crate) type QueueTimes = BTreeSet<(WallTime, QueueId)>;

/// The deadlines of one queue's messages. Boxed, since most queues have none.
#[derive(Default)]
pub(crate) struct Deadlines(Option<Box<Inner>>);

#[derive(Default)]
struct Inner {
    spans: Spans<WallTime>,
    /// When each chunk must next be scanned for due messages, keyed by the chunk's first offset.
    chunks: BTreeMap<Offset, WallTime>,
    /// `chunks`, ordered by time.
    by_time: BTreeSet<(WallTime, Offset)>,
}

impl Deadlines {
    /// How many messages have a deadline.
    pub(crate) fn len(&self) -> u64 {
        self.0.as_ref().map_or(0, |inner| inner.spans.len())
    }

    /// The deadline of the message at offset `at`.
    pub(crate) fn get(&self, at: Offset) -> Option<WallTime> {
        self.0.as_ref()?.spans.get(at)
    }

    /// The first range of messages with equal deadlines at or after `at`, as (first offset, count, deadline).
    pub(crate) fn at_or_after(&self, at: Offset) -> Option<(Offset, u64, WallTime)> {
        let (first, span) = self.0.as_ref()?.spans.at_or_after(at)?;
        Some((first, span.count, span.value))
    }

    /// All ranges of consecutive messages with equal deadlines, as (first offset, count).
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Offset, u64)> {
        let inner = self.0.iter();
        let spans = inner.flat_map(|inner| inner.spans.iter());
        spans.map(|(first, span)| (first, span.count))
    }

    /// Sets the deadline of `count` consecutive messages, which must not have one yet.
    pub(crate) fn insert(
        &mut self,
        first: Offset,
        count: u64,
        at: WallTime,
        queue: QueueId,
        times: &mut QueueTimes,
    ) {
        self.change(queue, times, |inner| {
            inner.spans.insert(first, count, at);
            inner.watch(first, at);
        });
    }

    /// Removes the deadlines of the messages in `first..end`.
    pub(crate) fn remove(
        &mut self,
        first: Offset,
        end: Offset,
        queue: QueueId,
        times: &mut QueueTimes,
    ) {
        if self.len() > 0 {
            self.change(queue, times, |inner| inner.remove(first, end));
        }
    }

    /// Makes searches consider the messages of `first..end` again, including overdue ones.
    pub(crate) fn look_again(
        &mut self,
        first: Offset,
        end: Offset,
        now: WallTime,
        queue: QueueId,
        times: &mut QueueTimes,
    ) {
        if self.len() == 0 {
            return;
        }
        self.change(queue, times, |inner| {
            let mut at = first;
            while let Some((found, span)) = inner.spans.at_or_after(at).filter(|(at, _)| *at < end)
            {
                if span.value <= now {
                    inner.watch(found, span.value);
                }
                at = found.plus(span.count);
            }
        });
    }

    /// The first eligible message that is due, by time and offset. `find` returns the first eligible message at or after an offset.
    pub(crate) fn first_due(
        &mut self,
        now: WallTime,
        find: impl Fn(Offset) -> Option<Offset>,
        queue: QueueId,
        times: &mut QueueTimes,
    ) -> Option<(WallTime, Offset)> {
        if self.len() == 0 {
            return None;
        }
        self.change(queue, times, |inner| inner.first_due(now, &find))
    }

    /// Changes the deadlines, and keeps `times` in sync.
    fn change<T: Default>(
        &mut self,
        queue: QueueId,
        times: &mut QueueTimes,
        change: impl FnOnce(&mut Inner) -> T,
    ) -> T {
        let inner = self.0.get_or_insert_default();
        let before = inner.earliest();
        let changed = change(inner);
        let after = inner.earliest();
        if before != after {
            if let Some(before) = before {
                times.remove(&(before, queue));
            }
            if let Some(after) = after {
                times.insert((after, queue));
            }
        }
        changed
    }

    /// Takes the queue out of `times`, for its deletion.
    pub(crate) fn cancel(&self, queue: QueueId, times: &mut QueueTimes) {
        if let Some(at) = self.0.as_ref().and_then(|inner| inner.earliest()) {
            times.remove(&(at, queue));
        }
    }

    /// The deadlines as rows, keyed by the first offset of each chunk.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (Offset, Vec<StoredSpan>)> {
        let inner = self.0.iter();
        inner.flat_map(|inner| inner.spans.chunks.rows())
    }

    /// The keys of the rows that existed at the last `drain_dirty`.
    pub(crate) fn stored_keys(&self) -> Vec<Offset> {
        let inner = self.0.as_ref();
        inner.map_or_else(Vec::new, |inner| inner.spans.chunks.stored_keys())
    }

    /// Calls `each` with the key and current value (`None` if deleted) of each row that changed since the last call, up to `rows_left` rows.
    pub(crate) fn drain_dirty(
        &mut self,
        rows_left: &mut usize,
        each: impl FnMut(Offset, Option<Vec<StoredSpan>>),
    ) {
        let Some(inner) = &mut self.0 else {
            return;
        };
        inner.spans.chunks.drain_dirty(rows_left, each);
        if inner.spans.len() == 0 && *rows_left > 0 {
            self.0 = None;
        }
    }

    /// Loads a stored row. Returns false if it is invalid.
    pub(crate) fn load(
        &mut self,
        start: Offset,
        row: &[StoredSpan],
        queue: QueueId,
        times: &mut QueueTimes,
    ) -> bool {
        self.change(queue, times, |inner| {
            let is_loaded = inner.spans.load(start, row);
            let earliest = row.iter().map(|span| span.value).min();
            if let Some(at) = earliest.filter(|_| is_loaded) {
                inner.watch_chunk(start, WallTime(at));
            }
            is_loaded
        })
    }
}

impl Inner {
    fn earliest(&self) -> Option<WallTime> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Schedules a check of the span that contains `held`, no later than `at`.
    fn watch(&mut self, held: Offset, at: WallTime) {
        if let Some(start) = self.spans.start_of(held) {
            self.watch_chunk(chunk_of(start), at);
        }
    }

    fn watch_chunk(&mut self, chunk: Offset, at: WallTime) {
        let known = self.chunks.get(&chunk).copied();
        if known.is_none_or(|known| at < known) {
            self.set_time(chunk, Some(at));
        }
    }

    fn set_time(&mut self, chunk: Offset, at: Option<WallTime>) {
        let before = match at {
            Some(at) => {
                self.by_time.insert((at, chunk));
                self.chunks.insert(chunk, at)
            }
            None => self.chunks.remove(&chunk),
        };
        if let Some(before) = before.filter(|before| Some(*before) != at) {
            self.by_time.remove(&(before, chunk));
        }
    }

    fn remove(&mut self, first: Offset, end: Offset) {
        self.spans.remove(first, end);
        if self.spans.len() == 0 {
            self.chunks.clear();
            self.by_time.clear();
            return;
        }
        // The removal may have split a span. Its remainder now starts at `end`, possibly in another chunk, which must then be scheduled.
        if let Some(rest) = self.spans.begins(end) {
            self.watch_chunk(chunk_of(end), rest.value);
        }
        let mut at = chunk_of(first);
        while let Some((chunk, _)) = self.chunks.range(at..end).next() {
            let chunk = *chunk;
            if self.spans.chunks.in_chunk(chunk).next().is_none() {
                self.set_time(chunk, None);
            }
            at = chunk.plus(1);
        }
    }

    fn first_due(
        &mut self,
        now: WallTime,
        find: &impl Fn(Offset) -> Option<Offset>,
    ) -> Option<(WallTime, Offset)> {
        while let Some((at, chunk)) = self.by_time.first().copied()
            && at <= now
        {
            let mut due: Option<WallTime> = None;
            let mut later: Option<WallTime> = None;
            let mut counts_from = Offset(0);
            for (first, span) in self.spans.chunks.in_chunk(chunk) {
                let (time, end) = (span.value, first.plus(span.count));
                if time > now {
                    later = Some(later.map_or(time, |later| later.min(time)));
                    continue;
                }
                // Avoid the expensive `find` where possible. Messages due before the chunk's time `at` were found ineligible by an earlier scan.
                if time < at || end <= counts_from || due.is_some_and(|due| due <= time) {
                    continue;
                }
                counts_from = find(first).unwrap_or(Offset(u64::MAX));
                if counts_from < end {
                    if time == at {
                        return Some((at, counts_from));
                    }
                    due = Some(time);
                }
            }
            // No eligible message is due at `at`, so reschedule the chunk. Due but ineligible messages are rechecked only after `look_again`.
            self.set_time(chunk, due.or(later));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec;

    const Q: QueueId = QueueId(1);

    fn take(deadlines: &mut Deadlines, times: &mut QueueTimes, now: u64) -> Vec<(u64, u64)> {
        let mut taken = vec![];
        while let Some((at, offset)) = deadlines.first_due(WallTime(now), Some, Q, times) {
            deadlines.remove(offset, offset.plus(1), Q, times);
            taken.push((at.0, offset.0));
        }
        taken
    }

    #[test]
    fn they_are_due_by_time_and_then_by_offset_across_chunks() {
        let (mut deadlines, mut times) = (Deadlines::default(), QueueTimes::new());
        for (offset, at) in [(0, 50), (1, 20), (300, 20), (600, 10), (601, 60)] {
            deadlines.insert(Offset(offset), 1, WallTime(at), Q, &mut times);
        }
        assert_eq!(times.first(), Some(&(WallTime(10), Q)));
        assert_eq!(take(&mut deadlines, &mut times, 9), vec![]);
        let first = vec![(10, 600), (20, 1), (20, 300)];
        assert_eq!(take(&mut deadlines, &mut times, 49), first);
        assert_eq!(
            take(&mut deadlines, &mut times, 60),
            vec![(50, 0), (60, 601)]
        );
        assert!(times.is_empty());
    }

    #[test]
    fn a_queue_without_any_takes_no_memory_for_them() {
        let (mut deadlines, mut times) = (Deadlines::default(), QueueTimes::new());
        assert_eq!(take(&mut deadlines, &mut times, 9), vec![]);
        assert!(deadlines.0.is_none());
    }

    #[test]
    fn what_is_not_found_is_looked_at_again_when_somebody_says_so() {
        let (mut deadlines, mut times) = (Deadlines::default(), QueueTimes::new());
        // This span of equal deadlines crosses the chunk boundary at offset 256.
        deadlines.insert(Offset(250), 10, WallTime(5), Q, &mut times);
        let nobody = |_: Offset| None;
        let now = WallTime(9);
        assert_eq!(deadlines.first_due(now, nobody, Q, &mut times), None);
        assert!(times.is_empty());
        deadlines.look_again(Offset(257), Offset(258), now, Q, &mut times);
        assert_eq!(times.len(), 1);
        deadlines.remove(Offset(250), Offset(258), Q, &mut times);
        assert_eq!(
            take(&mut deadlines, &mut times, 9),
            vec![(5, 258), (5, 259)]
        );
        assert!(times.is_empty());
    }
}
