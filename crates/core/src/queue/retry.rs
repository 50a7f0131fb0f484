//! Requeues messages after a failed or released delivery, at once or after a backoff. `delivery/retry.rs` handles those with no retry left.

use crate::context::ApplyContext;
use crate::data::digest;
use crate::data::failure::FailureKind;
use crate::data::fate::FateKind;
use crate::data::id::{LeaseTime, Offset};
use crate::data::limits::JITTER_OFFSETS;
use crate::data::row::LeaseRow;
use crate::data::settings::RetryBackoff;
use crate::data::trace::Happened;
use crate::data::version::{
    CAREFUL_DELIVERY, DEFERRAL, ISOLATION_AFTER_SILENCE, UNCOUNTED_DELIVERIES,
};
use crate::group::settled::fence_minus_offset;
use crate::queue::Queue;
use crate::queue::failures::Delivery;

/// The delivery count and fence of an ended lease. All messages of a lease range share them.
#[derive(Clone, Copy)]
pub(crate) struct LastLease {
    /// The delivery count, without released deliveries.
    pub(crate) deliveries: u32,
    pub(crate) fence_minus_offset: u64,
    pub(crate) was_deferred: bool,
}

impl LastLease {
    /// The last lease of the messages in a lease range that begins at `first`.
    pub(crate) fn of(first: Offset, lease: &LeaseRow) -> Self {
        Self {
            deliveries: lease.delivery_count,
            fence_minus_offset: fence_minus_offset(lease.first_fence, first),
            was_deferred: lease.was_deferred,
        }
    }

    /// This lease, without counting it as a delivery.
    pub(crate) fn uncounted(self) -> Self {
        let deliveries = self.deliveries.saturating_sub(1);
        Self { deliveries, ..self }
    }
}

impl Queue {
    /// Decides whether the failed message at `first` is retried or given up. Also returns the end of the messages with the same answer.
    pub(crate) fn failed_delivery(
        &self,
        first: Offset,
        end: Offset,
        deliveries: u32,
        kind: FailureKind,
        context: &ApplyContext,
    ) -> (Delivery, Offset) {
        let max = self.settings.deliveries_max();
        if max == 0 || deliveries < max || self.group.seeking().is_some() {
            return (Delivery::Retried(deliveries), end);
        }
        // With a delivery limit of 1 there is no extra, isolated retry: the user asked for at most one attempt.
        let may_isolate = max > 1 && !self.settings.no_isolation;
        if kind.is_answer() || !may_isolate || !context.has(ISOLATION_AFTER_SILENCE) {
            return (Delivery::Last(deliveries), end);
        }
        match self.isolation(first, end, deliveries - 1, context) {
            (true, end) => (Delivery::Last(deliveries), end),
            (false, end) => (Delivery::Spared(deliveries), end),
        }
    }

    /// Puts failed messages back, to be ready after `delay_ms` or the queue's backoff.
    pub(crate) fn retry(
        &mut self,
        first: Offset,
        end: Offset,
        last: LastLease,
        delay_ms: Option<u64>,
        context: &mut ApplyContext,
    ) {
        let backoff = self.settings.backoff();
        if delay_ms.is_some() || !backoff.waits_after(last.deliveries) {
            return self.retry_after(first, end.0 - first.0, last, delay_ms.unwrap_or(0), context);
        }
        let mut at = first;
        while at < end {
            let Some((draw, alike_until)) = self.jitter_of(at, context) else {
                return context.halt("a leased message has no run");
            };
            let stop = end.min(alike_until);
            let delay_ms = backoff.delay_ms(last.deliveries, context.hash_seed, draw);
            self.retry_after(at, stop.0.saturating_sub(at.0), last, delay_ms, context);
            at = stop;
        }
    }

    fn retry_after(
        &mut self,
        first: Offset,
        count: u64,
        last: LastLease,
        delay_ms: u64,
        context: &mut ApplyContext,
    ) {
        let cut = self.drop_cut(first, count, context);
        context
            .fates
            .record(first, cut, FateKind::Cut, &self.settings);
        let (first, count, fate) = (first.plus(cut), count - cut, FateKind::Retried { delay_ms });
        context.fates.record(first, count, fate, &self.settings);
        self.put_back(first, count, last, delay_ms, context);
    }

