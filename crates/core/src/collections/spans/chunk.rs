//! Compact storage of spans (ranges of offsets). Spans that begin in the same block of [`limits::SPAN_CHUNK`] offsets
//! form one chunk, and each chunk is one row of the store. So even in a queue that is fragmented into single
//! messages, each message costs only a few bytes rather than a whole row.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use crate::collections::tracked::Tracked;
use crate::data::id::{KeyHash, LeaseTime, Offset, WallTime};
use crate::data::limits;
use crate::data::row::StoredSpan;

/// The value that a span's messages share, and its encoding in rows.
pub(crate) trait Value: Copy + PartialEq {
    fn word(self) -> u64;

    /// Decodes a word. Returns `None` if it is not a valid value.
    fn of(word: u64) -> Option<Self>;
}

impl Value for () {
    fn word(self) -> u64 {
        0
    }

    fn of(word: u64) -> Option<Self> {
        (word == 0).then_some(())
    }
}

impl Value for u32 {
    fn word(self) -> u64 {
        u64::from(self)
    }

    fn of(word: u64) -> Option<Self> {
        u32::try_from(word).ok()
    }
}

impl Value for u64 {
    fn word(self) -> u64 {
        self
    }

    fn of(word: u64) -> Option<Self> {
        Some(word)
    }
}

impl Value for KeyHash {
    fn word(self) -> u64 {
        self.get()
    }

    fn of(word: u64) -> Option<Self> {
        core::num::NonZeroU64::new(word).map(Self)
    }
}

impl Value for LeaseTime {
    fn word(self) -> u64 {
        self.0
    }

    fn of(word: u64) -> Option<Self> {
        Some(Self(word))
    }
}

impl Value for WallTime {
    fn word(self) -> u64 {
        self.0
    }

    fn of(word: u64) -> Option<Self> {
        Some(Self(word))
    }
}

/// Consecutive messages that share a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span<V> {
    /// The number of messages, at least 1.
    pub(crate) count: u64,
    /// The value that the messages share.
    pub(crate) value: V,
}

/// The in-memory form of a span within its chunk. It is more compact than [`StoredSpan`], since there may be millions of spans.
#[derive(Clone, Copy)]
struct PackedSpan<V> {
    count: u64,
    value: V,
    /// The span's first offset, relative to the start of the chunk.
    at: u8,
}

/// The spans of a chunk, ascending; never empty.
struct SpanChunk<V>(Vec<PackedSpan<V>>);

/// An ordered map of non-overlapping spans, packed into chunks.
pub(crate) struct SpanChunks<V>(Tracked<Offset, Box<SpanChunk<V>>>);

impl<V> SpanChunks<V> {
    pub(super) const fn new() -> Self {
        Self(Tracked::new())
    }
}

const LAST: u8 = u8::MAX;
const _: () = assert!(limits::SPAN_CHUNK == LAST as u64 + 1);

/// The first offset of the chunk that `at` is in.
pub(crate) fn chunk_of(at: Offset) -> Offset {
    place(at).0
}

/// Splits `at` into (the first offset of its chunk, its index within the chunk).
fn place(at: Offset) -> (Offset, u8) {
    (Offset(at.0 & !u64::from(LAST)), at.0 as u8)
}

impl<V: Value> SpanChunk<V> {
    fn find(&self, at: u8) -> Result<usize, usize> {
        // Spans begin at least one offset apart. So the distance to the last one leaves little to search in a chunk that is growing or dense.
        let Some(to_last) = self.0.last().and_then(|last| last.at.checked_sub(at)) else {
            return Err(self.0.len());
        };
        let skipped = self.0.len().saturating_sub(usize::from(to_last) + 1);
        let rest = self.0.split_at(skipped).1;
        if rest.first().is_some_and(|packed| packed.at == at) {
            return Ok(skipped);
        }
        let found = rest.binary_search_by_key(&at, |packed| packed.at);
        found.map(|k| skipped + k).map_err(|k| skipped + k)
    }

    /// The last span that begins at `at` or before.
    fn upto(&self, at: u8) -> Option<&PackedSpan<V>> {
        let behind = self.find(at).map_or_else(|k| k, |k| k + 1);
        self.0.get(behind.checked_sub(1)?)
    }

    /// The first span that begins at or after `at`.
    fn from(&self, at: u8) -> Option<&PackedSpan<V>> {
        self.0.get(self.find(at).unwrap_or_else(|k| k))
    }
}

fn unpack<V: Value>(start: Offset, packed: &PackedSpan<V>) -> (Offset, Span<V>) {
    let span = Span {
        count: packed.count,
        value: packed.value,
    };
    (start.plus(u64::from(packed.at)), span)
}

