//! Queues that end by themselves: with the consumer that they were made for, or when nobody used them for long enough.

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::data::event::Event;
use crate::data::id::{LeaseTime, QueueId, SessionId};
use crate::data::limits::DELETED_PER_COMMAND_MAX;
use crate::data::outcome::Rejection;
use crate::data::row::QueueRow;
use crate::data::version::{PENDING_IS_USE, SHORT_ENTRIES};
use crate::queue::Queue;
use crate::state::State;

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

impl State {
    /// Deletes queues whose time is over, the oldest first, until so many messages went with them. Where that is not all of a queue, the
    /// next entry goes on.
    pub(crate) fn end_queues(&mut self, mut left: usize) {
        while left > 0
            && self.context.broken.is_none()
            && let Some((due, queue)) = self.context.ends.first().copied()
            && due <= self.context.lease_now
        {
            let removed = self.end_unused(queue);
            self.hand_out();
            left = left.saturating_sub(removed.max(1));
        }
    }

    /// Whether something in a queue is still to come: a delay, a retry, the end of a pause, the target of its dead letters, or a job on them.
    /// A message that is ready is none of it, or the queue of everybody who asked and died would stay for ever.
    fn has_pending(&self, queue: &Queue) -> bool {
        let waits_for_target =
            queue.settings.dead_letter.is_some() && !queue.group.parked.is_empty();
        let mut jobs = self.jobs.values();
        queue.group.waiting() > 0
            || queue.settings.paused
            || waits_for_target
            || queue.group.messages() > 0
                && jobs.any(|job| job.queue == queue.id && !job.has_ended())
    }

    /// Deletes a queue whose time is over, unless it is in use: how many messages and bindings were removed.
    fn end_unused(&mut self, id: QueueId) -> usize {
        let queue = self.queues.get(&id).filter(|_| self.has(PENDING_IS_USE));
        let shared = queue.filter(|queue| queue.exclusive().is_none());
        let is_shared = shared.is_some();
        let has_pending = shared.is_some_and(|queue| self.has_pending(queue));
        let Some((queue, context)) = self.change(id) else {
            self.context.halt("the end of a queue without it");
            return 0;
        };
        if !queue.group.sessions.is_empty() || queue.group.in_flight > 0 || has_pending {
            queue.note_use(context);
            return 0;
        }
        let (mut removed, is_empty) = queue.purge_all(context);
        if is_shared && removed > 0 {
            context.events.push(Event::RemovedUnused {
                namespace: queue.namespace.clone().into(),
                name: queue.name.clone().into(),
                count: removed,
            });
        }
        self.look_at_parking(id);
        if !is_empty {
            return removed as usize;
        }
        if self.delete_some_bindings_to(id).is_some() {
            return DELETED_PER_COMMAND_MAX;
        }
        let bindings = self.remove_with_all(id);
        if self.has(SHORT_ENTRIES) {
            removed = removed.saturating_add(bindings);
        }
        removed as usize
    }
}
