//! A map from offsets to values, which stores consecutive offsets with equal values as one span.

mod chunk;

use self::chunk::{Span, SpanChunks};
pub(crate) use self::chunk::{Value, chunk_of};
use crate::collections::on_demand::Empty;
use crate::data::id::Offset;
use crate::data::row::StoredSpan;

/// Disjoint ranges of offsets, coalesced where they have the same value.
pub(crate) struct Spans<V> {
    pub(crate) chunks: SpanChunks<V>,
    len: u64,
}

impl<V> Spans<V> {
    pub(crate) const fn new() -> Self {
        Self {
            chunks: SpanChunks::new(),
            len: 0,
        }
    }
}

impl<V> Default for Spans<V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<V: 'static> Empty for Spans<V> {
    const EMPTY: &'static Self = &Self::new();
}

impl<V: Value> Spans<V> {
    /// The total number of offsets in all spans.
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// The number of offsets below `end`. Stops iterating at `end`.
    pub(crate) fn len_below(&self, end: Offset) -> u64 {
        let below = self.iter().take_while(|(first, _)| *first < end);
        let counts = below.map(|(first, span)| span.count.min(end.0 - first.0));
        counts.sum()
    }

    /// The number of offsets within `first..end`.
    pub(crate) fn len_in(&self, first: Offset, end: Offset) -> u64 {
        let within = self.ranges_from(first).take_while(|it| it.start < end);
        within.map(|it| it.end.min(end).0 - it.start.0).sum()
    }

    /// The ranges from `at` on, in order.
    pub(crate) fn ranges_from(&self, at: Offset) -> impl Iterator<Item = core::ops::Range<Offset>> {
        let near = self.chunks.iter_near(self.start_of(at).unwrap_or(at));
        near.map(move |(first, span)| first.max(at)..first.plus(span.count))
            .filter(|range| !range.is_empty())
    }