impl<V: Value> SpanChunks<V> {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Offset, Span<V>)> {
        let chunks = self.0.iter();
        chunks.flat_map(|(start, chunk)| chunk.0.iter().map(|packed| unpack(*start, packed)))
    }

    /// The spans that begin in the chunk of `at`, or later.
    pub(super) fn iter_near(&self, at: Offset) -> impl Iterator<Item = (Offset, Span<V>)> {
        let chunks = self.0.range(chunk_of(at)..);
        chunks.flat_map(|(start, chunk)| chunk.0.iter().map(|packed| unpack(*start, packed)))
    }

    /// The spans that begin in the chunk whose first offset is `start`.
    pub(crate) fn in_chunk(&self, start: Offset) -> impl Iterator<Item = (Offset, Span<V>)> {
        let chunk = self.0.get(&start).into_iter();
        chunk.flat_map(move |chunk| chunk.0.iter().map(move |packed| unpack(start, packed)))
    }

    /// The span that begins at `at`.
    pub(crate) fn get(&self, at: Offset) -> Option<Span<V>> {
        let (start, at) = place(at);
        let chunk = self.0.get(&start)?;
        let packed = chunk.0.get(chunk.find(at).ok()?)?;
        Some(unpack(start, packed).1)
    }

    /// The last span that begins at `at` or before.
    pub(crate) fn upto(&self, at: Offset) -> Option<(Offset, Span<V>)> {
        let (here, place) = place(at);
        let (start, chunk) = self.0.last_in(..=here)?;
        let place = if *start == here { place } else { LAST };
        if let Some(packed) = chunk.upto(place) {
            return Some(unpack(*start, packed));
        }
        let (start, chunk) = self.0.last_in(..here)?;
        Some(unpack(*start, chunk.0.last()?))
    }

    /// The first span that begins at or after `at`.
    pub(crate) fn from(&self, at: Offset) -> Option<(Offset, Span<V>)> {
        let (here, place) = place(at);
        let (start, chunk) = self.0.first_in(here..)?;
        let place = if *start == here { place } else { 0 };
        if let Some(packed) = chunk.from(place) {
            return Some(unpack(*start, packed));
        }
        let behind = Offset(here.0.checked_add(limits::SPAN_CHUNK)?);
        let (start, chunk) = self.0.first_in(behind..)?;
        Some(unpack(*start, chunk.0.first()?))
    }

    /// Inserts a span, replacing any that begins at `at`.
    pub(crate) fn insert(&mut self, at: Offset, span: Span<V>) {
        let (start, at) = place(at);
        let packed = PackedSpan {
            count: span.count,
            value: span.value,
            at,
        };
        let Some(chunk) = self.0.get_mut(&start) else {
            // Allocate room for just this span: most queues have few spans, so the chunk is unlikely to grow.
            self.0.insert(start, Box::new(SpanChunk(vec![packed])));
            return;
        };
        match chunk.find(at) {
            Ok(k) => {
                if let Some(there) = chunk.0.get_mut(k) {
                    *there = packed;
                }
            }
            Err(k) => chunk.0.insert(k, packed),
        }
    }

    /// Takes out the span that begins at `at`.
    pub(crate) fn remove(&mut self, at: Offset) -> Option<Span<V>> {
        let (start, at) = place(at);
        let chunk = self.0.get_unmarked(&start)?;
        let packed = chunk.0.remove(chunk.find(at).ok()?);
        match chunk.0.is_empty() {
            true => drop(self.0.remove(&start)),
            false => self.0.mark(&start),
        }
        Some(unpack(start, &packed).1)
    }

    /// The chunks as rows.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (Offset, Vec<StoredSpan>)> {
        let chunks = self.0.iter();
        chunks.map(|(start, chunk)| (*start, chunk.row()))
    }

    /// The keys of the rows that existed at the last `drain_dirty`.
    pub(crate) fn stored_keys(&self) -> Vec<Offset> {
        self.0.stored_keys()
    }

    /// Calls `each` with the key and current value (`None` if deleted) of each row that changed since the last call, up to `rows_left` rows.
    pub(crate) fn drain_dirty(
        &mut self,
        rows_left: &mut usize,
        mut each: impl FnMut(Offset, Option<Vec<StoredSpan>>),
    ) {
        self.0.drain_dirty(rows_left, |start, chunk| {
            each(*start, chunk.map(|chunk| chunk.row()))
        });
    }

    /// Loads a stored row. Returns how many offsets it covers, or `None` if it is invalid.
    pub(crate) fn load(&mut self, start: Offset, row: &[StoredSpan]) -> Option<u64> {
        let mut chunk = Vec::with_capacity(row.len());
        let (mut end, mut offsets) = (start.0, 0_u64);
        for span in row {
            let first = start.0.checked_add(u64::from(span.at))?;
            if first < end || span.count == 0 {
                return None;
            }
            end = first.checked_add(span.count)?;
            offsets = offsets.checked_add(span.count)?;
            chunk.push(PackedSpan {
                count: span.count,
                value: V::of(span.value)?,
                at: span.at,
            });
        }
        let is_chunk = place(start).1 == 0 && !chunk.is_empty();
        (is_chunk && self.0.load(start, Box::new(SpanChunk(chunk)))).then_some(offsets)
    }
}

