//! Throttles the delivery of backlogs from the disk while they delay new messages. They then run at full speed only in bursts,
//! for less than half of the time.
//!
//! Between bursts all backlogs share a low rate. Each also gets twice the total publish rate, so that it shrinks however fast messages
//! arrive. If the operator sets a fixed rate, that applies instead whenever anything is published.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::{Command, LeaseTime, QueueId};
use tokio::time::Instant;

use super::contention::Contention;
use crate::runtime::lock;

/// The interval between bursts, on the replicated lease clock. All nodes should burst together, since a confirm waits for several nodes.
const BURST_EVERY_MS: u64 = 1_000;
/// The length of a burst. Consumers stay busy for about 40 ms after each, so shorter, more frequent bursts would fill half of the time.
const BURST_MS: u64 = 360;
/// How often the usual delay of publishes is measured again. That costs a backlog one pause, which all nodes make together.
const MEASURE_DELAY_EVERY_MS: u64 = 20 * BURST_EVERY_MS;
/// The bytes per second that all backlogs share between bursts. Consumers slower than this are never paused.
const LOW_RATE: u64 = 2 << 20;
/// The fixed cost of a message, expressed in body bytes.
const MESSAGE_BYTES: u64 = 512;
/// How many bytes of a record batch that is passed on whole cost as much as one byte of a message.
const BATCH_DISCOUNT: u64 = 16;
/// How long after the last publish backlogs return to full speed.
const QUIET_AFTER: Duration = Duration::from_millis(100);
/// After so long without a publish, the measured delays are useless: the lease clock stands still in an idle cluster.
const IDLE_AFTER: Duration = Duration::from_secs(1);
/// How often the publish rate is measured, and queues that are no longer read are forgotten.
const MEASURE_EVERY: Duration = Duration::from_millis(100);
/// The minimum rate of a backlog, as a multiple of the publish rate.
const CATCH_UP: f64 = 2.0;
/// The shortest pause that is worth a timer. Shorter pauses accumulate until they reach this length.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Throttles the delivery of backlogs for the sake of new messages.
#[derive(Default)]
pub(crate) struct BacklogThrottle(Mutex<Rates>);

#[derive(Default)]
struct Rates {
    /// The last publish, by this node's clock and by the lease clock.
    published_at: Option<(Instant, LeaseTime)>,
    /// The bytes published since `measured_at`.
    published_bytes: u64,
    measured_at: Option<Instant>,
    published_per_second: f64,
    contention: Contention,
    /// For each queue whose backlog is being read, the time at which reading may resume.
    due: BTreeMap<QueueId, Instant>,
}

/// The cost, in bytes, of messages that were delivered from the disk.
#[derive(Clone, Copy, Default)]
pub(crate) struct Cost(u64);

impl Cost {
    pub(crate) fn of<'a>(messages: impl Iterator<Item = &'a Bytes>) -> Self {
        let bytes = |message: &Bytes| MESSAGE_BYTES + message.len() as u64;
        Self(messages.map(bytes).sum())
    }

    /// The cost of record batches that are passed on whole. A rate that the operator has fixed counts their true size.
    pub(crate) fn of_batch(bytes: usize, fixed_rate: Option<u64>) -> Self {
        Self((MESSAGE_BYTES + bytes as u64) / fixed_rate.map_or(BATCH_DISCOUNT, |_| 1))
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.0 += other.0;
    }
}

impl BacklogThrottle {
    /// Records the publishes in an applied entry. Publishes through any node count, since their confirms all need this node's CPU.
    pub(crate) fn applied(&self, commands: &[Command], lease_now: LeaseTime, now: Instant) {
        let publishes = commands.iter().filter_map(Command::publish);
        let runs = publishes.flat_map(|publish| &publish.runs);
        let bytes = runs.map(|run| run.bytes + u64::from(run.count) * MESSAGE_BYTES);
        let batches = commands.iter().map(|command| match command {
            Command::Produce(batch) => batch.bytes + u64::from(batch.count) * MESSAGE_BYTES,
            _ => 0,
        });
        self.published(bytes.chain(batches).sum(), lease_now, now);
    }

