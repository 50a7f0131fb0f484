//! Queues over their limits give up their oldest messages. `queue/capacity.rs` says when a queue is over its limit.

use crate::data::event::GivenUp;
use crate::data::history::DeathReason;
use crate::data::id::{Offset, QueueId};
use crate::data::outcome::AcceptedRange;
use crate::data::settings::Overflow;
use crate::state::State;

impl State {
    pub(crate) fn has_limit(&self, id: QueueId) -> bool {
        let queue = self.queues.get(&id);
        queue.is_some_and(|queue| queue.settings.has_limit())
    }

    /// Adds the queue to `overfull` if it must evict messages to meet its limits.
    pub(crate) fn note_overfull(&mut self, id: QueueId) {
        let queue = self.queues.get(&id);
        if queue.is_some_and(|queue| queue.surplus(&self.context).is_some()) {
            self.overfull.insert(id);
        }
    }

    /// Rechecks a size-limited queue after a change: it may now be over its limit, or have room for waiting dead letters.
    pub(crate) fn recheck_limit(&mut self, id: QueueId) {
        self.note_overfull(id);
        self.wake_next_source(id);
    }

    /// Raises this entry's overflow budget by the number of messages published, so that queues keep up with publishes.
    pub(crate) fn shed_more_for(&mut self, accepted: &[AcceptedRange]) {
        let copies = accepted
            .iter()
            .map(|range| range.count as usize * range.queues as usize);
        let more = self.context.shed_besides_left.min(copies.sum());
        self.context.shed_besides_left -= more;
        self.context.shed_left += more;
    }

    /// Evicts the excess messages of each overfull queue, within the entry's budget. Returns whether any were evicted.
    pub(crate) fn shed(&mut self) -> bool {
        if self.context.shed_left == 0 {
            return false;
        }
        let overfull = core::mem::take(&mut self.overfull);
        let mut has_shed = false;
        for id in overfull {
            while let Some(offset) = self
                .queues
                .get(&id)
                .and_then(|queue| queue.surplus(&self.context))
            {
                if self.context.shed_left == 0 || self.context.broken.is_some() {
                    self.overfull.insert(id);
                    break;
                }
                self.context.shed_left -= 1;
                self.shed_one(id, offset);
                has_shed = true;
            }
        }
        has_shed
    }

    fn shed_one(&mut self, id: QueueId, offset: Offset) {
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        queue.take_out(offset, 1, context);
        if queue.settings.overflow == Overflow::DropHead {
            let reason = DeathReason::MaxLength;
            self.remove_given_up(id, offset, reason);
            self.context.tell_given_up(id, 1, reason, GivenUp::Dropped);
        } else {
            self.give_up(id, offset, 1, None, DeathReason::MaxLength);
        }
    }
}
