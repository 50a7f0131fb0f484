//! Gives up messages whose time to live is over.
//!
//! Only ready messages expire. A message that is leased, delayed or parked is looked at when it is ready again.

use crate::context::ApplyContext;
use crate::data::history::DeathReason;
use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::limits;
use crate::state::State;

impl State {
    /// Gives up expired ready messages, earliest deadline first, up to the entry's limit.
    pub(crate) fn expire_due(&mut self) {
        while self.context.broken.is_none()
            && let Some((due, id)) = self.context.next_to_expire()
        {
            let Some(queue) = self.queues.get_mut(&id) else {
                return self.context.halt("a time to live without its queue");
            };
            // `due` was only an estimate. If the actual expiry differs, loop again: another queue may now be first.
            if let Some((at, offset)) = queue.first_expired(&mut self.context)
                && at == due
            {
                self.context.count_expired(id);
                self.expire_message(id, offset);
            }
        }
    }

    fn expire_message(&mut self, id: QueueId, offset: Offset) {
        if let Some((queue, context)) = self.change(id) {
            queue.take_out(offset, 1, context);
            // Wake any waiting `Receive`: it got nothing while the queue still had expired messages.
            queue.group.became_ready = true;
        }
        self.give_up(id, offset, 1, None, DeathReason::Expired);
    }
}

impl ApplyContext {
    /// The earliest (expiry time, queue) that has been reached, among the queues that have expiry budget left in this entry.
    fn next_to_expire(&self) -> Option<(WallTime, QueueId)> {
        let mut due = self
            .messages
            .expiries
            .iter()
            .copied()
            .take_while(|(due, _)| *due <= self.wall_now);
        match (self.expired_left, self.expired_besides_left) {
            (0, 0) => None,
            (0, _) => due.find(|(_, id)| self.expired.get(id) < Some(&limits::EXPIRED_SHARE)),
            _ => due.next(),
        }
    }

    fn count_expired(&mut self, id: QueueId) {
        *self.expired.entry(id).or_default() += 1;
        match self.expired_left {
            0 => self.expired_besides_left -= 1,
            _ => self.expired_left -= 1,
        }
    }
}
