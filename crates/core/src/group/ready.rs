//! The ready messages and their delivery order: highest priority first, then lowest offset.
//!
//! Most messages are granted in batches, as many as a consumer takes. A message that may have crashed its consumers is granted *alone*, to a
//! consumer that holds nothing else. A message that waits *aside*, behind an earlier one of its key, is not granted yet. Only this file knows
//! how ready messages are ordered and represented.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::iter::successors;
use core::ops::Range;

use crate::collections::on_demand::OnDemand;
use crate::collections::spans::Spans;
use crate::data::id::{Offset, QueueId};
use crate::data::limits::{PRIORITY_DEFAULT, PRIORITY_PUT_BACK};
use crate::data::row::{Row, RowKey, StoredSpan};

/// The ready messages of a group, by priority. Methods return ranges of messages as (first offset, count).
#[derive(Default)]
pub(crate) struct Ready {
    /// The messages of the default priority.
    usual: Level,
    /// The messages of non-default priorities, by priority; `None` if there are no such levels. An empty level stays until its rows are drained.
    #[expect(
        clippy::box_collection,
        reason = "there may be a million queues, and most have none"
    )]
    others: Option<Box<BTreeMap<u8, Level>>>,
}

/// Messages of one priority.
#[derive(Default)]
struct Level {
    together: Spans<()>,
    alone: OnDemand<Spans<()>>,
    aside: OnDemand<Spans<()>>,
}

/// The range of consecutive messages that is next to be delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Next {
    pub(crate) priority: u8,
    pub(crate) first: Offset,
    pub(crate) count: u64,
}

impl Ready {
    /// The number of ready messages.
    pub(crate) fn len(&self) -> u64 {
        let levels = self.levels().map(|(_, level)| level.len());
        levels.fold(0, u64::saturating_add)
    }

    /// How many ready messages are below an offset.
    pub(crate) fn len_below(&self, end: Offset) -> u64 {
        let kinds = self.levels().flat_map(|(_, level)| level.kinds());
        kinds.map(|spans| spans.len_below(end)).sum()
    }

    /// How many ready messages wait behind an earlier message of their key.
    pub(crate) fn aside_len(&self) -> u64 {
        self.levels().map(|(_, level)| level.aside.len()).sum()
    }

    /// The ready messages that wait behind an earlier message of their key, as unordered (first offset, count) ranges.
    pub(crate) fn aside(&self) -> impl Iterator<Item = (Offset, u64)> {
        let aside = self.levels().flat_map(|(_, level)| level.aside.iter());
        aside.map(|(first, span)| (first, span.count))
    }

    /// The ready messages that are not blocked by their key, as unordered (first offset, count) ranges.
    pub(crate) fn grantable(&self) -> impl Iterator<Item = (Offset, u64)> {
        let levels = self.levels();
        let all = levels.flat_map(|(_, level)| level.together.iter().chain(level.alone.iter()));
        all.map(|(first, span)| (first, span.count))
    }

    /// The first of those ranges at or after `at`.
    pub(crate) fn grantable_from(&self, at: Offset) -> Option<(Offset, u64)> {
        let levels = self.levels();
        let kinds = levels.flat_map(|(_, level)| [level.of(false), level.of(true)]);
        let found = kinds.filter_map(|spans| spans.at_or_after(at));
        found.map(|(first, span)| (first, span.count)).min()
    }

    /// The highest priority among the messages that must be delivered alone (if `alone`), or else among the ordinary deliverable ones.
    pub(crate) fn highest(&self, alone: bool) -> Option<u8> {
        let usual = self.usual.has(alone).then_some(PRIORITY_DEFAULT);
        let Some(others) = &self.others else {
            return usual;
        };
        let mut others = others.iter().rev();
        let other = others.find(|(_, level)| level.has(alone));
        usual.max(other.map(|(priority, _)| *priority))
    }

    /// The offset of the first ready message of the lowest priority, whether or not it can be delivered now.
    pub(crate) fn lowest(&self) -> Option<Offset> {
        let levels = self.levels().filter(|(_, level)| level.len() > 0);
        let (_, lowest) = levels.min_by_key(|(priority, _)| *priority)?;
        let (first, _) = lowest.at_or_after(Offset(0))?;
        Some(first)
    }

    /// Like `lowest`, for the highest priority.
    pub(crate) fn head(&self) -> Option<Offset> {
        let levels = self.levels().filter(|(_, level)| level.len() > 0);
        let (_, highest) = levels.max_by_key(|(priority, _)| *priority)?;
        Some(highest.at_or_after(Offset(0))?.0)
    }

