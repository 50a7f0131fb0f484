//! How many messages and bytes a consumer or a `Receive` may still be granted in its turn.

use crate::context::session::Session;
use crate::data::id::Offset;
use crate::data::limits;
use crate::group::turns::Turn;
use crate::messages::RunPart;

/// The messages and bytes that may still be granted in one turn.
pub(crate) struct Credit {
    pub(crate) turn: Turn,
    /// How many more messages may be granted.
    pub(crate) messages: u64,
    bytes: Option<Bytes>,
}

/// The byte limit of a turn, and how much of it is used.
struct Bytes {
    held: u128,
    most: u64,
    /// The overhead that each message adds to its own size.
    besides: u64,
    /// True while no message is held: the first message is accepted even if it exceeds the limit.
    takes_any: bool,
}

impl Credit {
    /// Credit for a number of messages.
    pub(crate) fn of(turn: Turn, messages: u64) -> Self {
        let most = if turn.alone { 1 } else { u64::MAX };
        Self {
            turn,
            messages: messages.min(most),
            bytes: None,
        }
    }

    /// Credit for up to `messages` messages, limited to the bytes that fit in a `Receive` response. The first message always fits.
    pub(crate) fn in_an_answer(turn: Turn, messages: u64) -> Self {
        let bytes = Bytes {
            held: 0,
            most: limits::RECEIVE_BYTES_MAX,
            besides: limits::RECEIVE_MESSAGE_BYTES,
            takes_any: true,
        };
        Self {
            bytes: Some(bytes),
            ..Self::of(turn, messages)
        }
    }

    /// Credit for what a consumer may hold on top of its current leases.
    pub(crate) fn of_consumer(turn: Turn, session: &Session) -> Self {
        let bytes = session.row.prefetch_bytes.map(|most| Bytes {
            held: session.held_bytes,
            most,
            besides: 0,
            takes_any: session.held == 0,
        });
        Self {
            bytes,
            ..Self::of(turn, session.credit())
        }
    }

    /// Credit for one message of any size, on top of what a session holds.
    pub(crate) fn for_one_more(turn: Turn, session: &Session) -> Self {
        let mut credit = Self::of_consumer(turn, session);
        credit.messages = 1;
        if let Some(bytes) = &mut credit.bytes {
            bytes.takes_any = true;
        }
        credit
    }

    /// The bytes held so far, if there is a byte limit.
    pub(crate) fn held_bytes(&self) -> Option<u128> {
        self.bytes.as_ref().map(|bytes| bytes.held)
    }

    /// Spends credit on up to `count` messages of a run, starting at `first`. Returns how many fit within the byte limit.
    pub(crate) fn take(&mut self, run_part: &RunPart, first: Offset, count: u32) -> u32 {
        let fitting = match &mut self.bytes {
            Some(bytes) => bytes.take(run_part, first, count),
            None => count,
        };
        self.messages = self.messages.saturating_sub(u64::from(fitting));
        fitting
    }
}

impl Bytes {
    fn take(&mut self, run_part: &RunPart, first: Offset, count: u32) -> u32 {
        let held_with = |n: u32| {
            let besides = u128::from(n) * u128::from(self.besides);
            self.held + u128::from(run_part.bytes(first, n)) + besides
        };
        let fits = |n: &u32| held_with(*n) <= u128::from(self.most);
        let fitting = match fits(&count) {
            true => count,
            false => {
                let most = (1..count).take_while(fits).last();
                most.unwrap_or(0).max(u32::from(self.takes_any))
            }
        };
        self.held = held_with(fitting);
        self.takes_any &= fitting == 0;
        fitting
    }
}
