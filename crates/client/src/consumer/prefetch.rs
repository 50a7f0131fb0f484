//! Adaptive prefetch, for a worker with no explicit prefetch: it follows the speed of the handlers. Does no IO.
//!
//! Slow handlers get no messages in advance, so that an idle process can take them instead. Fast handlers would spend most of their time
//! waiting for the cluster, so a little work is prefetched for them. Each change of the prefetch costs a command in the cluster's log,
//! so only large changes are made.

use std::collections::HashSet;
use std::time::Duration;

/// How long a buffered message may wait for a handler before all buffered messages are released.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(1);
/// How many round trips the prefetched work should last, within the two bounds below.
const ROUND_TRIPS_AHEAD: u32 = 4;
const WORK_AHEAD_MIN: Duration = Duration::from_millis(40);
const WORK_AHEAD_MAX: Duration = Duration::from_millis(400);
/// The maximum number of messages beyond the concurrency.
const AHEAD_MAX: u32 = 256;
/// The maximum bytes of the messages beyond the concurrency.
const AHEAD_BYTES_MAX: u64 = 16 << 20;
/// The extra byte credit per running handler. It equals a node's default limit on the size of a body.
const HANDLER_BYTES: u64 = 1 << 20;
/// How many handlers must have ended before the prefetch changes.
const SAMPLES_MIN: u32 = 8;
/// The largest factor by which the prefetch grows in one step.
const GROWTH_MAX: u32 = 8;

const _: () = assert!(WORK_AHEAD_MAX.as_millis() * 2 < WAIT_MAX.as_millis());

/// The limits on a stream's unsettled deliveries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Credit {
    pub(super) messages: u32,
    pub(super) bytes: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct AdaptivePrefetch {
    concurrency: u32,
    prefetch: u32,
    /// The highest prefetch since the buffered messages were last released.
    peak: u32,
    /// The number of handler calls finished since the prefetch was last evaluated; `worked` is their total time.
    samples: u32,
    worked: Duration,
    /// The smoothed time from a settlement to its answer.
    round_trip: Duration,
    /// Whether the credit includes a byte limit. `false` while the cluster is being upgraded from release 0.1.0, since it refuses one then.
    limits_bytes: bool,
    /// The offsets of released messages, which must be redelivered before newer ones are handled: see [`Self::overtakes`].
    released: HashSet<u64>,
    /// An upper bound on the deliveries still in transit that were sent before the buffered messages were released.
    late_max: u32,
}

impl AdaptivePrefetch {
    pub(crate) fn new(concurrency: u32) -> Self {
        Self {
            concurrency,
            prefetch: concurrency,
            peak: concurrency,
            samples: 0,
            worked: Duration::ZERO,
            round_trip: Duration::ZERO,
            limits_bytes: true,
            released: HashSet::new(),
            late_max: 0,
        }
    }

    pub(super) fn credit(&self) -> Credit {
        let is_limited = self.limits_bytes && self.prefetch > self.concurrency;
        let bytes = AHEAD_BYTES_MAX + u64::from(self.concurrency) * HANDLER_BYTES;
        Credit {
            messages: self.prefetch,
            bytes: is_limited.then_some(bytes),
        }
    }

    /// Drops the limit of bytes. Returns `false` if it was already dropped.
    pub(super) fn stop_limiting_bytes(&mut self) -> bool {
        std::mem::take(&mut self.limits_bytes)
    }

    /// Records how long the answer to a settlement took.
    pub(super) fn answered(&mut self, round_trip: Duration) {
        self.round_trip = (self.round_trip * 7 + round_trip.min(WORK_AHEAD_MAX)) / 8;
    }

    /// Records how long a handler took, and adjusts the prefetch once there are enough samples.
    pub(super) fn handled(&mut self, took: Duration) {
        self.samples += 1;
        self.worked = self.worked.saturating_add(took);
        let is_overdue = self.prefetch > self.concurrency && self.worked >= self.work_max();
        if self.samples < self.prefetch.max(SAMPLES_MIN) && !is_overdue {
            return;
        }
        let wanted = self.wanted().min(self.prefetch * GROWTH_MAX);
        let ahead = self.prefetch - self.concurrency;
        let wanted_ahead = wanted - self.concurrency;
        if wanted_ahead >= 2 * ahead || 2 * wanted_ahead < ahead {
            self.prefetch = wanted;
            self.peak = self.peak.max(wanted);
        }
        (self.samples, self.worked) = (0, Duration::ZERO);
    }

    /// Lowers the prefetch, because a message has waited too long.
    pub(super) fn fall_back(&mut self) {
        self.prefetch = self.concurrency;
        (self.samples, self.worked) = (0, Duration::ZERO);
    }