    /// Returns (jitter seed of the message at `at`, end of the range that shares this seed). In version 1, each message has its own seed.
    fn jitter_of(&self, at: Offset, context: &ApplyContext) -> Option<(u64, Offset)> {
        if context.has(CAREFUL_DELIVERY) {
            let draw = at.0 / JITTER_OFFSETS;
            let end = draw.saturating_add(1).saturating_mul(JITTER_OFFSETS);
            return Some((draw, Offset(end)));
        }
        let message = context.messages[self.source].get(at)?;
        Some((message.id.0, at.plus(1)))
    }

    /// Requeues messages whose leases have ended, to be ready after `delay_ms`. Any that the stream has trimmed are dropped instead.
    pub(crate) fn put_back(
        &mut self,
        first: Offset,
        count: u64,
        last: LastLease,
        delay_ms: u64,
        context: &mut ApplyContext,
    ) {
        let cut = self.drop_cut(first, count, context);
        let (first, count) = (first.plus(cut), count - cut);
        if count == 0 {
            return;
        }
        self.remember_lease(first, count, last, context);
        let mut due = context.lease_now.plus_ms(delay_ms);
        if last.was_deferred || due == LeaseTime::NEVER && context.has(DEFERRAL) {
            due = LeaseTime::NEVER;
            self.leave_lines(first, first.plus(count), context);
        } else if delay_ms == 0 || self.has_owner_at(&context.messages, first) {
            return self.make_ready(first, count, last.deliveries, context);
        }
        self.group.delay(first, count, due, context);
        self.add_unready(&context.messages, first, count);
    }

    /// Puts the messages of a released lease range back, to be ready after `delay_ms`. The delivery is not counted.
    pub(crate) fn take_back(
        &mut self,
        first: Offset,
        lease: &LeaseRow,
        delay_ms: u64,
        context: &mut ApplyContext,
    ) {
        let last = LastLease::of(first, lease).uncounted();
        let count = u64::from(lease.count);
        context.trace_leases(self.id, first, count, Happened::Released);
        let (mut at, end) = (first, first.plus(count));
        while let Some(cancelled) = self.first_cancelled(at, end, context) {
            self.put_back(at, cancelled.0 - at.0, last, delay_ms, context);
            self.remove_cancelled(cancelled, context);
            at = cancelled.plus(1);
        }
        self.put_back(at, end.0 - at.0, last, delay_ms, context);
    }

    /// Remembers the last lease of messages that stay in the queue.
    pub(crate) fn remember_lease(
        &mut self,
        first: Offset,
        count: u64,
        last: LastLease,
        context: &ApplyContext,
    ) {
        if last.deliveries > 0 || context.has(UNCOUNTED_DELIVERIES) {
            self.group.returned.insert(first, count, last.deliveries);
        }
        // Do not remember a lease granted behind an earlier message of its key: that message may be redelivered, so a late settlement must fail.
        // Such leases arrive here one at a time, so checking `first` is enough.
        if context.has(CAREFUL_DELIVERY) && !self.group.keys.is_follower(first) {
            self.group
                .left
                .insert(first, count, last.fence_minus_offset);
        }
    }
}

impl RetryBackoff {
    /// Whether the retry is delayed after delivery number `delivery_count` has failed.
    pub(crate) fn waits_after(&self, delivery_count: u32) -> bool {
        self.base_ms > 0 && !(self.first_at_once && delivery_count <= 1)
    }

    /// The delay in ms after delivery number `delivery_count` (from 1) has failed. `draw` seeds the jitter: equal values give equal jitter.
    #[must_use]
    pub fn delay_ms(&self, delivery_count: u32, hash_seed: u64, draw: u64) -> u64 {
        if !self.waits_after(delivery_count) {
            return 0;
        }
        let delay = self.delay_before_jitter_ms(delivery_count - u32::from(self.first_at_once));
        let jitter = u128::from(delay) * u128::from(self.jitter_percent.min(100)) / 100;
        let jitter = u64::try_from(jitter).unwrap_or(delay);
        let hash = digest::word(digest::word(0, hash_seed), draw);
        delay - hash % jitter.saturating_add(1)
    }

