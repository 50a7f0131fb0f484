//! The priority of a message in its queue.

use crate::collections::spans::Value;
use crate::data::limits::{PRIORITY_DEFAULT, PRIORITY_MAX, PRIORITY_PUT_BACK};

/// A message's priority. A queue may clamp it, but must not lose it: a retry queue without priorities sends the message back later.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Priority {
    /// The priority by which this queue orders the message.
    pub(crate) level: u8,
    /// The priority that the message was published with.
    pub(crate) published: u8,
}

impl Priority {
    pub(crate) const DEFAULT: Self = Self {
        level: PRIORITY_DEFAULT,
        published: PRIORITY_DEFAULT,
    };
}

/// The word is described at [`crate::RowKey::PrioritySpans`].
impl Value for Priority {
    fn word(self) -> u64 {
        u16::from_le_bytes([self.level, self.level ^ self.published]).into()
    }

    fn of(word: u64) -> Option<Self> {
        let [level, difference] = u16::try_from(word).ok()?.to_le_bytes();
        let published = level ^ difference;
        let priority = Self { level, published };
        let is_in_bounds = level <= PRIORITY_PUT_BACK && published <= PRIORITY_MAX;
        (is_in_bounds && priority != Self::DEFAULT).then_some(priority)
    }
}