    /// All spans, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Offset, Span<V>)> {
        self.chunks.iter()
    }

    pub(crate) fn first(&self) -> Option<(Offset, Span<V>)> {
        self.chunks.from(Offset(0))
    }

    /// The last span that begins before `end`, without its offsets from there on.
    pub(crate) fn before(&self, end: Offset) -> Option<core::ops::Range<Offset>> {
        let (first, span) = self.chunks.upto(Offset(end.0.checked_sub(1)?))?;
        Some(first..first.plus(span.count).min(end))
    }

    /// The first offset of the span that contains `at`.
    pub(crate) fn start_of(&self, at: Offset) -> Option<Offset> {
        let (first, span) = self.chunks.upto(at)?;
        (first.plus(span.count) > at).then_some(first)
    }

    /// The span that begins at `at`.
    pub(crate) fn begins(&self, at: Offset) -> Option<Span<V>> {
        self.chunks.get(at)
    }

    /// The part from `at` onwards of the span that contains `at`, or else the next span. Returned with its first offset.
    pub(crate) fn at_or_after(&self, at: Offset) -> Option<(Offset, Span<V>)> {
        if let Some((first, span)) = self.chunks.upto(at) {
            let count = first.plus(span.count).0.saturating_sub(at.0);
            if count > 0 {
                let value = span.value;
                return Some((at, Span { count, value }));
            }
        }
        self.chunks.from(at)
    }

    pub(crate) fn get(&self, at: Offset) -> Option<V> {
        let (first, span) = self.chunks.upto(at)?;
        (first.plus(span.count) > at).then_some(span.value)
    }

    /// Returns (the value at `at` if any, the offset at which that value or gap ends, capped at `end`).
    pub(crate) fn alike(&self, at: Offset, end: Offset) -> (Option<V>, Offset) {
        match self.at_or_after(at) {
            Some((first, span)) if first == at => (Some(span.value), at.plus(span.count).min(end)),
            Some((first, _)) => (None, first.min(end)),
            None => (None, end),
        }
    }

    /// The first offset of the span that ends just before `at`, if that span has `value`.
    pub(crate) fn ends_before(&self, at: Offset, value: V) -> Option<Offset> {
        let before = Offset(at.0.checked_sub(1)?);
        let (first, span) = self.chunks.upto(before)?;
        (first.plus(span.count) == at && span.value == value).then_some(first)
    }

    /// Whether a span of this value begins at `at`.
    pub(crate) fn begins_at(&self, at: Offset, value: V) -> bool {
        self.begins(at).is_some_and(|span| span.value == value)
    }

    /// Adds offsets. None of them may be present already.
    pub(crate) fn insert(&mut self, first: Offset, count: u64, value: V) {
        self.len = self.len.saturating_add(count);
        let (mut start, mut total) = (first, count);
        let end = first.plus(count);
        // No span begins among the new offsets, so one lookup finds the next neighbour or else the previous one.
        let mut near = self.chunks.upto(end);
        if let Some((_, after)) = near.filter(|(at, _)| *at == end) {
            if after.value == value {
                self.chunks.remove(end);
                total = total.saturating_add(after.count);
            }
            near = self.chunks.upto(first);
        }
        if let Some((before, span)) = near
            && (before.plus(span.count), span.value) == (first, value)
        {
            (start, total) = (before, span.count.saturating_add(total));
        }
        let count = total;
        self.chunks.insert(start, Span { count, value });
    }

    /// Removes the offsets in `first..end`, ignoring any that are absent.
    pub(crate) fn remove(&mut self, first: Offset, end: Offset) {
        let mut below = end;
        while below > first
            && let Some((at, Span { count, value })) = self.chunks.upto(Offset(below.0 - 1))
            && at.plus(count) > first
        {
            let stop = at.plus(count);
            self.len = self.len.saturating_sub(stop.min(end).0 - at.max(first).0);
            // Insert before removing, so that a chunk is not freed and made again.
            if stop > end {
                let count = stop.0 - end.0;
                self.chunks.insert(end, Span { count, value });
            }
            match first.0.saturating_sub(at.0) {
                0 => drop(self.chunks.remove(at)),
                count => self.chunks.insert(at, Span { count, value }),
            }
            below = at;
        }
    }

    /// Removes the first `count` offsets of the first span.
    pub(crate) fn remove_front(&mut self, count: u64) {
        let Some((first, span)) = self.first() else {
            return;
        };
        let gone = count.min(span.count);
        self.len = self.len.saturating_sub(gone);
        if gone < span.count {
            let rest = Span {
                count: span.count - gone,
                value: span.value,
            };
            self.chunks.insert(first.plus(gone), rest);
        }
        self.chunks.remove(first);
    }

    /// Loads a stored row. Returns false if it is invalid.
    pub(crate) fn load(&mut self, start: Offset, row: &[StoredSpan]) -> bool {
        let loaded = self.chunks.load(start, row);
        let len = loaded.and_then(|offsets| self.len.checked_add(offsets));
        self.len = len.unwrap_or(self.len);
        len.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec;
    use std::vec::Vec;

    fn told(spans: &Spans<u32>) -> Vec<(u64, u64, u32)> {
        let all = spans.iter();
        all.map(|(at, span)| (at.0, span.count, span.value))
            .collect()
    }

    #[test]
    fn equal_neighbours_are_one() {
        let mut spans = Spans::default();
        spans.insert(Offset(0), 3, 1);
        spans.insert(Offset(5), 2, 1);
        spans.insert(Offset(3), 2, 1);
        spans.insert(Offset(7), 1, 2);
        assert_eq!(told(&spans), vec![(0, 7, 1), (7, 1, 2)]);
        assert_eq!(spans.len(), 8);
        assert_eq!(
            (spans.get(Offset(6)), spans.get(Offset(8))),
            (Some(1), None)
        );
    }

    #[test]
    fn what_is_removed_may_be_in_the_middle_or_several() {
        let mut spans = Spans::default();
        spans.insert(Offset(0), 10, 1);
        spans.remove(Offset(3), Offset(5));
        assert_eq!(told(&spans), vec![(0, 3, 1), (5, 5, 1)]);
        spans.insert(Offset(3), 1, 2);
        spans.remove(Offset(2), Offset(6));
        assert_eq!(told(&spans), vec![(0, 2, 1), (6, 4, 1)]);
        let (at, span) = spans.at_or_after(Offset(3)).unwrap();
        assert_eq!((at, span.count), (Offset(6), 4));
        assert_eq!(spans.len(), 6);
        spans.remove(Offset(0), Offset(99));
        assert_eq!((told(&spans), spans.len()), (vec![], 0));
    }
}
