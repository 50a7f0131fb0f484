//! The numbers of one work queue, stream or group, or those of many added up.

use ticketrail_broker::WorkerCounts;
use ticketrail_core::row::Counters;
use ticketrail_core::view::QueueView;

use super::names::Metric;
use super::streams::{Kept, Lag};
use super::workers;

/// The metric values of one work queue, stream or group, or the sum of many.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Numbers {
    pub(super) ready: u64,
    pub(super) in_flight: u64,
    pub(super) delayed: u64,
    pub(super) parked: u64,
    /// The parked messages that wait for their dead-letter target.
    pub(super) waiting_dead_letters: u64,
    pub(super) bytes: u64,
    pub(super) consumers: u64,
    /// The workers on this node only.
    pub(super) workers: WorkerCounts,
    pub(super) failing: u64,
    pub(super) keys: u64,
    pub(super) waiting_for_key: u64,
    pub(super) held_keys: u64,
    pub(super) deduplication_ids: u64,
    pub(super) kept_results: u64,
    pub(super) result_bytes: u64,
    pub(super) paused: u64,
    /// The timestamp of the oldest ready message, in milliseconds since 1970.
    pub(super) oldest_ready: Option<u64>,
    /// The age of the oldest lease, in milliseconds on the replicated lease clock.
    pub(super) oldest_lease_age: u64,
    pub(super) counters: Counters,
    /// Set only for streams.
    pub(super) kept: Kept,
    /// Set only for groups.
    pub(super) lag: Lag,
    /// Set only for groups of Kafka's consumers.
    pub(super) kafka_members: Option<u64>,
}

impl Numbers {
    pub(super) fn of(view: &QueueView<'_>) -> Self {
        let has_target = view.settings.dead_letter.is_some();
        // Exclude parked messages that block their group key: they are not dead-lettered, but stay until an operator acts.
        let may_leave = view.parked.saturating_sub(view.held_keys);
        Self {
            ready: view.ready,
            in_flight: view.in_flight,
            delayed: view.delayed,
            parked: view.parked,
            waiting_dead_letters: if has_target { may_leave } else { 0 },
            bytes: view.bytes,
            consumers: view.consumers,
            workers: WorkerCounts::default(),
            failing: view.failing,
            keys: view.keys,
            waiting_for_key: view.waiting_for_key,
            held_keys: view.held_keys,
            deduplication_ids: view.deduplication_ids,
            kept_results: 0,
            result_bytes: 0,
            paused: u64::from(view.settings.paused),
            oldest_ready: view.oldest_ready.map(|published| published.0),
            oldest_lease_age: 0,
            counters: view.counters,
            kept: Kept::of(view).unwrap_or_default(),
            lag: Lag::default(),
            kafka_members: (view.group)
                .and_then(|group| group.has_positions.then_some(view.consumers)),
        }
    }

    pub(super) fn add(&mut self, other: &Self) {
        let oldest = [self.oldest_ready, other.oldest_ready];
        self.oldest_ready = oldest.into_iter().flatten().min();
        self.oldest_lease_age = self.oldest_lease_age.max(other.oldest_lease_age);
        self.ready += other.ready;
        self.in_flight += other.in_flight;
        self.delayed += other.delayed;
        self.parked += other.parked;
        self.waiting_dead_letters += other.waiting_dead_letters;
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.consumers += other.consumers;
        workers::add(&mut self.workers, &other.workers);
        self.failing += other.failing;
        self.keys += other.keys;
        self.waiting_for_key += other.waiting_for_key;
        self.held_keys += other.held_keys;
        self.deduplication_ids += other.deduplication_ids;
        self.kept_results += other.kept_results;
        self.result_bytes += other.result_bytes;
        self.paused += other.paused;
        self.kept.add(&other.kept);
        self.lag.add(&other.lag);
        if let Some(members) = other.kafka_members {
            *self.kafka_members.get_or_insert(0) += members;
        }
        for (sum, more) in each(&mut self.counters)
            .into_iter()
            .zip(each(&mut { other.counters }))
        {
            *sum = sum.saturating_add(*more);
        }
    }
}