    /// Charges a read to a queue, and returns the time until which its reader must pause, if any.
    /// `fixed_rate` is the configured rate, in bytes per second for all backlogs together.
    pub(crate) fn pause(
        &self,
        queue: QueueId,
        Cost(bytes): Cost,
        fixed_rate: Option<u64>,
        now: Instant,
    ) -> Option<Instant> {
        let mut rates = lock(&self.0);
        let published_at = rates.published_at.filter(|(at, _)| now < *at + QUIET_AFTER);
        let longest = match (published_at, fixed_rate) {
            (Some(_), Some(_)) => PAUSE_MAX,
            (Some((at, lease_time)), None) if rates.contention.needs_pause(now) => {
                until_burst(lease_time.plus_ms((now - at).as_millis() as u64))
            }
            _ => Duration::ZERO,
        };
        if longest.is_zero() {
            rates.contention.note_full_speed(now);
            rates.due.remove(&queue);
            return None;
        }
        let from = rates.due.remove(&queue).map_or(now, |due| due.max(now));
        let share = fixed_rate.unwrap_or(LOW_RATE).max(1) as f64 / (rates.due.len() + 1) as f64;
        let rate = share + CATCH_UP * rates.published_per_second;
        let due = (from + Duration::from_secs_f64(bytes as f64 / rate)).min(now + longest);
        rates.due.insert(queue, due);
        (due >= now + PAUSE_MIN).then_some(due)
    }

    fn published(&self, bytes: u64, lease_now: LeaseTime, now: Instant) {
        if bytes == 0 {
            return;
        }
        let mut rates = lock(&self.0);
        let before = rates.published_at.replace((now, lease_now));
        // Each round begins at the end of a burst.
        let round = |time: LeaseTime| time.0.saturating_sub(BURST_MS) / MEASURE_DELAY_EVERY_MS;
        if before.is_some_and(|(at, time)| round(time) != round(lease_now) || now > at + IDLE_AFTER)
        {
            rates.contention.measure_again(until_burst(lease_now), now);
        }
        rates.published_bytes += bytes;
        rates.contention.note_publish(lease_now, now);
        let passed = now - *rates.measured_at.get_or_insert(now);
        if passed >= MEASURE_EVERY {
            rates.published_per_second = rates.published_bytes as f64 / passed.as_secs_f64();
            (rates.published_bytes, rates.measured_at) = (0, Some(now));
            rates.due.retain(|_, due| *due + PAUSE_MIN > now);
        }
    }
}

