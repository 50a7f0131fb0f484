//! The elements of a work queue by their places, and the messages of a group by their named consumers. `command/lists.rs` defines the terms.
//!
//! Each element is on the *side* of the end at which it arrived, and on each side the newest is outermost. An element's *age* is the number
//! of older elements on its side.

use alloc::vec::Vec;
use core::iter::from_fn;
use core::ops::Range;

use crate::context::ApplyContext;
use crate::data::id::{Fence, Offset, SessionId};
use crate::data::limits::PRIORITY_PUT_BACK;
use crate::data::places::{End, Located, TimedOffset};
use crate::data::row::{LeaseRow, Named};
use crate::messages::store::MessageStore;
use crate::queue::Queue;

pub(crate) const ALL_OFFSETS: Range<Offset> = Offset(0)..Offset(u64::MAX);

impl Queue {
    /// Whether the queue is a list, and this end is its exit.
    pub(crate) fn is_exit(&self, end: End) -> bool {
        self.entrance() == Some(end.opposite())
    }

    /// Puts the messages from `first` on, which have just been appended, at an end.
    pub(crate) fn place_at(&mut self, end: End, first: Offset, context: &mut ApplyContext) {
        let messages = &mut context.messages[self.source];
        if self.is_exit(end) && first < messages.next_offset {
            messages.set_level_from(first, PRIORITY_PUT_BACK);
            self.group.ready.put_back(first, messages.next_offset);
        }
    }

    /// For the left side and the right one, a range of offsets that has exactly its elements at these places.
    pub(crate) fn offsets_at(&self, Range { start, end }: Range<u64>) -> [Range<Offset>; 2] {
        let left = self.len_of(End::Left);
        let offsets = |side, from, to| self.offset_at(side, from)..self.offset_at(side, to);
        [
            offsets(
                End::Left,
                left.saturating_sub(end),
                left.saturating_sub(start),
            ),
            offsets(
                End::Right,
                start.saturating_sub(left),
                end.saturating_sub(left),
            ),
        ]
    }

    /// The first `max` elements as seen from one end, each with its side. `offsets` has a range for the left side and the right one.
    pub(crate) fn elements(
        &self,
        offsets: &[Range<Offset>; 2],
        from: End,
        max: usize,
        store: &MessageStore,
    ) -> Vec<(End, Located)> {
        let mut found = Vec::new();
        for (side, newest_first) in [(from, true), (from.opposite(), false)] {
            let ranges = self.ready_in(side, offsets[side as usize].clone(), newest_first);
            let located = store[self.source].locate_all(ranges, newest_first, max - found.len());
            found.extend(located.into_iter().map(|element| (side, element)));
        }
        found
    }

    /// See [`crate::State::elements_from`].
    pub(crate) fn elements_from(
        &self,
        from: End,
        after: Option<(End, Offset)>,
        max: usize,
        store: &MessageStore,
    ) -> Vec<(End, Located)> {
        let mut offsets = [ALL_OFFSETS, ALL_OFFSETS];
        match after {
            None => {}
            Some((side, after)) if side == from => offsets[from as usize].end = after,
            Some((side, after)) => {
                offsets[from as usize].end = ALL_OFFSETS.start;
                offsets[side as usize].start = after.plus(1);
            }
        }
        self.elements(&offsets, from, max, store)
    }

    /// Whether this side has the elements that were put back. In a queue that is no list, that is the left one, which is empty.
    fn is_put_back(&self, side: End) -> bool {
        side != self.entrance().unwrap_or(End::Right)
    }

    fn len_of(&self, side: End) -> u64 {
        let ready = &self.group.ready;
        match self.is_put_back(side) {
            true => ready.put_back_len(),
            false => ready.len() - ready.put_back_len(),
        }
    }

    /// The offset of the element of this age. The search begins at the nearer end of its side.
    fn offset_at(&self, side: End, age: u64) -> Offset {
        let newer = self.len_of(side) - age;
        let newest_first = newer < age;
        let mut left = age.min(newer);
        for Range { start, end } in self.ready_in(side, ALL_OFFSETS, newest_first) {
            match newest_first {
                true if left <= end.0 - start.0 => return Offset(end.0 - left),
                false if left < end.0 - start.0 => return start.plus(left),
                _ => left -= end.0 - start.0,
            }
        }
        ALL_OFFSETS.end
    }

    /// The ranges of a side's elements among `left`.
    pub(crate) fn ready_in(
        &self,
        side: End,
        mut left: Range<Offset>,
        newest_first: bool,
    ) -> impl Iterator<Item = Range<Offset>> {
        let (ready, is_put_back) = (&self.group.ready, self.is_put_back(side));
        from_fn(move || {
            let found = match newest_first {
                true => ready.last_of_side(is_put_back, left.end)?,
                false => ready.first_of_side(is_put_back, left.start)?,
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
        if at <= stream.past_gap(stream.first_offset) {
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
