//! Deletes expired queues. Their expiry time is set in `queue/ending.rs`.

use crate::data::event::Event;
use crate::data::id::{ExchangeId, QueueId};
use crate::data::limits::DELETED_PER_COMMAND_MAX;
use crate::data::row::RouteTarget;
use crate::data::version::{AUTO_DELETE, PENDING_IS_USE, SHORT_ENTRIES};
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// Deletes expired queues, oldest first, within a budget of `left` removed messages. If a queue is only partly deleted, the
    /// next entry continues with it.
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

    /// Whether a queue has pending work: a delay, a retry, a pause, dead letters that wait for their target, or a job on its dead letters.
    /// A ready message does not count, or the reply queue of every crashed client would stay for ever.
    fn has_pending(&self, queue: &Queue) -> bool {
        let mut jobs = self.jobs.values();
        queue.group.waiting() > 0
            || queue.settings.paused
            || queue.has_outgoing_letters()
                && queue.group.parked.unheld.len() > queue.group.parked.unrouted.len()
            || queue.message_count(&self.context.messages) > 0
                && jobs.any(|job| job.queue == queue.id && !job.has_ended())
    }

    /// Whether a queue is a disposable list to which no binding leads.
    pub(crate) fn is_disposable(&self, id: QueueId) -> bool {
        let mut bindings = (self.edges).bindings_to(RouteTarget::Queue(id), (ExchangeId(0), 0));
        self.queues
            .get(&id)
            .is_some_and(|queue| queue.is_disposable())
            && bindings.next().is_none()
    }

    /// Restarts the idle timers of the positions whose groups have just lost their last member.
    pub(crate) fn use_emptied_groups(&mut self) {
        while let Some(group) = self.context.memberships.emptied.pop() {
            let ids = self
                .namespaces
                .get(&group.namespace)
                .and_then(|space| space.with_positions.get(&group.name));
            for id in ids.into_iter().flatten() {
                if let Some(queue) = self.queues.get_mut(id) {
                    queue.note_use(&mut self.context);
                    self.context.dirty.insert(*id);
                }
            }
        }
    }

    /// Restarts the timer of an expired queue that must not be deleted yet. Returns whether it did.
    fn postpone_end(&mut self, id: QueueId) -> bool {
        let queue = self.queues.get(&id).filter(|_| self.has(PENDING_IS_USE));
        let has_pending = queue.is_some_and(|queue| self.has_pending(queue));
        let is_disposable = self.is_disposable(id);
        let Some((queue, context)) = self.change(id).filter(|(queue, _)| !queue.expires()) else {
            return false;
        };
        if queue.is_abandoned() {
            return queue.wait_for_letters(context);
        }
        let is_used = queue.consumers(context) > 0
            || queue.group.in_flight > 0
            || has_pending
            || queue.ends_when_empty() && !is_disposable;
        if is_used {
            queue.note_lasting_use(context);
        }
        is_used
    }

    /// Deletes an expired queue, unless it must stay. Returns how many messages, sessions and bindings were removed.
    fn end_unused(&mut self, id: QueueId) -> usize {
        if self.postpone_end(id) {
            return 0;
        }
        if self.queues.get(&id).is_some_and(|queue| queue.is_stream()) {
            if self.delete_part_of_queue(id).is_none() {
                self.remove_with_all(id);
            }
            return DELETED_PER_COMMAND_MAX;
        }
        if self.delete_some_holders(id).is_some() {
            return DELETED_PER_COMMAND_MAX;
        }
        let Some((queue, context)) = self.change(id) else {
            self.context.halt("the end of a queue without it");
            return 0;
        };
        if queue.is_group() {
            let effort = queue.effort_to_remove(context);
            self.remove_with_all(id);
            return effort as usize;
        }
        let letters = queue.group.parked.unheld.len();
        let (mut removed, is_empty) = queue.purge_all(context);
        let held = queue.group.in_flight + queue.group.sessions.len() as u64;
        // An abandoned queue is meant to lose its own messages, but not the letters for its dead-letter target.
        let lost = if queue.expires() {
            0
        } else if !queue.is_abandoned() {
            removed
        } else if queue.settings.dead_letter.is_some() && context.has(AUTO_DELETE) {
            letters.saturating_sub(queue.group.parked.unheld.len()) as u64
        } else {
            0
        };
        if lost > 0 && context.has(PENDING_IS_USE) {
            context.events.push(Event::RemovedUnused {
                namespace: queue.namespace.clone().into(),
                name: queue.name.clone().into(),
                count: lost,
            });
        }
        self.recheck_parked(id);
        if !is_empty {
            return removed as usize;
        }
        if self
            .delete_some_statuses(id)
            .or_else(|| self.delete_some_bindings_to(RouteTarget::Queue(id)))
            .is_some()
        {
            return DELETED_PER_COMMAND_MAX;
        }
        let bindings = self.remove_with_all(id);
        if self.has(SHORT_ENTRIES) {
            removed = removed.saturating_add(bindings + held);
        }
        removed as usize
    }
}