    /// Marks `count` messages, starting at `first`, as ready. They must not be ready already.
    pub(crate) fn put(&mut self, first: Offset, count: u64, priority: u8, alone: bool) {
        let level = self.level_mut(priority);
        level.of_mut(alone).insert(first, count, ());
    }

    /// Like `put`, for messages that wait behind an earlier message of their key.
    pub(crate) fn put_aside(&mut self, first: Offset, count: u64, priority: u8) {
        self.level_mut(priority).aside.insert(first, count, ());
    }

    /// The next range to deliver, from the messages that must be delivered alone (if `alone`), or else from the ordinary ones.
    pub(crate) fn next(&self, alone: bool) -> Option<Next> {
        let priority = self.highest(alone)?;
        let (first, span) = self.level(priority)?.of(alone).first()?;
        Some(Next {
            priority,
            first,
            count: span.count,
        })
    }

    /// Removes the first `count` messages of the range that `next(alone)` returns.
    pub(crate) fn take_next(&mut self, count: u64, alone: bool) {
        if let Some(priority) = self.highest(alone) {
            let level = self.level_mut(priority);
            level.of_mut(alone).remove_front(count);
        }
    }

    /// Removes the ready messages among `first..end`.
    pub(crate) fn remove(&mut self, first: Offset, end: Offset) {
        self.usual.remove(first, end);
        for level in self
            .others
            .iter_mut()
            .flat_map(|others| others.values_mut())
        {
            level.remove(first, end);
        }
    }

    /// The first range of ready messages at or after `at`, of any priority, as (first offset, count).
    pub(crate) fn at_or_after(&self, at: Offset) -> Option<(Offset, u64)> {
        let found = self.levels().filter_map(|(_, level)| level.at_or_after(at));
        found.min_by_key(|(first, _)| *first)
    }

    /// How many elements of a list were put back.
    pub(crate) fn put_back_len(&self) -> u64 {
        self.level(PRIORITY_PUT_BACK).map_or(0, Level::len)
    }

    /// Whether no priority and no key makes a pop pass over an element.
    pub(crate) fn is_in_list_order(&self) -> bool {
        self.aside_len() == 0 && self.usual.len() + self.put_back_len() == self.len()
    }

    /// The first range at or after `at`, among the messages that were put back or among the others.
    pub(crate) fn first_of_side(&self, is_put_back: bool, at: Offset) -> Option<Range<Offset>> {
        let found = self.side(is_put_back).filter_map(|it| it.at_or_after(at));
        let (first, count) = found.min_by_key(|(first, _)| *first)?;
        Some(first..first.plus(count))
    }

    /// Like `first_of_side`, for the last range before `end`.
    pub(crate) fn last_of_side(&self, is_put_back: bool, end: Offset) -> Option<Range<Offset>> {
        let kinds = self.side(is_put_back).flat_map(Level::kinds);
        let found = kinds.filter_map(|spans| spans.before(end));
        found.max_by_key(|range| range.start)
    }

    /// Gives the ready messages among `first..end`, which are the newest, the priority of those that were put back.
    pub(crate) fn put_back(&mut self, first: Offset, end: Offset) {
        let ranges = |spans: &Spans<()>| {
            let next = |at| spans.at_or_after(at).map(|(from, span)| (from, span.count));
            Vec::from_iter(successors(next(first), |(from, count)| {
                next(from.plus(*count))
            }))
        };
        let found = Vec::from_iter(self.side(false).map(|level| level.kinds().map(ranges)));
        self.remove(first, end);
        for [together, alone, aside] in found {
            for (ranges, alone) in [(together, false), (alone, true)] {
                for (from, count) in ranges {
                    self.put(from, count, PRIORITY_PUT_BACK, alone);
                }
            }
            for (from, count) in aside {
                self.put_aside(from, count, PRIORITY_PUT_BACK);
            }
        }
    }

    /// The first range of ready messages with this priority at or after `at`, as (first offset, count).
    pub(crate) fn of_priority(&self, priority: u8, at: Offset) -> Option<(Offset, u64)> {
        self.level(priority)?.at_or_after(at)
    }

