//! Finds a stream's messages by time and offset, and keeps track of the deleted ones.
//!
//! A deleted message is stored as one that expired at time 0. So groups pass it over without a rule of their own.

use alloc::vec::Vec;
use core::iter::from_fn;
use core::ops::Range;

use super::Messages;
use crate::collections::on_demand::Empty;
use crate::collections::spans::Spans;
use crate::data::id::{Offset, WallTime};
use crate::data::places::{Located, TimedOffset};

/// The expiry time of a deleted message. No time to live can end then.
pub(super) const DELETED: WallTime = WallTime(0);

impl Messages {
    /// The kept messages that are deleted.
    pub(crate) fn deleted(&self) -> &Spans<()> {
        let stream = self.stream.as_deref();
        stream.map_or(Spans::EMPTY, |stream| &stream.deleted)
    }

    pub(crate) fn is_deleted(&self, at: Offset) -> bool {
        self.stream_expiries().get(at) == Some(DELETED)
    }

    /// Deletes a kept message. Returns false if there is none, or if it is deleted already.
    pub(crate) fn delete(&mut self, at: TimedOffset) -> bool {
        let found = self.locate(at.offset);
        let is_there = found.is_some_and(|found| found.at == at && found.body.is_some());
        if let Some(stream) = self.stream.as_deref_mut().filter(|_| is_there) {
            stream.expiries.remove(at.offset, at.offset.plus(1));
            stream.expiries.insert(at.offset, 1, DELETED);
            stream.deleted.insert(at.offset, 1, ());
        }
        is_there
    }

    /// A message whose body is not freed. That includes a cut one while a group has it leased.
    pub(crate) fn locate(&self, offset: Offset) -> Option<Located> {
        let message = self.get(offset).filter(|_| offset < self.readable_end())?;
        let time = message.published_at;
        Some(Located {
            at: TimedOffset { time, offset },
            id: message.id,
            body: (offset >= self.first_offset && !self.is_deleted(offset)).then_some(message.body),
        })
    }

    /// The first `max` messages of `ranges`. With `newest_first`, the ranges descend, and each is read backwards.
    pub(crate) fn locate_all(
        &self,
        ranges: impl Iterator<Item = Range<Offset>>,
        newest_first: bool,
        max: usize,
    ) -> Vec<Located> {
        let mut found = Vec::new();
        for Range { mut start, mut end } in ranges {
            let (before, left) = (found.len(), (max - found.len()) as u64);
            match newest_first {
                _ if left == 0 => break,
                true => start = start.max(Offset(end.0.saturating_sub(left))),
                false => end = end.min(start.plus(left)),
            }
            self.each_run_in(start, end, |first, run| {
                let offsets = first.max(start).0..first.plus(run.count.into()).min(end).0;
                found.extend(offsets.map(|offset| Located {
                    at: TimedOffset {
                        time: run.published_at,
                        offset: Offset(offset),
                    },
                    id: run.id_at(offset - first.0),
                    body: Some(run.body_at(offset - first.0)),
                }));
                true
            });
            if newest_first {
                found[before..].reverse();
            }
        }
        found
    }

    /// The first or last `max` messages in a range of kept offsets that are not deleted.
    pub(crate) fn undeleted(
        &self,
        mut left: Range<Offset>,
        newest_first: bool,
        max: usize,
    ) -> Vec<Located> {
        let ranges = from_fn(|| {
            let whole = Some(left.clone()).filter(|left| left.start < left.end)?;
            if newest_first {
                let both = [self.deleted(), &self.gaps().spans].into_iter();
                let skipped = both.filter_map(|it| it.before(whole.end));
                let skipped = skipped.max_by_key(|it| it.end);
                let skipped = skipped.unwrap_or(whole.start..whole.start);
                left.end = skipped.start;
                Some(skipped.end.max(whole.start)..whole.end)
            } else {
                let skipped = self.skipped_from(whole.start).next();
                let skipped = skipped.unwrap_or(whole.end..whole.end);
                left.start = skipped.end;
                Some(whole.start..skipped.start.min(whole.end))
            }
        });
        self.locate_all(ranges.filter(|range| !range.is_empty()), newest_first, max)
    }

    /// The gaps and the deleted messages from an offset on, in order.
    fn skipped_from(&self, at: Offset) -> impl Iterator<Item = Range<Offset>> {
        let mut deleted = self.deleted().ranges_from(at).peekable();
        let mut gaps = self.gaps().spans.ranges_from(at).peekable();
        from_fn(move || {
            let is_first = |it: &Range<Offset>| gaps.peek().is_none_or(|gap| it.start < gap.start);
            deleted.next_if(is_first).or_else(|| gaps.next())
        })
    }

    /// The offset of the first kept message at or after a place, or else the stream's readable end.
    pub(crate) fn offset_from(&self, place: TimedOffset) -> Offset {
        let mut found = self.offset_at(place.time);
        if place.offset > found {
            let later = place.time.0.checked_add(1).map(WallTime);
            let end = later.map_or(self.next_offset, |time| self.offset_at(time));
            found = self.past_gap(place.offset.min(end));
        }
        found.min(self.readable_end())
    }

    /// How many kept messages before an offset are not deleted.
    pub(crate) fn undeleted_below(&self, end: Offset) -> u64 {
        let skipped = self.deleted().len_below(end) + self.gaps_in(self.first_offset, end);
        end.0.saturating_sub(self.first_offset.0) - skipped
    }

    /// The offset behind the oldest `count` messages that are not deleted.
    pub(crate) fn offset_behind(&self, count: u64) -> Offset {
        self.behind(count, self.skipped_from(self.first_offset))
    }

    /// The offset behind the first `count` kept offsets that are not `skipped`.
    pub(super) fn behind(
        &self,
        count: u64,
        skipped: impl Iterator<Item = Range<Offset>>,
    ) -> Offset {
        let mut end = self.first_offset.plus(count);
        for range in skipped {
            if range.start >= end {
                break;
            }
            end = end.plus(range.end.0 - range.start.0);
        }
        end
    }

    /// The first offset at or after `at` that is not that of a deleted message.
    pub(crate) fn past_deleted(&self, at: Offset) -> Offset {
        match self.deleted().at_or_after(at) {
            Some((first, gap)) if first == at => at.plus(gap.count),
            _ => at,
        }
    }
}
