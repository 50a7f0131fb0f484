//! When a queue ends by itself: with the consumer that it was made for, or after it was unused for long enough.
//! `timers/idle_queues.rs` deletes it then.

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::data::id::{LeaseTime, SessionId};
use crate::data::outcome::Rejection;
use crate::data::row::QueueRow;
use crate::data::version::PENDING_IS_USE;
use crate::queue::Queue;

/// When a queue ends by itself. Few queues do.
#[derive(Clone, Copy, Default)]
pub(crate) struct Ending {
    /// See [`QueueRow::exclusive`].
    pub(crate) exclusive: Option<SessionId>,
    /// See [`QueueRow::unused_at`].
    pub(crate) unused_at: Option<LeaseTime>,
}

impl Ending {
    /// Reads the ending from a queue's row; `None` for most queues.
    pub(crate) fn of(row: &QueueRow) -> Option<Box<Self>> {
        let ending = Self {
            exclusive: row.exclusive,
            unused_at: row.unused_at,
        };
        let is_any = ending.exclusive.is_some() || ending.unused_at.is_some();
        is_any.then(|| Box::new(ending))
    }
}

impl Queue {
    /// The session that an exclusive queue was made for.
    pub(crate) fn exclusive(&self) -> Option<SessionId> {
        self.ending.as_deref()?.exclusive
    }

    /// When the queue is deleted unless it is used.
    pub(crate) fn unused_at(&self) -> Option<LeaseTime> {
        self.ending.as_deref()?.unused_at
    }

    /// Refuses an exclusive queue: only the consumer that it was made for gets its messages.
    pub(crate) fn check_shared(&self) -> Result<(), Rejection> {
        match self.exclusive() {
            None => Ok(()),
            Some(_) => Err(Rejection::QueueIsExclusive {
                queue: self.name.clone().into(),
            }),
        }
    }

    /// Restarts the queue's idle time, if it has one. An exclusive queue ends with its consumer, regardless of use.
    pub(crate) fn note_use(&mut self, context: &mut ApplyContext) {
        let idle_ms = self.settings.idle_expiry_ms;
        let unused_at = idle_ms.map(|ms| context.lease_now.plus_ms(ms));
        if self.exclusive().is_none() && unused_at != self.unused_at() {
            self.end_at(unused_at, context);
        }
    }

    /// Called when a delay or a pause ends, or a dead letter arrives. Consumers get the full idle time to take the messages.
    pub(crate) fn note_arrival(&mut self, context: &mut ApplyContext) {
        if context.has(PENDING_IS_USE) {
            self.note_use(context);
        }
    }

    /// Notes that a session on the queue has ended.
    pub(crate) fn note_end_of_session(&mut self, context: &mut ApplyContext) {
        match self.exclusive() {
            Some(_) => self.end_at(Some(context.lease_now), context),
            None => self.note_use(context),
        }
    }

    /// Sets the time at which it is deleted.
    fn end_at(&mut self, unused_at: Option<LeaseTime>, context: &mut ApplyContext) {
        if let Some(before) = self.unused_at() {
            context.ends.remove(&(before, self.id));
        }
        if let Some(unused_at) = unused_at {
            context.ends.insert((unused_at, self.id));
        }
        if unused_at.is_some() || self.ending.is_some() {
            self.ending.get_or_insert_default().unused_at = unused_at;
        }
    }
}
