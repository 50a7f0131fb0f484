//! When a queue ends by itself: with the consumer that it was made for, or after it was unused for long enough.
//! `timers/idle_queues.rs` deletes it then.

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::data::id::{LeaseTime, SessionId};
use crate::data::outcome::Rejection;
use crate::data::row::QueueRow;
use crate::data::version::PENDING_IS_USE;
use crate::queue::Queue;

/// What a queue that ends by itself knows of that; few do.
#[derive(Clone, Copy, Default)]
pub(crate) struct Ending {
    /// See [`QueueRow::exclusive`].
    pub(crate) exclusive: Option<SessionId>,
    /// See [`QueueRow::unused_at`].
    pub(crate) unused_at: Option<LeaseTime>,
}

impl Ending {
    /// What a row says; none for most queues.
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
    /// The session that it was made for.
    pub(crate) fn exclusive(&self) -> Option<SessionId> {
        self.ending.as_deref()?.exclusive
    }

    /// When it is deleted unless it is used.
    pub(crate) fn unused_at(&self) -> Option<LeaseTime> {
        self.ending.as_deref()?.unused_at
    }

    /// Only the consumer that it was made for gets messages from it.
    pub(crate) fn check_shared(&self) -> Result<(), Rejection> {
        match self.exclusive() {
            None => Ok(()),
            Some(_) => Err(Rejection::QueueIsExclusive {
                queue: self.name.clone().into(),
            }),
        }
    }

    /// Somebody uses it: its time begins anew, if it has one. One that was made for a consumer ends with that, whoever uses it.
    pub(crate) fn note_use(&mut self, context: &mut ApplyContext) {
        let idle_ms = self.settings.idle_expiry_ms;
        let unused_at = idle_ms.map(|ms| context.lease_now.plus_ms(ms));
        if self.exclusive().is_none() && unused_at != self.unused_at() {
            self.end_at(unused_at, context);
        }
    }

    /// What was still to come is there: a delay or a pause is over, or a dead letter arrives. Its consumers have the whole time to take it.
    pub(crate) fn note_arrival(&mut self, context: &mut ApplyContext) {
        if context.has(PENDING_IS_USE) {
            self.note_use(context);
        }
    }

    /// A session on it has ended.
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
