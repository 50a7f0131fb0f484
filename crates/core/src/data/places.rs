//! Places in lists and streams, as clients name them who use neither sessions nor receipts.

use core::ops::Range;

use crate::data::id::{BodyRef, MessageId, Offset, WallTime};

/// An end of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The end from which places count.
    Left,
    /// The other end.
    Right,
}

impl End {
    /// The other end.
    #[must_use]
    pub fn opposite(self) -> Self {
        match self {
            Self::Left => Self::Right,
            Self::Right => Self::Left,
        }
    }
}

/// The places `start..=stop` of a list of this length, counted from the left.
pub(crate) fn places_among(length: u64, start: i64, stop: i64) -> Range<u64> {
    let bound = |place: i64, plus: i128| {
        let from_left = i128::from(place) + i128::from(if place < 0 { length } else { 0 });
        u64::try_from(from_left + plus).map_or(0, |place| place.min(length))
    };
    let start = bound(start, 0);
    start..bound(stop, 1).max(start)
}

/// The time and offset of a stream's message, which Redis calls an entry's id. Both only grow, so any value has a place in a stream's order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimedOffset {
    /// When the stream got the message.
    pub time: WallTime,
    /// The message's offset.
    pub offset: Offset,
}

impl TimedOffset {
    /// The greatest value.
    pub const MAX: Self = Self {
        time: WallTime(u64::MAX),
        offset: Offset(u64::MAX),
    };

    /// The next greater value, if there is one.
    #[must_use]
    pub fn next(self) -> Option<Self> {
        let (time, offset) = match self.offset.0.checked_add(1) {
            Some(offset) => (self.time, Offset(offset)),
            None => (WallTime(self.time.0.checked_add(1)?), Offset(0)),
        };
        Some(Self { time, offset })
    }
}

/// One message of a list or stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Located {
    /// Its `published_at` and its offset.
    pub at: TimedOffset,
    /// Its id.
    pub id: MessageId,
    /// Where its bytes are; `None` if its stream has deleted or cut it.
    pub body: Option<BodyRef>,
}