    /// Computes the exponential delay in fixed point, with 32 fractional bits, so that rounding does not stop a small delay from growing.
    fn delay_before_jitter_ms(&self, delivery_count: u32) -> u64 {
        let max = u128::from(self.max_ms) << 32;
        let mut delay = (u128::from(self.base_ms) << 32).min(max);
        let next = |delay: u128| (delay * u128::from(self.factor_percent) / 100).min(max);
        // The loop is short even for a large count: it stops once the delay reaches the maximum, or at once if the factor is 1.
        for _ in 1..delivery_count {
            let grown = next(delay);
            if grown == delay {
                break;
            }
            delay = grown;
        }
        u64::try_from(delay >> 32).unwrap_or(self.max_ms)
    }
}

#[cfg(test)]
mod tests {
    use std::vec;

    use super::*;
    use crate::command::SettleKind;
    use crate::data::row::{Row, RowKey};
    use crate::data::settings::QueueSettings;
    use crate::stories::script::*;
    use crate::{SessionId, limits};

    const DOUBLING: RetryBackoff = RetryBackoff {
        base_ms: 100,
        factor_percent: 200,
        max_ms: 1_000,
        jitter_percent: 0,
        first_at_once: false,
    };

    #[test]
    fn delays_grow_up_to_the_longest() {
        let delay = |n| DOUBLING.delay_ms(n, 7, 1);
        assert_eq!(
            [1, 2, 3, 4, 5, u32::MAX].map(delay),
            [100, 200, 400, 800, 1_000, 1_000]
        );
        let slow = RetryBackoff {
            base_ms: 1,
            factor_percent: 101,
            ..DOUBLING
        };
        assert_eq!(slow.delay_ms(71, 7, 1), 2);
        let longest = RetryBackoff {
            base_ms: limits::DELAY_MS_MAX,
            factor_percent: 10_000,
            max_ms: limits::DELAY_MS_MAX,
            jitter_percent: 0,
            first_at_once: false,
        };
        assert_eq!(longest.delay_ms(u32::MAX, 7, 1), limits::DELAY_MS_MAX);
    }

    #[test]
    fn the_first_retry_may_come_at_once() {
        let backoff = RetryBackoff {
            first_at_once: true,
            ..DOUBLING
        };
        let delay = |n| backoff.delay_ms(n, 7, 1);
        assert_eq!([1, 2, 3, 9].map(delay), [0, 100, 200, 1_000]);
        let none = |n| RetryBackoff::NO_WAIT.delay_ms(n, 7, 1);
        assert_eq!([1, 2, 9].map(none), [0, 0, 0]);
    }

    #[test]
    fn jitter_takes_off_up_to_its_share_and_differs() {
        let backoff = RetryBackoff {
            jitter_percent: 50,
            ..DOUBLING
        };
        let delays = (1..100).map(|draw| backoff.delay_ms(1, 7, draw));
        let delays: alloc::collections::BTreeSet<u64> = delays.collect();
        assert!(delays.iter().all(|delay| (50..=100).contains(delay)));
        assert!(delays.len() > 30);
    }

    #[test]
    fn what_fails_together_comes_back_in_few_pieces() {
        let mut script = Script::newest();
        script.run(create("q", QueueSettings::default()));
        script.run(attach("q", 1, limits::PREFETCH_MAX));
        script.run(publish("q", 1_000));
        script.run(publish("q", 1_000));
        let nack = SettleKind::Nack { delay_ms: None };
        script.settle(vec![range(0, 2_000, 1, nack)]);
        assert_eq!(script.state.held(SessionId(1)).len(), 2);
        script.settle(vec![range(0, 2_000, 2_001, nack)]);
        assert_eq!(script.counts("q"), [0, 2_000, 0, 0]);
        let rows = script.state.rows();
        let spans = rows.iter().filter_map(|row| match row {
            (RowKey::DelayedSpans(..), Row::Spans(spans)) => Some(spans.len()),
            _ => None,
        });
        assert_eq!(spans.sum::<usize>(), 8);
        let delay = script.state.next_deadline().unwrap().0;
        assert!((750..1_000).contains(&delay), "{delay}");
    }
}
