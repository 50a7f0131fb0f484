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
        let message = self.get(offset)?;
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
            self.runs.each_run_in(start, end, |first, run| {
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
                let gap = self.deleted().before(whole.end);
                let gap = gap.unwrap_or(whole.start..whole.start);
                left.end = gap.start;
                Some(gap.end.max(whole.start)..whole.end)
            } else {
                let gap = self.deleted().at_or_after(whole.start);
                let (at, count) = gap.map_or((whole.end, 0), |(at, span)| (at, span.count));
                left.start = at.plus(count);
                Some(whole.start..at.min(whole.end))
            }
        });
        self.locate_all(ranges.filter(|range| !range.is_empty()), newest_first, max)
    }

    /// The offset of the first kept message at or after a place, or else the stream's end.
    pub(crate) fn offset_from(&self, place: TimedOffset) -> Offset {
        let first = self.offset_at(place.time);
        if place.offset <= first {
            return first;
        }
        let later = place.time.0.checked_add(1).map(WallTime);
        let end = later.map_or(self.next_offset, |time| self.offset_at(time));
        place.offset.min(end)
    }

    /// How many kept messages before an offset are not deleted.
    pub(crate) fn undeleted_below(&self, end: Offset) -> u64 {
        end.0.saturating_sub(self.first_offset.0) - self.deleted().len_below(end)
    }

    /// The offset behind the oldest `count` messages that are not deleted.
    pub(crate) fn offset_behind(&self, count: u64) -> Offset {
        let mut end = self.first_offset.plus(count);
        for (first, gap) in self.deleted().iter() {
            if first >= end {
                break;
            }
            end = end.plus(gap.count);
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
