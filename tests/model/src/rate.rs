//! How fast a queue grants its messages.

use ticketrail_core::{LeaseTime, QueueId, limits};

use super::state::{Model, Queue};

/// One delivery, in the parts that are counted.
const ONE: u64 = 1_000_000;

impl Model {
    /// Time passes, and the stores of deliveries fill up.
    pub(super) fn fill_up(&mut self, passed_ms: u64) {
        for queue in self.queues.values_mut() {
            if let Some(rate) = queue.settings.rate {
                // So many in 1,000 s are so many millionths in a ms.
                queue.allowed = (queue.allowed + rate.0 * passed_ms).min(queue.allowed_at_most());
            }
        }
    }

    /// Without a delivery nobody is granted anything, until a timer says that there is one again.
    pub(super) fn slow_down(&mut self, id: QueueId) {
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        let is_ready = queue.messages.iter().any(super::Message::is_ready);
        if (is_ready || queue.group.is_some()) && queue.slowed_until.is_none() {
            queue.slowed_until = queue.next_allowed(now);
        }
    }
}

impl Queue {
    /// A new rate begins with all that may be saved up.
    pub(super) fn allowed_at_most(&self) -> u64 {
        let rate = self.settings.rate.map_or(0, |rate| rate.0);
        ONE.max(rate * limits::RATE_BURST_MS)
    }

    /// How many messages it may grant now.
    pub(super) fn deliveries_allowed(&self) -> usize {
        match self.settings.rate {
            Some(_) if self.slowed_until.is_some() => 0,
            Some(_) => usize::try_from(self.allowed / ONE).expect("at most a tenth of a second"),
            None => usize::MAX,
        }
    }

    /// When it has a delivery again; none if it has one.
    fn next_allowed(&self, now: LeaseTime) -> Option<LeaseTime> {
        let rate = self.settings.rate?.0;
        let missing = ONE.checked_sub(self.allowed).filter(|some| *some > 0)?;
        Some(now.plus_ms(missing.div_ceil(rate)))
    }

    /// A message was granted.
    pub(super) fn use_delivery(&mut self) {
        if self.settings.rate.is_some() {
            self.allowed -= ONE;
        }
    }
}
