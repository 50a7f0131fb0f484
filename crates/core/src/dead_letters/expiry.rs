//! The end of messages that nobody took in time.
//!
//! Only ready ones expire: what somebody holds is his, and what waits, for whatever, is looked at when it is ready again.

use crate::context::ApplyContext;
use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::limits;
use crate::dead_letters::give_up::DeathReason;
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// Lets ready messages go whose time is over, the oldest time first and so many at most.
    pub(crate) fn expire_due(&mut self) {
        while self.context.broken.is_none()
            && let Some((due, id)) = self.context.next_to_expire()
        {
            let Some(queue) = self.queues.get_mut(&id) else {
                return self.context.halt("a time to live without its queue");
            };
            // Another queue may be first now: that the time of this one had come was an estimate.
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
            queue.group.take_out(offset, 1, context);
            // Others may have waited for just that.
            queue.group.became_ready = true;
        }
        self.give_up(id, offset, 1, None, DeathReason::Expired);
    }
}

impl ApplyContext {
    /// The first queue whose time has come, among those in which more may expire in this entry.
    fn next_to_expire(&self) -> Option<(WallTime, QueueId)> {
        let mut due = self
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

impl Queue {
    /// When a message that is ready from `from` on expires, with a time to live of its own or the queue's.
    pub(crate) fn expires_at(&self, own_ttl_ms: Option<u64>, from: WallTime) -> Option<WallTime> {
        let ttl = [own_ttl_ms, self.settings.message_ttl_ms];
        let shortest = ttl.into_iter().flatten().min()?;
        Some(from.plus_ms(shortest.min(limits::TTL_MS_MAX)))
    }

    /// The ready message that expired first.
    pub(crate) fn first_expired(
        &mut self,
        context: &mut ApplyContext,
    ) -> Option<(WallTime, Offset)> {
        let ready = &self.group.ready;
        let next_ready = |from| ready.at_or_after(from).map(|(found, _)| found);
        let expiries = &mut self.messages.expiries;
        expiries.first_due(context.wall_now, next_ready, self.id, &mut context.expiries)
    }

    /// Whether it has messages that should have expired, but this entry has done enough of that: it grants nothing until they are gone.
    pub(crate) fn is_behind(&mut self, context: &mut ApplyContext) -> bool {
        context.expired_left == 0
            && self.messages.expiries.len() > 0
            && self.first_expired(context).is_some()
    }

    /// A message that stays or comes here by somebody's decision lasts as long as those that come now.
    pub(crate) fn renew_expiry(&mut self, at: Offset, context: &mut ApplyContext) {
        let (id, times) = (self.id, &mut context.expiries);
        let expires_at = self.expires_at(None, context.wall_now);
        let expiries = &mut self.messages.expiries;
        expiries.remove(at, at.plus(1), id, times);
        if let Some(expires_at) = expires_at {
            expiries.insert(at, 1, expires_at, id, times);
        }
    }
}
