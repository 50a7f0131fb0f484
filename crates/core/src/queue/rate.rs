//! The rate limit of a queue: a token bucket, which is called its allowance.

use crate::context::ApplyContext;
use crate::context::timer::Timer;
use crate::data::id::LeaseTime;
use crate::data::limits::RATE_BURST_MS;
use crate::data::row::Allowance;
use crate::data::settings::Rate;
use crate::queue::Queue;

/// The tokens that one delivery costs. A rate of n per 1,000 s adds n tokens each ms.
const DELIVERY: u64 = 1_000_000;

impl Rate {
    /// The capacity of the token bucket, in tokens.
    fn burst(self) -> u64 {
        self.0.saturating_mul(RATE_BURST_MS).max(DELIVERY)
    }
}

impl Allowance {
    fn left(&self, rate: Rate, now: LeaseTime) -> u64 {
        let ms = now.0.saturating_sub(self.at.0);
        let came = ms.saturating_mul(rate.0);
        self.left.saturating_add(came).min(rate.burst())
    }
}

impl Queue {
    fn left(&self, rate: Rate, now: LeaseTime) -> u64 {
        let allowance = self.group.allowance.as_deref();
        allowance.map_or(rate.burst(), |allowance| allowance.left(rate, now))
    }

    /// How many messages the rate limit allows now. Returns 0 while the rate timer is pending, so that a `Receive` in the entry in which
    /// the timer fires cannot overtake the consumers that were already waiting.
    pub(crate) fn allowed(&self, now: LeaseTime) -> u64 {
        let Some(rate) = self.settings.rate else {
            return u64::MAX;
        };
        let allowance = self.group.allowance.as_deref();
        match allowance.is_some_and(|allowance| allowance.until.is_some()) {
            true => 0,
            false => self.left(rate, now) / DELIVERY,
        }
    }

    /// Deducts the tokens for `messages` deliveries from the rate limit's bucket.
    pub(crate) fn spend(&mut self, messages: u64, now: LeaseTime) {
        let Some(rate) = self.settings.rate else {
            return;
        };
        let left = self.left(rate, now);
        let allowance = self.group.allowance.get_or_insert_default();
        allowance.at = now;
        allowance.left = left.saturating_sub(messages.saturating_mul(DELIVERY));
    }

    /// Whether the rate allows a grant now. If not, a timer is set for a group, or for a queue that has ready messages.
    pub(crate) fn may_grant(&mut self, context: &mut ApplyContext) -> bool {
        let now = context.lease_now;
        let Some(rate) = self.settings.rate else {
            return true;
        };
        if self.allowed(now) > 0 {
            return true;
        }
        let left = self.left(rate, now);
        // A publish does not visit a group without consumers, so a group needs the timer before any message is ready.
        let is_wanted = self.group.ready.len() > 0 || self.is_group();
        if let Some(allowance) = self.group.allowance.as_deref_mut()
            && allowance.until.is_none()
            && is_wanted
        {
            let ms = DELIVERY.saturating_sub(left).div_ceil(rate.0.max(1));
            let until = now.plus_ms(ms);
            allowance.until = Some(until);
            let timer = Timer::Allowance(self.id);
            context.timers.insert((until, timer));
        }
        false
    }
}