    /// All ranges of ready messages, as (priority, first offset, count), in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u8, Offset, u64)> {
        self.levels().flat_map(|(priority, level)| {
            let all = level.kinds().into_iter().flat_map(Spans::iter);
            all.map(move |(first, span)| (priority, first, span.count))
        })
    }

    fn levels(&self) -> impl Iterator<Item = (u8, &Level)> {
        let others = self.others.iter().flat_map(|others| others.iter());
        let others = others.map(|(priority, level)| (*priority, level));
        core::iter::once((PRIORITY_DEFAULT, &self.usual)).chain(others)
    }

    fn side(&self, is_put_back: bool) -> impl Iterator<Item = &Level> {
        let levels = self.levels();
        let levels = levels.filter(move |(it, _)| (*it == PRIORITY_PUT_BACK) == is_put_back);
        levels.map(|(_, level)| level)
    }

    fn level(&self, priority: u8) -> Option<&Level> {
        match priority {
            PRIORITY_DEFAULT => Some(&self.usual),
            _ => self.others.as_ref()?.get(&priority),
        }
    }

    fn level_mut(&mut self, priority: u8) -> &mut Level {
        match priority {
            PRIORITY_DEFAULT => &mut self.usual,
            _ => {
                let others = self.others.get_or_insert_default();
                others.entry(priority).or_default()
            }
        }
    }

    pub(crate) fn rows(&self, queue: QueueId, rows: &mut Vec<(RowKey, Row)>) {
        for (priority, level) in self.levels() {
            for alone in [false, true] {
                let spans = level.of(alone).chunks.rows();
                let key = |at| key(queue, priority, alone, at);
                rows.extend(spans.map(|(at, row)| (key(at), Row::Spans(row))));
            }
            for (at, row) in level.aside.chunks.rows() {
                rows.push((aside_key(queue, priority, at), Row::Spans(row)));
            }
        }
    }

    /// Appends the keys of the rows that were stored as of the last `drain_changes`.
    pub(crate) fn stored_keys(&self, queue: QueueId, keys: &mut Vec<RowKey>) {
        for (priority, level) in self.levels() {
            for alone in [false, true] {
                let stored = level.of(alone).chunks.stored_keys().into_iter();
                keys.extend(stored.map(|at| key(queue, priority, alone, at)));
            }
            let stored = level.aside.chunks.stored_keys().into_iter();
            keys.extend(stored.map(|at| aside_key(queue, priority, at)));
        }
    }

    /// Reports every row that changed since the last call, with its current value.
    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        queue: QueueId,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.usual
            .drain_changes(rows_left, queue, PRIORITY_DEFAULT, tell);
        let Some(others) = &mut self.others else {
            return;
        };
        others.retain(|priority, level| {
            level.drain_changes(rows_left, queue, *priority, tell);
            level.len() > 0 || *rows_left == 0
        });
        if others.is_empty() {
            self.others = None;
        }
    }

    /// Loads a stored row of the default priority. Returns false if it is invalid.
    pub(crate) fn load(&mut self, at: Offset, row: &[StoredSpan], alone: bool) -> bool {
        self.usual.of_mut(alone).load(at, row)
    }

    /// Like `load`, for a non-default priority. `number` is `2 * priority + alone`, as in [`RowKey::LevelSpans`].
    pub(crate) fn load_level(&mut self, number: u64, at: Offset, row: &[StoredSpan]) -> bool {
        let priority = u8::try_from(number / 2).ok();
        let priority = priority.filter(|p| *p <= PRIORITY_PUT_BACK && *p != PRIORITY_DEFAULT);
        priority.is_some_and(|priority| {
            let level = self.level_mut(priority);
            level.of_mut(number % 2 == 1).load(at, row)
        })
    }

    /// Like `load`, for messages that wait behind an earlier message of their key.
    pub(crate) fn load_aside(&mut self, priority: u64, at: Offset, row: &[StoredSpan]) -> bool {
        let priority = u8::try_from(priority)
            .ok()
            .filter(|p| *p <= PRIORITY_PUT_BACK);
        priority.is_some_and(|priority| self.level_mut(priority).aside.load(at, row))
    }
}

impl Level {
    fn of(&self, alone: bool) -> &Spans<()> {
        if alone { &self.alone } else { &self.together }
    }

    fn of_mut(&mut self, alone: bool) -> &mut Spans<()> {
        if alone {
            &mut self.alone
        } else {
            &mut self.together
        }
    }

    fn len(&self) -> u64 {
        let lens = self.kinds().into_iter().map(Spans::len);
        lens.fold(0, u64::saturating_add)
    }

    fn kinds(&self) -> [&Spans<()>; 3] {
        [&self.together, &self.alone, &self.aside]
    }

    fn has(&self, alone: bool) -> bool {
        self.of(alone).len() > 0
    }

    fn remove(&mut self, first: Offset, end: Offset) {
        self.together.remove(first, end);
        if self.has(true) {
            self.alone.remove(first, end);
        }
        if self.aside.len() > 0 {
            self.aside.remove(first, end);
        }
    }