/// The time until the next burst; zero during a burst.
fn until_burst(now: LeaseTime) -> Duration {
    match now.0 % BURST_EVERY_MS {
        ..BURST_MS => Duration::ZERO,
        passed => Duration::from_millis(BURST_EVERY_MS - passed),
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    /// The resulting read rate of each backlog in MB/s, with a fixed rate of 10 MB/s and readers capable of 500 MB/s.
    fn speeds<const QUEUES: usize>(published_bytes_per_ms: u64) -> [u64; QUEUES] {
        let (throttle, start) = (BacklogThrottle::default(), Instant::now());
        let mut readers = [(start, 0); QUEUES];
        for ms in 0..50_000 {
            let now = start + Duration::from_millis(ms);
            throttle.published(published_bytes_per_ms, LeaseTime(ms), now);
            for (queue, (due, batches)) in (0..).zip(&mut readers) {
                if *due <= now {
                    let pause =
                        throttle.pause(QueueId(queue), Cost(500_000), Some(10_000_000), now);
                    (*due, *batches) = (pause.unwrap_or(now), *batches + 1);
                }
            }
        }
        readers.map(|(_, batches)| (batches + 50) / 100)
    }

    /// The times (ms) at which a reader that asks every millisecond gets a batch, with constant publishing and no fixed rate.
    /// `delay_ms` gives the delay of a publish from the time, and from whether the reader is at full speed.
    fn reads(batch_bytes: u64, times: Range<u64>, delay_ms: impl Fn(u64, bool) -> u64) -> Vec<u64> {
        reads_beside(1, batch_bytes, times, delay_ms)
    }

    fn reads_beside(
        publish_every_ms: u64,
        batch_bytes: u64,
        times: Range<u64>,
        delay_ms: impl Fn(u64, bool) -> u64,
    ) -> Vec<u64> {
        let (throttle, mut now) = (BacklogThrottle::default(), Instant::now());
        let (mut due, mut reads) = (None, Vec::new());
        for ms in times.start.saturating_sub(1_000)..times.end {
            now += Duration::from_millis(1);
            if ms % publish_every_ms == 0 {
                let delay = delay_ms(ms, times.contains(&ms) && due.is_none());
                throttle.published(1_500, LeaseTime(1_001_000 + ms - delay), now);
            }
            if times.contains(&ms) && due.is_none_or(|due| due <= now) {
                due = throttle.pause(QueueId(1), Cost(batch_bytes), None, now);
                reads.push(ms);
            }
        }
        reads
    }

    fn on_busy_cores(_: u64, at_full_speed: bool) -> u64 {
        if at_full_speed { 5 } else { 1 }
    }

    #[test]
    fn a_reader_that_delays_publishes_gets_more_than_a_third_of_the_time_and_less_than_half() {
        for batch_bytes in [200_000, 20_000_000] {
            for first in [0, 1_000] {
                let reads = reads(batch_bytes, first..first + 10_000, on_busy_cores).len();
                assert!((3_333..5_000).contains(&reads), "{reads}");
            }
        }
    }

    #[test]
    fn a_reader_that_delays_no_publish_pauses_only_for_a_measurement() {
        let slow_uneven_disk = |ms: u64, _| 10 + ms * 7 % 13;
        for publish_every_ms in [1, 80] {
            let reads = |times| reads_beside(publish_every_ms, 20_000_000, times, slow_uneven_disk);
            assert_eq!(reads(1_000..11_000).len(), 10_000);
            let long = reads(1_000..101_000).len();
            assert!(long > 90_000, "{long}");
        }
    }

    #[test]
    fn contention_is_found_although_the_usual_delay_was_measured_under_another_load() {
        let delay = |ms, at_full_speed| match ms {
            ..1_000 => 20,
            _ => on_busy_cores(ms, at_full_speed),
        };
        let mut reads = reads(20_000_000, 1_000..30_000, delay);
        reads.retain(|ms| *ms >= 20_000);
        assert!(reads.len() < 5_000);
    }

    #[test]
    fn the_pauses_follow_the_contention() {
        let delay = |ms, at_full_speed| match ms {
            5_000..10_000 => on_busy_cores(ms, at_full_speed),
            _ => 1,
        };
        let reads = reads(20_000_000, 1_000..15_000, delay);
        let count = |times: Range<u64>| reads.iter().filter(|ms| times.contains(ms)).count();
        assert_eq!([1_000..5_000, 11_000..15_000].map(count), [4_000; 2]);
        assert!(count(5_000..10_000) < 2_500);
    }

    #[test]
    fn a_clock_that_jumps_pauses_a_reader_only_briefly() {
        let new_leader = |ms, _| if ms < 5_000 { 1 } else { 500 };
        let reads = reads(20_000_000, 1_000..11_000, new_leader).len();
        assert!((8_000..10_000).contains(&reads), "{reads}");
    }

    #[test]
    fn a_slow_reader_never_pauses() {
        assert_eq!(reads(4_000, 0..3_000, on_busy_cores).len(), 3_000);
    }

    #[test]
    fn the_bursts_of_nodes_coincide_whenever_their_readers_began() {
        let [early, late] = [1_000, 1_770].map(|first| {
            let mut reads = reads(20_000_000, first..6_000, on_busy_cores);
            reads.retain(|ms| *ms > 2_500);
            reads
        });
        assert_eq!(early, late);
    }

    #[test]
    fn backlogs_go_at_full_speed_while_nothing_is_published() {
        assert_eq!(speeds(0), [500, 500]);
    }

    #[test]
    fn beside_publishes_backlogs_share_a_fixed_rate() {
        assert_eq!(speeds(1), [10]);
        assert_eq!(speeds(1), [5, 5]);
    }

    #[test]
    fn each_backlog_is_read_faster_than_anything_can_fill_it() {
        let speeds = speeds::<10>(50_000);
        assert!(speeds.iter().all(|speed| *speed >= 95), "{speeds:?}");
    }
}
