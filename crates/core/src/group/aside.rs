//! An index of the ready messages that wait behind an earlier message of their key. It is derived from the rows, and not stored.
//!
//! A consumer group cannot refuse messages, so a whole stream may end up here if it has few keys or all keys are blocked. Each range is
//! therefore packed into a few bytes, which is less than the stream needs to store the keys of those messages.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;
use core::ops::{Bound, Range};

use crate::collections::varint::{put_varint, varint};
use crate::data::id::{KeyHash, Offset};

/// Maximum ranges per chunk, which bounds how much a change must unpack. Small in this crate's tests, so that they use several chunks.
const CHUNK_RANGES: usize = if cfg!(test) { 3 } else { 48 };

/// The offset ranges of each key's waiting messages. Adjacent ranges are always merged, so results never depend on chunk boundaries.
#[derive(Default)]
pub(super) struct Aside {
    /// The chunks, by key and first offset.
    chunks: BTreeMap<(KeyHash, Offset), Chunk>,
}

struct Chunk {
    /// The length of the first range. Stored inline, so that the many keys with only one range need no allocation.
    count: u64,
    /// The remaining ranges, as varints: `gap << 1 | (length > 1)`, then `length` if above 1. `gap` is the distance from the previous range.
    rest: Box<[u8]>,
}

impl Aside {
    pub(super) const fn new() -> Self {
        Self {
            chunks: BTreeMap::new(),
        }
    }

    /// The key's first range at or after `at`, as (first offset, count).
    pub(super) fn at_or_after(&self, key: KeyHash, at: Offset) -> Option<(Offset, u64)> {
        if at > Offset(0)
            && let Some((start, chunk)) = self.chunk_upto(key, at)
            && let Some(range) = chunk.ranges(start).find(|range| range.end > at)
        {
            let first = range.start.max(at);
            return Some((first, range.end.0 - first.0));
        }
        let ((found, first), chunk) = self.chunks.range((key, at)..).next()?;
        (*found == key).then_some((*first, chunk.count))
    }

    pub(super) fn contains(&self, key: KeyHash, at: Offset) -> bool {
        let found = self.chunk_upto(key, at);
        found.is_some_and(|(start, chunk)| chunk.contains(start, at))
    }

    /// Adds offsets. None of them may be present already.
    pub(super) fn insert(&mut self, key: KeyHash, first: Offset, end: Offset) {
        // Most messages join at the end of their key and leave at its front, which needs no repacking.
        if let Some((&(found, start), chunk)) = self.chunks.range_mut(..=(key, end)).next_back()
            && found == key
            && chunk.push(start, first..end)
        {
            return;
        }
        let mut ranges = Vec::new();
        let before = self.chunk_upto(key, first).map(|(start, _)| start);
        for start in before.into_iter().chain([end]) {
            self.unpack(key, start, &mut ranges);
        }
        let place = ranges.partition_point(|range| range.start < first);
        ranges.insert(place, first..end);
        ranges.dedup_by(|next, range| {
            let touches = range.end == next.start;
            if touches {
                range.end = next.end;
            }
            touches
        });
        self.pack(key, &ranges);
    }

    /// Removes the offsets `first..end`, which must be all present or all absent. Returns false if they are absent.
    pub(super) fn remove(&mut self, key: KeyHash, first: Offset, end: Offset) -> bool {
        if let Entry::Occupied(front) = self.chunks.entry((key, first))
            && first.plus(front.get().count) == end
        {
            let mut rest = &*front.remove().rest;
            if let Some(next) = read_range(&mut rest, end) {
                let (count, rest) = (next.end.0 - next.start.0, rest.into());
                self.chunks.insert((key, next.start), Chunk { count, rest });
            }
            return true;
        }
        let found = self.chunk_upto(key, first);
        let Some((start, _)) = found.filter(|(start, chunk)| chunk.contains(*start, first)) else {
            return false;
        };
        let mut ranges = Vec::new();
        self.unpack(key, start, &mut ranges);
        let place = ranges.partition_point(|range| range.end <= first);
        if let Some(range) = ranges.get(place).cloned() {
            let left = [range.start..first, end..range.end].into_iter();
            ranges.splice(place..=place, left.filter(|range| !range.is_empty()));
        }
        self.pack(key, &ranges);
        true
    }

    /// The first key after `after` that has waiting messages.
    pub(super) fn next_key(&self, after: Option<KeyHash>) -> Option<KeyHash> {
        let last_of = |key| Bound::Excluded((key, Offset(u64::MAX)));
        let after = after.map_or(Bound::Unbounded, last_of);
        let ((key, _), _) = self.chunks.range((after, Bound::Unbounded)).next()?;
        Some(*key)
    }

