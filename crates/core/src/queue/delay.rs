//! When published messages become ready: at their own time, or after the queue's `delivery_delay_ms`, whose comment has the rules.

use crate::command::{DELAY_QUEUE_PREFIX, Timing};
use crate::data::id::{KeyHash, Offset, WallTime};
use crate::queue::Queue;

/// What a publish says about when its messages become ready.
#[derive(Clone, Copy)]
pub(crate) enum Readiness {
    /// At this time in every queue; `None` means at once.
    Fixed(Option<WallTime>),
    /// After each queue's own delay, counted from this time of the commit.
    ByQueue(WallTime),
}

impl Readiness {
    /// The readiness of messages that are committed at `now`. `replaces` says whether they take the place of another message.
    #[inline]
    pub(crate) fn of(timing: &Timing, replaces: bool, now: WallTime) -> Self {
        match replaces || timing.delay_ms > 0 || timing.deliver_at.is_some() {
            true => Self::Fixed(timing.ready_at(now)),
            false => Self::ByQueue(now),
        }
    }
}

/// When a message that waits for `delay_ms` in a delay queue becomes ready; `None` means at once.
pub(crate) fn delayed_until(delay_ms: u64, now: WallTime) -> Option<WallTime> {
    let timing = Timing {
        delay_ms,
        ..Timing::default()
    };
    timing.ready_at(now)
}

impl Queue {
    /// Whether messages wait here until an exchange routes them: see [`crate::command::delay_queue_of`].
    pub(crate) fn is_delay_queue(&self) -> bool {
        self.name.starts_with(DELAY_QUEUE_PREFIX) && self.is_work_queue()
    }

    /// When published messages become ready in this queue; `None` means at once. Storing them does not change the answer, so it holds
    /// from the checks of a publish to its end.
    #[inline]
    pub(crate) fn ready_at(&self, readiness: Readiness) -> Option<WallTime> {
        let now = match readiness {
            Readiness::Fixed(at) => return at,
            Readiness::ByQueue(now) => now,
        };
        let by_setting = self.settings.delivery_delay_ms.map(|ms| now.plus_ms(ms));
        // A message joins its key only when it is due, so after a shorter delay it would overtake the earlier ones of its key.
        // Messages that are due together become ready by offset.
        let last = self.last_delayed_with_key.as_deref();
        let ahead = last.and_then(|last| self.group.scheduled.get(*last));
        by_setting.max(ahead.map(|at| at.max(now)))
    }

    /// Notes that the queue delays the messages from `first` on, which have these keys.
    pub(crate) fn note_delayed(&mut self, first: Offset, keys: &[Option<KeyHash>]) {
        if let Some(last) = keys.iter().rposition(Option::is_some) {
            **self.last_delayed_with_key.get_or_insert_default() = first.plus(last as u64);
        }
    }
}