fn each(counters: &mut Counters) -> [&mut u64; 18] {
    // Destructured, so that a counter that is added cannot be forgotten here.
    let Counters {
        published,
        published_bytes,
        dead_lettered_in,
        redriven_in,
        granted,
        redelivered,
        leases_expired,
        acknowledged,
        dead_lettered_out,
        expired,
        dropped,
        purged,
        moved,
        cut,
        replayed,
        skipped,
        deduplicated,
        compacted,
    } = counters;
    [
        published,
        published_bytes,
        dead_lettered_in,
        redriven_in,
        granted,
        redelivered,
        leases_expired,
        acknowledged,
        dead_lettered_out,
        expired,
        dropped,
        purged,
        moved,
        cut,
        replayed,
        skipped,
        deduplicated,
        compacted,
    ]
}

/// Sums the counters of queues that come and go. Prometheus takes a falling counter for a restart, so only the increases between
/// scrapes are added.
#[derive(Debug, Default)]
pub(super) struct MonotonicSum {
    last: Counters,
    total: Counters,
    /// The same for the aborted records of streams, which are not among their `Counters`.
    last_aborted: u64,
    total_aborted: u64,
}

impl MonotonicSum {
    /// Replaces the counters in `sum` with totals that never fall.
    pub(super) fn grow(&mut self, sum: &mut Numbers) {
        let now = sum.counters;
        let last = &mut { self.last };
        let current = each(&mut { now }).map(|now| *now);
        let totals = each(&mut self.total).into_iter().zip(each(last));
        for ((total, last), now) in totals.zip(current) {
            *total = total.saturating_add(now.saturating_sub(*last));
        }
        self.last = now;
        sum.counters = self.total;
        let more = sum.kept.aborted.saturating_sub(self.last_aborted);
        self.last_aborted = sum.kept.aborted;
        self.total_aborted = self.total_aborted.saturating_add(more);
        sum.kept.aborted = self.total_aborted;
    }
}

/// The seconds from `at` to `now_ms`, which are both in milliseconds since 1970; 0 if `at` is `None`.
pub(super) fn seconds_since(at: Option<u64>, now_ms: u64) -> f64 {
    at.map_or(0, |at| now_ms.saturating_sub(at)) as f64 / 1e3
}

/// Pairs of a metric and the function that computes it from the numbers and the wall time in milliseconds. `None` omits the sample.
pub(super) type Readings = &'static [(&'static Metric, fn(&Numbers, u64) -> Option<f64>)];

/// Builds [`Readings`] from rows of `METRIC: expression`. If a `?` in the expression hits `None`, the sample is omitted.
macro_rules! readings {
    (|$numbers:ident, $now_ms:ident| $($metric:ident: $value:expr,)*) => {
        &[$((&$crate::metrics::names::$metric, |$numbers, $now_ms| {
            let _ = $now_ms;
            Some($value as f64)
        }),)*]
    };
}
pub(super) use readings;

#[cfg(test)]
mod tests {
    use super::*;

    fn published(count: u64) -> Numbers {
        let mut numbers = Numbers::default();
        numbers.counters.published = count;
        numbers.kept.aborted = count;
        numbers
    }

    #[test]
    fn the_counters_of_a_sum_never_fall() {
        let mut growing = MonotonicSum::default();
        let mut shown = Vec::new();
        for sum in [10, 15, 4, 6] {
            let mut numbers = published(sum);
            growing.grow(&mut numbers);
            assert_eq!(numbers.kept.aborted, numbers.counters.published);
            shown.push(numbers.counters.published);
        }
        assert_eq!(shown, [10, 15, 15, 17]);
    }

    #[test]
    fn a_sum_has_the_oldest_age_of_all() {
        let with = |oldest_ready| Numbers {
            oldest_ready,
            ready: 1,
            ..Numbers::default()
        };
        let mut sum = Numbers::default();
        for oldest in [Some(5), None, Some(3)] {
            sum.add(&with(oldest));
        }
        assert_eq!((sum.oldest_ready, sum.ready), (Some(3), 3));
    }
}