    /// The last chunk of a key that begins at this offset or before.
    fn chunk_upto(&self, key: KeyHash, at: Offset) -> Option<(Offset, &Chunk)> {
        let ((found, start), chunk) = self.chunks.range(..=(key, at)).next_back()?;
        (*found == key).then_some((*start, chunk))
    }

    /// Removes the key's chunk that begins at `start`, if any, and appends its decoded ranges to `ranges`.
    fn unpack(&mut self, key: KeyHash, start: Offset, ranges: &mut Vec<Range<Offset>>) {
        if let Some(chunk) = self.chunks.remove(&(key, start)) {
            ranges.reserve(chunk.rest.len() + 2);
            ranges.extend(chunk.ranges(start));
        }
    }

    fn pack(&mut self, key: KeyHash, ranges: &[Range<Offset>]) {
        for ranges in ranges.chunks(CHUNK_RANGES) {
            if let Some((first, others)) = ranges.split_first() {
                let chunk = Chunk::of(first, others);
                self.chunks.insert((key, first.start), chunk);
            }
        }
    }
}

impl Chunk {
    fn of(first: &Range<Offset>, others: &[Range<Offset>]) -> Self {
        let (mut rest, mut end) = (Vec::with_capacity(3 * others.len()), first.end);
        for range in others {
            put_range(&mut rest, end, range);
            end = range.end;
        }
        Self {
            count: first.end.0 - first.start.0,
            rest: rest.as_slice().into(),
        }
    }

    /// Appends a range, if there is room and it lies beyond the last one without touching it.
    fn push(&mut self, start: Offset, range: Range<Offset>) -> bool {
        match self.ranges(start).zip(1..).last() {
            Some((last, ranges)) if ranges < CHUNK_RANGES && last.end < range.start => {
                let mut packed = Vec::new();
                put_range(&mut packed, last.end, &range);
                self.rest = [&*self.rest, &packed].concat().into();
                true
            }
            _ => false,
        }
    }

    fn ranges(&self, start: Offset) -> impl Iterator<Item = Range<Offset>> {
        let mut rest = &*self.rest;
        let mut next = Some(start..start.plus(self.count));
        core::iter::from_fn(move || {
            let range = next.take()?;
            next = read_range(&mut rest, range.end);
            Some(range)
        })
    }

    fn contains(&self, start: Offset, at: Offset) -> bool {
        let found = self.ranges(start).find(|range| range.end > at);
        found.is_some_and(|range| range.start <= at)
    }
}

/// Packs a range that comes after one which ended at `after`.
fn put_range(bytes: &mut Vec<u8>, after: Offset, range: &Range<Offset>) {
    let (gap, count) = (range.start.0 - after.0, range.end.0 - range.start.0);
    put_varint(bytes, gap << 1 | u64::from(count > 1));
    if count > 1 {
        put_varint(bytes, count);
    }
}

fn read_range(bytes: &mut &[u8], after: Offset) -> Option<Range<Offset>> {
    let word = varint(bytes)?;
    let first = after.plus(word >> 1);
    let count = match word & 1 {
        0 => 1,
        _ => varint(bytes)?,
    };
    Some(first..first.plus(count))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn it_answers_as_a_set_of_single_offsets_does() {
        const END: u64 = 120;
        // Spread the offsets far apart, so that some gaps need multi-byte varints.
        let offset = |n: u64| Offset(n + n / 40 * 1_000_000);
        let (mut aside, mut set) = (Aside::new(), BTreeSet::new());
        for step in 0..3_000_u64 {
            let draw = step.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 20;
            let (key, first) = (KeyHash::new(1 + draw % 2), offset(draw / 2 % END));
            let was_in = set.contains(&(key, first));
            let alike = (0..=draw / 1_000 % 3).map(|k| (key, first.plus(k)));
            let alike: Vec<_> = alike
                .take_while(|one| set.contains(one) == was_in)
                .collect();
            let end = first.plus(alike.len() as u64);
            assert_eq!(aside.remove(key, first, end), was_in);
            match was_in {
                true => set.retain(|one| !alike.contains(one)),
                false => {
                    aside.insert(key, first, end);
                    set.extend(alike);
                }
            }
            for at in (0..END).map(offset) {
                let next = set.range((key, at)..).next().filter(|(of, _)| *of == key);
                let neighbours = |first: Offset| {
                    let found = (0..).take_while(|k| set.contains(&(key, first.plus(*k))));
                    (first, found.count() as u64)
                };
                let wanted = next.map(|(_, first)| neighbours(*first));
                assert_eq!(aside.at_or_after(key, at), wanted, "step {step}");
                assert_eq!(aside.contains(key, at), set.contains(&(key, at)));
            }
        }
    }
}
