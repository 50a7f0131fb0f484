//! After a failed delivery the message is tried again (`queue/retry.rs`), or given up (`dead_letters`).

use crate::data::fate::FateKind;
use crate::data::history::DeathReason;
use crate::data::id::{Offset, QueueId};
use crate::data::row::LeaseRow;
use crate::queue::failures::{Cause, Delivery};
use crate::queue::retry::LastLease;
use crate::state::State;

impl State {
    /// Handles the failure of an ended lease range. Messages with deliveries left are retried after `delay_ms` or the queue's backoff, and
    /// the others are given up. Returns whether any was given up or cancelled; after a nack that is all or none.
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
            let cancelled = queue.first_cancelled(at, end, context);
            if cancelled == Some(at) {
                (context.fates).record(at, 1, FateKind::Cancelled, &queue.settings);
                queue.remove_cancelled(at, context);
                (at, gave_up) = (at.plus(1), true);
                continue;
            }
            let end = cancelled.unwrap_or(end);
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
