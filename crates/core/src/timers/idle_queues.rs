//! Deletes expired queues. Their expiry time is set in `queue/ending.rs`.

use crate::data::event::Event;
use crate::data::id::QueueId;
use crate::data::limits::DELETED_PER_COMMAND_MAX;
use crate::data::version::{PENDING_IS_USE, SHORT_ENTRIES};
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
        let waits_for_target =
            queue.settings.dead_letter.is_some() && !queue.group.parked.unheld.is_empty();
        let mut jobs = self.jobs.values();
        queue.group.waiting() > 0
            || queue.settings.paused
            || waits_for_target
            || queue.message_count(&self.context.messages) > 0
                && jobs.any(|job| job.queue == queue.id && !job.has_ended())
    }

    /// Deletes an expired queue, unless it is in use. Returns how many messages and bindings were removed.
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
        if queue.is_group() {
            let effort = queue.effort_to_remove();
            self.remove_with_all(id);
            return effort as usize;
        }
        let (mut removed, is_empty) = queue.purge_all(context);
        if is_shared && removed > 0 {
            context.events.push(Event::RemovedUnused {
                namespace: queue.namespace.clone().into(),
                name: queue.name.clone().into(),
                count: removed,
            });
        }
        self.recheck_parked(id);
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
