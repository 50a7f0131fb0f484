//! Deliveries that return to their queue: which of them count as failed, and which wait.
//!
//! Failures count without a delivery limit too, so that operators see a poison message. The limit is looked up each time, so that a change
//! reaches running consumers.

use std::collections::BTreeSet;
use std::mem;
use std::time::Duration;

use ticketrail_broker::ConsumerLoad;

use super::subscription::{Source, Subscription, Verdict};
use super::{Consuming, Unsettled};
use crate::limits::{REQUEUE_DELAY, REQUEUE_DELAY_MAX};

impl Subscription {
    /// Whether the client is told a message's count of deliveries. A quorum queue tells it even without a limit.
    pub(super) fn shows_count(&self) -> bool {
        self.is_quorum || self.load().has_delivery_limit
    }

    /// How long a requeued message waits, which is at least `delay`.
    pub(super) fn requeue_delay(&self, delivery: &Unsettled<'_>, delay: Duration) -> Duration {
        let load = self.load();
        match (load.has_delivery_limit, self.is_quorum) {
            // RabbitMQ requeues at the back of such a queue, so that a message which always fails blocks no other. Here a message keeps
            // its place, so it waits instead, twice as long each time.
            (false, true) if load.ready > 0 && delivery.delivery_count > 1 => {
                let times = 2_u32.saturating_pow(delivery.delivery_count - 2);
                REQUEUE_DELAY.saturating_mul(times).min(REQUEUE_DELAY_MAX)
            }
            _ => delay,
        }
    }

    fn load(&self) -> ConsumerLoad {
        match &self.source {
            Source::Queue(consumer) => consumer.load().unwrap_or_default(),
            Source::Stream(_) => ConsumerLoad::default(),
        }
    }
}

impl Consuming<'_> {
    /// Begins to end all sessions, which requeues what is unsettled.
    ///
    /// A program that fails on a message often closes cleanly. So a quorum queue counts all deliveries, as in RabbitMQ, and another queue
    /// counts each consumer's oldest. Nothing counts if the node has ended the channel for a reason of its own.
    pub(crate) fn close(&mut self) {
        let unsettled = mem::take(&mut self.ledger).into_deliveries();
        let counts = !self.is_dismissed && !self.shared.is_dismissed();
        let mut met = BTreeSet::new();
        for delivery in unsettled.filter(|_| counts) {
            let is_oldest = met.insert(delivery.subscription);
            if let Some(one) = self.change(delivery.subscription)
                && (one.is_quorum || is_oldest)
            {
                // Otherwise the message would come straight back to this consumer.
                one.set_credit(0);
                one.settle(&delivery, Verdict::Abandon);
            }
        }
        self.change_each(Subscription::close);
    }
}
