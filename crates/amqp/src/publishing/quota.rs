//! A channel without confirms hears no refusal. So at a full quota it waits, as it does at a short disk, and tries again.

use std::task::{Context, Poll, ready};

use ticketrail_broker::AuthorizedBroker;
use ticketrail_core::command::Allowance;
use ticketrail_core::{Quota, QuotaUse};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

use crate::limits::{QUOTA_LOOK_EVERY, QUOTA_RETRY_EVERY};
use crate::shared::{Counted, Shared};

/// The wait of one channel. It ends when a retry is stored.
pub(super) struct QuotaWait<'a> {
    shared: &'a Shared,
    looks: Interval,
    /// The time and the quota of the last refusal; `None` once it is worth trying again.
    refused: Option<(Instant, Option<(Quota, QuotaUse)>)>,
    _channel: Counted<'a>,
    deliveries: Counted<'a>,
}

/// How far a channel's messages may exceed the quota. A worker publishes its result before its ack frees room. Frameworks do that on
/// a second connection, where only a nack would stop them: without confirms, their acks pass the waiting result.
pub(super) fn allowance(shared: &Shared, holds_deliveries: bool, has_confirms: bool) -> Allowance {
    if holds_deliveries {
        Allowance::Whole
    } else if has_confirms && shared.unsettled.with_neighbours() > 0 {
        Allowance::Half
    } else {
        Allowance::HalfIfTemporary
    }
}

impl<'a> QuotaWait<'a> {
    pub(super) fn new(shared: &'a Shared, reason: &str) -> Self {
        let mut looks = interval_at(Instant::now() + QUOTA_LOOK_EVERY, QUOTA_LOOK_EVERY);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            shared,
            looks,
            refused: None,
            _channel: shared.quota_waits.begin(reason),
            deliveries: shared.quota_waits.deliveries.add(0),
        }
    }

    pub(super) fn note_refusal(&mut self, broker: &AuthorizedBroker) {
        let quota = broker.byte_quota(self.shared.topology.namespace());
        self.refused = Some((Instant::now(), quota));
    }

    pub(super) fn may_retry(&self) -> bool {
        self.refused.is_none()
    }

    /// Ready when a retry may succeed. Each one is written to the log, so this looks at the node's own state first.
    pub(super) fn poll(
        &mut self,
        broker: &AuthorizedBroker,
        deliveries: usize,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        self.deliveries = self.shared.quota_waits.deliveries.add(deliveries);
        while let Some((at, before)) = self.refused {
            ready!(self.looks.poll_tick(cx));
            let now = broker.byte_quota(self.shared.topology.namespace());
            let has_more_room = before.zip(now).is_none_or(|(before, now)| {
                now.0.max_bytes > before.0.max_bytes || now.1.bytes < before.1.bytes
            });
            if has_more_room || at.elapsed() >= QUOTA_RETRY_EVERY {
                self.refused = None;
            }
        }
        Poll::Ready(())
    }
}
