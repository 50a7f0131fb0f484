//! After a failed delivery the message is tried again (`queue/retry.rs`), or given up (`dead_letters`).

use crate::data::history::DeathReason;
use crate::data::id::{Offset, QueueId};
use crate::data::row::LeaseRow;
use crate::queue::failures::{Cause, Delivery};
use crate::queue::retry::LastLease;
use crate::state::State;

impl State {
    /// A delivery of these messages failed: they are given up if it was their last one, or else
    /// put back, to be ready after `delay_ms` or the queue's backoff. They are in no state now.
    /// True if they were given up.
    pub(crate) fn fail(
        &mut self,
        id: QueueId,
        first: Offset,
        lease: &LeaseRow,
        delay_ms: Option<u64>,
        cause: Cause<'_>,
    ) -> bool {
        let Some((queue, context)) = self.change(id) else {
            self.context.halt("a message failed without its queue");
            return false;
        };
        let last = LastLease::of(first, lease);
        let count = u64::from(lease.count);
        let max = queue.settings.deliveries_max();
        if max != 0 && last.deliveries >= max && queue.group.seeking().is_none() {
            queue.note_failure(
                first,
                count,
                Delivery::Last(last.deliveries),
                cause,
                context,
            );
            self.give_up(id, first, count, Some(last), DeathReason::MaxDeliveries);
            return true;
        }
        queue.note_failure(
            first,
            count,
            Delivery::Retried(last.deliveries),
            cause,
            context,
        );
        let backoff = queue.settings.backoff();
        if delay_ms.is_some() || !backoff.waits_after(last.deliveries) {
            queue.put_back(first, count, last, delay_ms.unwrap_or(0), context);
            return false;
        }
        let end = first.plus(count);
        let mut at = first;
        while at < end {
            let Some((draw, alike_until)) = queue.jitter_of(at, context) else {
                context.halt("a leased message has no run");
                return false;
            };
            let stop = end.min(alike_until);
            let count = stop.0.saturating_sub(at.0);
            let delay_ms = backoff.delay_ms(last.deliveries, context.hash_seed, draw);
            queue.put_back(at, count, last, delay_ms, context);
            at = stop;
        }
        false
    }
}
