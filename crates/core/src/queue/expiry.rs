//! Computes when a queue's messages expire, and finds the first expired one. `dead_letters/expiry.rs` removes expired messages.

use crate::context::ApplyContext;
use crate::data::id::{Offset, WallTime};
use crate::data::limits;
use crate::queue::Queue;

impl Queue {
    /// The expiry time of a message that becomes ready at `from`, using the shorter of its own time to live and the queue's.
    pub(crate) fn expires_at(&self, own_ttl_ms: Option<u64>, from: WallTime) -> Option<WallTime> {
        let ttl = [own_ttl_ms, self.settings.message_ttl_ms];
        let shortest = ttl.into_iter().flatten().min()?;
        Some(from.plus_ms(shortest.min(limits::LONG_TTL_MS_MAX)))
    }

    /// The ready message that expired first.
    pub(crate) fn first_expired(
        &mut self,
        context: &mut ApplyContext,
    ) -> Option<(WallTime, Offset)> {
        let ready = &self.group.ready;
        let next_ready = |from| ready.at_or_after(from).map(|(found, _)| found);
        context
            .messages
            .first_expired(self.source, context.wall_now, next_ready)
    }

    /// Whether the queue must pause deliveries until later entries have removed its expired or trimmed messages, or finished its seek.
    pub(crate) fn is_behind(&mut self, context: &mut ApplyContext) -> bool {
        self.waits_for_sweep(context)
            || context.expired_left == 0
                && context.messages[self.source].expiries.len() > 0
                && self.first_expired(context).is_some()
    }

    /// Restarts the time to live of a redriven message, as if it had just arrived.
    pub(crate) fn renew_expiry(&mut self, at: Offset, context: &mut ApplyContext) {
        context.messages.remove_expiry(self.source, at, at.plus(1));
        if let Some(expires_at) = self.expires_at(None, context.wall_now) {
            context.messages.set_expiry(self.source, at, 1, expires_at);
        }
    }
}