    /// Records that the buffered messages at `offsets` are being released. Call it after `fall_back`.
    pub(super) fn releasing(&mut self, offsets: impl Iterator<Item = u64>) {
        let peak = std::mem::replace(&mut self.peak, self.concurrency);
        if self.concurrency == 1 {
            self.released.extend(offsets);
            self.late_max = peak;
        }
    }

    /// Whether a new delivery would overtake released messages, and so must be released too, to keep the order for a single handler.
    ///
    /// Deliveries may have been in transit when older ones were released, and no frame marks the last of them. But with a prefetch of 1,
    /// a released message is redelivered only after all those in transit are settled, so its return marks the end.
    pub(super) fn overtakes(&mut self, offset: u64) -> bool {
        let overtakes = self.late_max > 0 && self.released.insert(offset);
        if overtakes {
            self.late_max -= 1;
        } else {
            self.late_max = 0;
            self.released.clear();
        }
        overtakes
    }

    /// The total handler time after which the prefetch is evaluated, even with fewer than `SAMPLES_MIN` samples.
    fn work_max(&self) -> Duration {
        WAIT_MAX * self.concurrency
    }

    fn wanted(&self) -> u32 {
        let work_ahead = self.round_trip * ROUND_TRIPS_AHEAD;
        let work_ahead = work_ahead.clamp(WORK_AHEAD_MIN, WORK_AHEAD_MAX);
        let mean = self.worked / self.samples;
        if mean >= work_ahead {
            return self.concurrency;
        }
        let ahead = (work_ahead * self.concurrency).as_nanos() / mean.as_nanos().max(1);
        self.concurrency + u32::try_from(ahead).map_or(AHEAD_MAX, |ahead| ahead.min(AHEAD_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates `handlers` handler calls of `each_ms` each, and returns the values that the prefetch goes through.
    fn work(prefetch: &mut AdaptivePrefetch, handlers: u32, each_ms: u64) -> Vec<u32> {
        let mut seen = vec![prefetch.credit().messages];
        for _ in 0..handlers {
            prefetch.handled(Duration::from_millis(each_ms));
            seen.push(prefetch.credit().messages);
        }
        seen.dedup();
        seen
    }

    #[test]
    fn only_quick_handlers_get_messages_ahead() {
        for (concurrency, each_ms, expected) in [
            (1, 0, vec![1, 8, 64, 257]),
            (1, 10, vec![1, 5]),
            (1, 50, vec![1]),
            (16, 1, vec![16, 128, 272]),
            (16, 60_000, vec![16]),
            (10_000, 0, vec![10_000, 10_256]),
        ] {
            let mut prefetch = AdaptivePrefetch::new(concurrency);
            assert_eq!(work(&mut prefetch, 30_000, each_ms), expected);
        }
    }

    #[test]
    fn a_cluster_that_is_far_away_makes_more_handlers_quick() {
        let mut prefetch = AdaptivePrefetch::new(1);
        (0..100).for_each(|_| prefetch.answered(Duration::from_millis(60)));
        assert_eq!(work(&mut prefetch, 100, 50), [1, 5]);
    }

    #[test]
    fn work_that_becomes_slow_ends_the_prefetch_and_its_limit_of_bytes() {
        let mut prefetch = AdaptivePrefetch::new(1);
        work(&mut prefetch, 80, 0);
        assert_eq!(prefetch.credit().bytes, Some(17 << 20));
        assert_eq!(work(&mut prefetch, 10, 100), [257, 1]);
        assert_eq!(prefetch.credit().bytes, None);
    }

    #[test]
    fn what_was_on_its_way_does_not_overtake_what_was_released() {
        let mut prefetch = AdaptivePrefetch::new(1);
        work(&mut prefetch, 8, 0);
        prefetch.fall_back();
        prefetch.releasing([2, 3].into_iter());
        assert_eq!(prefetch.credit().messages, 1);
        let passed_on = [4, 5, 2, 3, 4, 5, 6].map(|offset| prefetch.overtakes(offset));
        assert_eq!(passed_on, [true, true, false, false, false, false, false]);
    }

    #[test]
    fn it_works_again_if_others_took_what_was_released() {
        let mut prefetch = AdaptivePrefetch::new(1);
        work(&mut prefetch, 8, 0);
        prefetch.fall_back();
        prefetch.releasing([2].into_iter());
        let passed_on = (3..100).filter(|offset| prefetch.overtakes(*offset));
        assert_eq!(passed_on.count(), 8);
    }
}
