//! Schedules the automatic deletion of a queue: when its exclusive consumer's session ends, or when it has been idle for too long.
//! `timers/idle_queues.rs` performs the deletion.

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::data::id::{LeaseTime, SessionId};
use crate::data::outcome::Rejection;
use crate::data::row::QueueRow;
use crate::data::version::PENDING_IS_USE;
use crate::queue::Queue;

/// The conditions under which a queue is deleted automatically. Most queues have none.
#[derive(Clone, Copy, Default)]
pub(crate) struct Ending {
    /// See [`QueueRow::exclusive`].
    pub(crate) exclusive: Option<SessionId>,
    /// See [`QueueRow::unused_at`].
    pub(crate) unused_at: Option<LeaseTime>,
}

impl Ending {
    /// Reads the conditions for automatic deletion from a queue's row; `None` if there are none.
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

    /// Fails if the queue is exclusive: only its owning consumer may get its messages.
    pub(crate) fn check_shared(&self) -> Result<(), Rejection> {
        match self.exclusive() {
            None => Ok(()),
            Some(_) => Err(Rejection::QueueIsExclusive {
                queue: self.name.clone().into(),
            }),
        }
    }

    /// Restarts the queue's idle timer, if it has one. Exclusive queues are skipped: they are deleted with their session, regardless of use.
    pub(crate) fn note_use(&mut self, context: &mut ApplyContext) {
        let idle_ms = self.settings.idle_expiry_ms;
        let unused_at = idle_ms.map(|ms| context.lease_now.plus_ms(ms));
        if self.exclusive().is_none() && unused_at != self.unused_at() {
            self.end_at(unused_at, context);
        }
    }

    /// Restarts the idle timer when a delay or pause ends or a dead letter arrives, so consumers get the full idle time to take the messages.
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

    /// Schedules the queue's automatic deletion for `unused_at`; `None` cancels it.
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
