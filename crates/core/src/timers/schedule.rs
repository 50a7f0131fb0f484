//! Messages that were published with a delay: they keep their place in the queue, and are ready when their time comes.

use crate::data::id::{MessageId, Offset};
use crate::messages::store::MessageStore;
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// Makes up to `max` messages ready whose time has come. Returns how many.
    pub(crate) fn fire_scheduled(&mut self, max: usize) -> usize {
        let now = self.context.wall_now;
        let mut fired = 0;
        while fired < max
            && self.context.broken.is_none()
            && let Some((due, id)) = self.context.scheduled.first().copied()
            && due <= now
        {
            let Some(queue) = self.queues.get_mut(&id) else {
                self.context.halt("a delay without its queue");
                break;
            };
            let (scheduled, times) = (&mut queue.group.scheduled, &mut self.context.scheduled);
            let found = scheduled.first_due(now, Some, id, times);
            // `due` was only an estimate. If the message's real time differs, loop again, since another queue may now come first.
            if let Some((at, offset)) = found
                && at == due
                && let Some((queue, context)) = self.change(id)
            {
                queue.take_out(offset, 1, context);
                match queue.kept {
                    Some(kept) => queue.keep_delayed(kept, offset, context),
                    None => queue.make_ready(offset, 1, 0, context),
                }
                queue.note_arrival(context);
                self.hand_out();
                fired += 1;
            }
        }
        fired
    }
}

impl Queue {
    /// Finds a delayed message by binary search. Only publishes add delayed messages, so their ids grow with their offsets.
    pub(crate) fn find_scheduled(&self, store: &MessageStore, id: MessageId) -> Option<Offset> {
        let (mut from, mut end) = (Offset(0), store[self.source].next_offset);
        while from < end {
            let middle = from.plus((end.0 - from.0) / 2);
            let scheduled = self.group.scheduled.at_or_after(middle);
            let Some((found, ..)) = scheduled.filter(|(found, ..)| *found < end) else {
                end = middle;
                continue;
            };
            let there = store[self.source].get(found)?.id;
            if there == id {
                return Some(found);
            }
            if there < id {
                from = found.plus(1);
            } else {
                end = middle;
            }
        }
        None
    }
}
