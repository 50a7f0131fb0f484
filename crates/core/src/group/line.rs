//! The consumers of a queue that have credit, in the order in which they get messages.
//!
//! Consumers that let leases lapse come last. Just before them are those that hold a message which was granted alone. Within each
//! part, a higher priority comes first, and among equals the consumer that has waited longest.

use core::cmp::Reverse;
use core::ops::RangeInclusive;

use crate::context::ApplyContext;
use crate::context::session::Session;
use crate::data::id::SessionId;
use crate::data::row::{Alone, SessionRow};
use crate::group::ConsumerGroup;

/// The first part of the waiting line: consumers that can be given messages now.
const TAKERS: u8 = 0;
/// The second part of the waiting line: consumers that get nothing while they hold a message that was delivered alone.
const RESTING: u8 = 1;
/// The last part of the waiting line: consumers that let leases expire.
const LATE: u8 = 2;
/// A turn number stores the part of the waiting line (`TAKERS`, `RESTING` or `LATE`) in its top bits, starting at this bit.
const PART_SHIFT: u32 = 62;

/// The sort key of a consumer in the line of consumers that wait for messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LinePosition {
    part: u8,
    priority: Reverse<i32>,
    turn: u64,
}

impl LinePosition {
    /// The session's position in the waiting line; `None` if it is not in the line.
    pub(crate) fn of(row: &SessionRow) -> Option<Self> {
        let turn = row.turn?;
        Some(Self {
            part: (turn >> PART_SHIFT) as u8,
            priority: Reverse(row.priority),
            turn,
        })
    }

    /// The range that covers every position in one part of the line (`TAKERS`, `RESTING` or `LATE`).
    fn all_of(part: u8) -> RangeInclusive<Self> {
        let place = |priority, turn| Self {
            part,
            priority: Reverse(priority),
            turn,
        };
        place(i32::MAX, 0)..=place(i32::MIN, u64::MAX)
    }
}

impl ConsumerGroup {
    /// Adds a consumer to the waiting line, after others of the same rank, if it has credit and is not already in the line.
    pub(crate) fn join_line(&mut self, id: SessionId, context: &mut ApplyContext) {
        if let Some(keys) = self.keys.existing_mut() {
            keys.note_credit(id);
        }
        let can = |session: &Session| session.row.turn.is_none() && session.credit() > 0;
        if !context.sessions.get(&id).is_some_and(can) {
            return;
        }
        if let Some(session) = context.sessions.get_mut(&id) {
            let part = match (session.row.lapse, session.row.alone) {
                (Some(_), _) => LATE,
                (None, Alone::Holds) => RESTING,
                (None, _) => TAKERS,
            };
            session.row.turn = Some(self.next_turn | u64::from(part) << PART_SHIFT);
            self.next_turn = self.next_turn.saturating_add(1);
            if let Some(place) = LinePosition::of(&session.row) {
                self.line.insert(place, id);
            }
        }
    }

    /// Removes a consumer from the waiting line and returns its session. Also cancels its reservation for a message delivered alone, if any.
    pub(crate) fn leave_line<'a>(
        &mut self,
        id: SessionId,
        context: &'a mut ApplyContext,
    ) -> Option<&'a mut Session> {
        if self.kept_free() == Some(id) {
            self.stop_keeping_free(context);
        }
        let session = context.sessions.get_mut(&id)?;
        if let Some(place) = LinePosition::of(&session.row) {
            self.line.remove(&place);
            session.row.turn = None;
        }
        Some(session)
    }

    /// The waiting consumers in order, without the `RESTING` ones, which hold a message that was delivered alone.
    pub(crate) fn in_line(&self) -> impl Iterator<Item = SessionId> {
        let parts = [TAKERS, LATE].into_iter();
        let places = parts.flat_map(|part| self.line.range(LinePosition::all_of(part)));
        places.map(|(_, id)| *id)
    }

    /// The waiting consumers that are eligible for messages now, in order.
    pub(crate) fn takers(&self, context: &ApplyContext) -> impl Iterator<Item = SessionId> {
        let places = match self.active.as_deref() {
            Some(active) => {
                let session = context.sessions.get(active);
                let place = session.and_then(|session| LinePosition::of(&session.row));
                let place = place.filter(|place| place.part != RESTING);
                place.map(|place| place..=place)
            }
            None => {
                let first = self.line.first_key_value();
                let is_late = first.is_some_and(|(first, _)| first.part == LATE);
                Some(LinePosition::all_of(if is_late { LATE } else { TAKERS }))
            }
        };
        let found = places.map(|places| self.line.range(places));
        found.into_iter().flatten().map(|(_, id)| *id)
    }

    /// Counts up to `max` waiting consumers that have at least this priority and may get a turn.
    pub(crate) fn rivals(&self, priority: i32, max: u64) -> u64 {
        if self.active.is_some() {
            return 0;
        }
        let behind_equals = LinePosition {
            part: TAKERS,
            priority: Reverse(priority),
            turn: u64::MAX,
        };
        (0..max).zip(self.line.range(..behind_equals)).count() as u64
    }
}