impl<V: Value> SpanChunk<V> {
    fn row(&self) -> Vec<StoredSpan> {
        let spans = self.0.iter().map(|packed| StoredSpan {
            at: packed.at,
            count: packed.count,
            value: packed.value.word(),
        });
        spans.collect()
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use super::*;

    fn span(count: u64, value: u32) -> Span<u32> {
        Span { count, value }
    }

    /// Checks that `SpanChunks` behaves like a `BTreeMap` under random inserts and removals.
    #[test]
    fn it_is_an_ordered_map() {
        let (mut chunks, mut plain) = (SpanChunks::new(), BTreeMap::new());
        let mut dice = 7_u64;
        let mut roll = |below: u64| {
            dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (dice >> 33) % below
        };
        for step in 0..20_000_u32 {
            // Pick offsets from two dense ranges that are several chunks apart.
            let at = roll(700) + 3_000 * roll(2);
            let at = Offset(at);
            if roll(2) == 0 {
                chunks.insert(at, span(1, step));
                plain.insert(at, span(1, step));
            } else {
                assert_eq!(chunks.remove(at), plain.remove(&at));
            }
            let at = Offset(roll(4_200));
            let of = |found: Option<(&Offset, &Span<u32>)>| found.map(|(at, span)| (*at, *span));
            assert_eq!(chunks.get(at), plain.get(&at).copied());
            assert_eq!(chunks.upto(at), of(plain.range(..=at).next_back()));
            assert_eq!(chunks.from(at), of(plain.range(at..).next()));
        }
        let plain: Vec<_> = plain.into_iter().collect();
        assert!(chunks.iter().eq(plain));
    }

    #[test]
    fn a_row_holds_the_spans_of_a_chunk_and_changes_with_any_of_them() {
        let mut chunks = SpanChunks::new();
        for at in [0, 2, 255, 256] {
            chunks.insert(Offset(at), span(1, 9));
        }
        let mut rows = vec![];
        chunks.drain_dirty(&mut 100, |start, row| {
            rows.push((start.0, row.map(|row| row.len())))
        });
        assert_eq!(rows, vec![(0, Some(3)), (256, Some(1))]);
        chunks.remove(Offset(2));
        chunks.remove(Offset(256));
        rows.clear();
        chunks.drain_dirty(&mut 100, |start, row| {
            rows.push((start.0, row.map(|row| row.len())))
        });
        assert_eq!(rows, vec![(0, Some(2)), (256, None)]);
        assert_eq!(chunks.stored_keys(), vec![Offset(0)]);
        let mut again = SpanChunks::<u32>::new();
        for (start, row) in chunks.rows() {
            assert_eq!(again.load(start, &row), Some(2));
        }
        assert!(again.iter().eq(chunks.iter()));
    }

    #[test]
    fn a_row_that_cannot_be_is_refused() {
        let stored = |at, count, value| StoredSpan { at, count, value };
        let load =
            |start: u64, row: &[StoredSpan]| SpanChunks::<u32>::new().load(Offset(start), row);
        assert_eq!(load(256, &[stored(0, 2, 1), stored(2, 1, 1)]), Some(3));
        assert_eq!(load(255, &[stored(0, 2, 1)]), None);
        assert_eq!(load(256, &[]), None);
        assert_eq!(load(256, &[stored(0, 0, 1)]), None);
        assert_eq!(load(256, &[stored(0, 2, 1), stored(1, 1, 1)]), None);
        assert_eq!(load(256, &[stored(0, 1, 1 << 32)]), None);
        assert_eq!(load(u64::MAX - 255, &[stored(255, 1, 1)]), None);
        let mut twice = SpanChunks::<()>::new();
        assert_eq!(twice.load(Offset(0), &[stored(0, 1, 0)]), Some(1));
        assert_eq!(twice.load(Offset(0), &[stored(0, 1, 0)]), None);
    }
}
