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
    /// True if they were given up, which after a nack holds for all of them or for none.
    pub(crate) fn fail(
        &mut self,
        id: QueueId,
        first: Offset,
        lease: &LeaseRow,
        delay_ms: Option<u64>,
        cause: Cause<'_>,
    ) -> bool {
        let (last, end) = (LastLease::of(first, lease), first.plus(lease.count.into()));
        let (mut at, mut gave_up) = (first, false);
        while at < end {
            let Some((queue, context)) = self.change(id) else {
                self.context.halt("a message failed without its queue");
                return false;
            };
            let (delivery, stop) =
                queue.failed_delivery(at, end, last.deliveries, cause.kind, context);
            let count = stop.0 - at.0;
            queue.note_failure(at, count, delivery, cause, context);
            match delivery {
                Delivery::Last(_) => {
                    self.give_up(id, at, count, Some(last), DeathReason::MaxDeliveries);
                    gave_up = true;
                }
                Delivery::Spared(_) => queue.retry(at, stop, last.uncounted(), delay_ms, context),
                Delivery::Retried(_) | Delivery::Ended => {
                    queue.retry(at, stop, last, delay_ms, context)
                }
            }
            at = stop;
        }
        gave_up
    }
}