    fn at_or_after(&self, at: Offset) -> Option<(Offset, u64)> {
        let kinds = self.kinds().into_iter().filter(|spans| spans.len() > 0);
        let found = kinds.filter_map(|spans| spans.at_or_after(at));
        let found = found.min_by_key(|(first, _)| *first);
        found.map(|(first, span)| (first, span.count))
    }

    fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        queue: QueueId,
        priority: u8,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.together.chunks.drain_dirty(rows_left, |at, row| {
            tell(key(queue, priority, false, at), row.map(Row::Spans));
        });
        if let Some(alone) = self.alone.existing_mut() {
            alone.chunks.drain_dirty(rows_left, |at, row| {
                tell(key(queue, priority, true, at), row.map(Row::Spans));
            });
        }
        if let Some(aside) = self.aside.existing_mut() {
            aside.chunks.drain_dirty(rows_left, |at, row| {
                tell(aside_key(queue, priority, at), row.map(Row::Spans));
            });
        }
    }
}

fn aside_key(queue: QueueId, priority: u8, at: Offset) -> RowKey {
    RowKey::AsideSpans(queue, priority.into(), at)
}

/// The row key for a chunk of ready messages with the given `priority` and `alone` flag.
fn key(queue: QueueId, priority: u8, alone: bool, at: Offset) -> RowKey {
    match (priority, alone) {
        (PRIORITY_DEFAULT, false) => RowKey::ReadySpans(queue, at),
        (PRIORITY_DEFAULT, true) => RowKey::AloneSpans(queue, at),
        _ => RowKey::LevelSpans(queue, 2 * u64::from(priority) + u64::from(alone), at),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USUAL: u8 = PRIORITY_DEFAULT;

    fn next(ready: &Ready, alone: bool) -> Option<(u8, u64, u64)> {
        let next = ready.next(alone)?;
        Some((next.priority, next.first.0, next.count))
    }

    #[test]
    fn the_first_in_the_queue_are_next_whenever_they_came() {
        let mut ready = Ready::default();
        ready.put(Offset(5), 3, USUAL, false);
        ready.put(Offset(0), 2, USUAL, false);
        assert_eq!(next(&ready, false), Some((USUAL, 0, 2)));
        ready.take_next(1, false);
        assert_eq!(next(&ready, false), Some((USUAL, 1, 1)));
        ready.take_next(1, false);
        ready.take_next(2, false);
        assert_eq!((next(&ready, false), ready.len()), (Some((USUAL, 7, 1)), 1));
        ready.take_next(9, false);
        assert_eq!((next(&ready, false), ready.len()), (None, 0));
        ready.take_next(1, false);
    }

    #[test]
    fn both_kinds_are_seen_in_the_order_of_the_queue() {
        let mut ready = Ready::default();
        ready.put(Offset(0), 2, USUAL, false);
        ready.put(Offset(2), 1, USUAL, true);
        ready.put(Offset(3), 1, USUAL, false);
        assert_eq!(next(&ready, true), Some((USUAL, 2, 1)));
        assert_eq!(ready.at_or_after(Offset(1)), Some((Offset(1), 1)));
        assert_eq!(ready.at_or_after(Offset(2)), Some((Offset(2), 1)));
        ready.remove(Offset(1), Offset(4));
        assert_eq!((ready.len(), ready.highest(true)), (1, None));
    }

    #[test]
    fn a_higher_priority_is_next_wherever_it_stands() {
        let mut ready = Ready::default();
        for (at, priority) in [USUAL, 9, 0, 9, 31].into_iter().enumerate() {
            ready.put(Offset(at as u64), 1, priority, false);
        }
        assert_eq!(ready.at_or_after(Offset(1)), Some((Offset(1), 1)));
        let mut order = Vec::new();
        while let Some((priority, first, _)) = next(&ready, false) {
            order.push((priority, first));
            ready.take_next(1, false);
        }
        assert_eq!(order, [(31, 4), (9, 1), (9, 3), (USUAL, 0), (0, 2)]);
        ready.drain_changes(&mut 100, QueueId(1), &mut |key, _| {
            panic!("{key:?} was never stored")
        });
        assert!(ready.others.is_none());
    }

    #[test]
    fn a_row_of_a_level_that_cannot_be_is_refused() {
        let span = StoredSpan {
            at: 0,
            count: 1,
            value: 0,
        };
        let load = |number| Ready::default().load_level(number, Offset(0), &[span]);
        assert!(load(0) && load(65));
        assert!(!load(8) && !load(9) && !load(66) && !load(u64::MAX));
    }
}
