//! The elements of a work queue by their places, and the messages of a group by their named consumers. `command/lists.rs` defines the terms.
//! An element's *age* is the number of elements that are older.

use alloc::vec::Vec;
use core::iter::from_fn;
use core::ops::Range;

use crate::context::ApplyContext;
use crate::data::id::{Fence, Offset, SessionId};
use crate::data::places::{End, Located, TimedOffset};
use crate::data::row::{LeaseRow, Named};
use crate::messages::store::MessageStore;
use crate::queue::Queue;

pub(crate) const ALL_OFFSETS: Range<Offset> = Offset(0)..Offset(u64::MAX);

impl Queue {
    /// The end at which the newest element is.
    pub(crate) fn newest_end(&self) -> End {
        self.entrance().unwrap_or(End::Right)
    }

    /// The ages of the elements at the places `start..=stop`.
    pub(crate) fn ages_of(&self, start: i64, stop: i64) -> Range<u64> {
        let length = self.group.ready.len();
        let bound = |place: i64, plus: i128| {
            let from_left = i128::from(place) + i128::from(if place < 0 { length } else { 0 });
            u64::try_from(from_left + plus).map_or(0, |place| place.min(length))
        };
        let start = bound(start, 0);
        let end = bound(stop, 1).max(start);
        match self.newest_end() {
            End::Right => start..end,
            End::Left => length - end..length - start,
        }
    }

    /// A range of offsets that has exactly the elements of these ages.
    pub(crate) fn offsets_at(&self, ages: Range<u64>) -> Range<Offset> {
        self.offset_at(ages.start)..self.offset_at(ages.end)
    }

    /// The offset of the element of this age. The search begins at the nearer end.
    fn offset_at(&self, age: u64) -> Offset {
        let newer = self.group.ready.len() - age;
        let newest_first = newer < age;
        let mut left = age.min(newer);
        for Range { start, end } in self.ready_in(ALL_OFFSETS, newest_first) {
            match newest_first {
                true if left <= end.0 - start.0 => return Offset(end.0 - left),
                false if left < end.0 - start.0 => return start.plus(left),
                _ => left -= end.0 - start.0,
            }
        }
        ALL_OFFSETS.end
    }

    /// The first `max` elements among `offsets`, as seen from one end.
    pub(crate) fn elements(
        &self,
        offsets: Range<Offset>,
        from: End,
        max: usize,
        store: &MessageStore,
    ) -> Vec<Located> {
        let newest_first = from == self.newest_end();
        store[self.source].locate_all(self.ready_in(offsets, newest_first), newest_first, max)
    }

    /// The ranges of ready messages among `left`.
    pub(crate) fn ready_in(
        &self,
        mut left: Range<Offset>,
        newest_first: bool,
    ) -> impl Iterator<Item = Range<Offset>> {
        from_fn(move || {
            let found = match newest_first {
                true => self.group.ready.before(left.end)?,
                false => {
                    let (first, count) = self.group.ready.at_or_after(left.start)?;
                    first..first.plus(count)
                }
            };
            let found = found.start.max(left.start)..found.end.min(left.end);
            match newest_first {
                true => left.end = found.start,
                false => left.start = found.end,
            }
            (!found.is_empty()).then_some(found)
        })
    }

    /// The named consumer for which a lease is pending, if there is one.
    pub(crate) fn pending_for<'a>(
        &self,
        lease: &LeaseRow,
        context: &'a ApplyContext,
    ) -> Option<&'a Named> {
        let session = context.sessions.get(&lease.session?)?;
        let named = session.row.named.as_ref();
        named.filter(|_| lease.first_fence >= self.group.first_fence())
    }

    /// A group's leased messages at or after a place, each with its own lease: those of one session, or of all.
    pub(crate) fn leased_from<'a>(
        &'a self,
        session: Option<SessionId>,
        from: TimedOffset,
        context: &'a ApplyContext,
    ) -> impl Iterator<Item = (Offset, LeaseRow)> + use<'a> {
        let stream = &context.messages[self.source];
        let place = move |offset| stream.locate(offset).map(|found| found.at);
        let mut at = stream.offset_from(from);
        // Cut messages are in no index of times. A client that pages names one of them, or the offset after it.
        if at == stream.first_offset {
            let mut near = [from.offset, Offset(from.offset.0.saturating_sub(1))].into_iter();
            let is_named = near.any(|offset| place(offset).is_some_and(|at| at.time == from.time));
            at = at.min(if is_named { from.offset } else { Offset(0) });
        }
        let own = session.map(|id| context.sessions.get(&id));
        let leased = from_fn(move || {
            let holding = self.group.lease_of(at);
            let holding = holding.filter(|(_, lease)| own.is_none() || lease.session == session);
            let (first, lease) = holding.or_else(|| match own {
                None => self.group.leases.first_in(at..),
                Some(own) => self.group.lease_of(*own?.leases.range(at..).next()?),
            })?;
            let offset = at.max(*first);
            at = offset.plus(1);
            let lease = LeaseRow {
                count: 1,
                first_fence: Fence(lease.first_fence.0.saturating_add(offset.0 - first.0)),
                ..*lease
            };
            Some((offset, lease))
        });
        leased.skip_while(move |(offset, _)| place(*offset) < Some(from))
    }
}
