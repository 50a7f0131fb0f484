//! Bounds the dead letters that have no route, so that a queue's limit still protects the disk. [`Expendable`] has the rules.

use crate::data::event::GivenUp;
use crate::data::history::DeathReason;
use crate::data::id::{Offset, QueueId};
use crate::data::limits::UNROUTED_LETTERS_MAX;
use crate::data::row::Expendable;
use crate::data::version::BOUNDED_UNROUTED_LETTERS;
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// Whether a message that `queue` gives up now may be dropped later.
    pub(super) fn expendable(&self, queue: &Queue, reason: DeathReason) -> Expendable {
        let is_expendable = self.has(BOUNDED_UNROUTED_LETTERS)
            && queue.settings.rules().bounds_parked_apart
            && queue.settings.has_limit()
            && !reason.is_by_consumer();
        match is_expendable {
            true => Expendable::IfUnrouted,
            false => Expendable::No,
        }
    }

    /// Whether the queue's dead-letter target is a queue that does not exist.
    pub(super) fn lacks_target(&self, queue: &Queue) -> bool {
        let target = queue.settings.dead_letter.as_ref();
        let name = target.and_then(|target| target.to_queue());
        name.is_some_and(|name| self.find_target(&queue.namespace, name).is_err())
    }

    /// Records whether a parked letter has no route. That may drop the oldest such letter.
    pub(crate) fn mark_letter(&mut self, id: QueueId, offset: Offset, is_unrouted: bool) {
        let row = (self.queues.get(&id)).and_then(|queue| queue.group.parked.get(offset));
        let changes = row.is_some_and(|row| match row.expendable {
            Expendable::No => false,
            Expendable::IfUnrouted => is_unrouted,
            Expendable::Yes => !is_unrouted,
        });
        if !changes {
            return;
        }
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        queue.group.parked.mark(offset, is_unrouted);
        let parked = &queue.group.parked;
        if is_unrouted
            && parked.unrouted.len() > UNROUTED_LETTERS_MAX
            && queue.settings.has_limit()
            && let Some(oldest) = parked.unrouted.first().copied()
            && let Some(row) = parked.get(oldest)
        {
            queue.take_out(oldest, 1, context);
            self.remove_given_up(id, oldest, row.reason);
            (self.context).tell_given_up(id, 1, row.reason, GivenUp::Dropped);
        }
    }
}
