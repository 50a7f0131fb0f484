//! How fast backlogs are delivered from the disk. At full speed they take every core that they get, and new messages wait behind them. So
//! while anything is published, backlogs share a rate: the setting, and what `headroom` finds to spare. Each gets twice the rate of all publishes on top, so that it shrinks whatever comes.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::{Command, QueueId};
use tokio::time::Instant;

use super::headroom::{Headroom, Strain};

/// A message costs as much as so many bytes of its body do.
const MESSAGE_BYTES: u64 = 512;
/// So long after the last publish backlogs go at full speed.
const QUIET_AFTER: Duration = Duration::from_millis(50);
/// So often the rate of publishes is taken, and queues that are not read any more are forgotten.
const MEASURE_EVERY: Duration = Duration::from_millis(100);
/// A backlog goes so many times as fast as publishes do, at least.
const CATCH_UP: f64 = 2.0;
/// Shorter pauses add up until they are worth a timer.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// See the top of the file.
#[derive(Default)]
pub(crate) struct Pace(Mutex<Rates>);

#[derive(Default)]
struct Rates {
    published_at: Option<Instant>,
    /// Since `measured_at`.
    published_bytes: u64,
    measured_at: Option<Instant>,
    published_per_second: f64,
    /// When each backlog that is being read may go on.
    due: BTreeMap<QueueId, Instant>,
    headroom: Headroom,
    /// Since the headroom was adjusted a backlog was read beside publishes, and one had to pause.
    has_read: bool,
    has_paused: bool,
}

/// What was delivered from the disk.
#[derive(Clone, Copy)]
pub(crate) struct Cost(u64);

impl Cost {
    pub(crate) fn of<'a>(messages: impl Iterator<Item = &'a Bytes>) -> Self {
        let bytes = |message: &Bytes| MESSAGE_BYTES + message.len() as u64;
        Self(messages.map(bytes).sum())
    }
}

impl Pace {
    /// An entry was applied. Each node hears of all publishes, and all confirms wait for its cores.
    pub(crate) fn applied(&self, commands: &[Command], now: Instant) {
        let publishes = commands.iter().filter_map(Command::publish);
        let runs = publishes.flat_map(|publish| &publish.runs);
        let bytes = runs.map(|run| run.bytes + u64::from(run.count) * MESSAGE_BYTES);
        self.published(bytes.sum(), now);
    }

    /// Bytes of a batch from the disk, where backlogs are paced: what the shortest pause is worth, as a new message may wait for all of it.
    pub(crate) fn batch_bytes(&self, bytes_per_second: u64, now: Instant) -> Option<usize> {
        let rates = self.rates();
        rates.published_at.filter(|at| now < *at + QUIET_AFTER)?;
        let rate = rates.shared(bytes_per_second) + CATCH_UP * rates.published_per_second;
        Some((rate * PAUSE_MIN.as_secs_f64()) as usize)
    }

    /// Until when who has delivered this of a queue pauses, where all backlogs together have `bytes_per_second`.
    pub(crate) fn pause(
        &self,
        queue: QueueId,
        Cost(bytes): Cost,
        bytes_per_second: u64,
        now: Instant,
    ) -> Option<Instant> {
        let mut rates = self.rates();
        rates.published_at.filter(|at| now < *at + QUIET_AFTER)?;
        let from = rates.due.remove(&queue).map_or(now, |due| due.max(now));
        let share = rates.shared(bytes_per_second) / (rates.due.len() + 1) as f64;
        let rate = share + CATCH_UP * rates.published_per_second;
        let due = (from + Duration::from_secs_f64(bytes as f64 / rate)).min(now + PAUSE_MAX);
        rates.due.insert(queue, due);
        let pauses = due >= now + PAUSE_MIN;
        rates.has_read = true;
        rates.has_paused |= pauses;
        pauses.then_some(due)
    }

    /// Whether a backlog was read beside publishes since [`Pace::adjust`].
    pub(crate) fn is_at_work(&self) -> bool {
        self.rates().has_read
    }

    /// Changes the rate that backlogs have on top of the setting.
    pub(crate) fn adjust(&self, strain: Strain, bytes_per_second: u64) {
        let mut rates = self.rates();
        let is_wanted = rates.has_paused;
        (rates.has_read, rates.has_paused) = (false, false);
        rates.headroom.adjust(strain, is_wanted, bytes_per_second);
    }

    fn published(&self, bytes: u64, now: Instant) {
        if bytes == 0 {
            return;
        }
        let mut rates = self.rates();
        rates.published_at = Some(now);
        rates.published_bytes += bytes;
        let passed = now - *rates.measured_at.get_or_insert(now);
        if passed >= MEASURE_EVERY {
            rates.published_per_second = rates.published_bytes as f64 / passed.as_secs_f64();
            (rates.published_bytes, rates.measured_at) = (0, Some(now));
            rates.due.retain(|_, due| *due + PAUSE_MIN > now);
        }
    }

    fn rates(&self) -> MutexGuard<'_, Rates> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Rates {
    /// Bytes a second of all backlogs together, where the setting has so many.
    fn shared(&self, bytes_per_second: u64) -> f64 {
        bytes_per_second.max(1) as f64 + self.headroom.bytes_per_second
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// MB a second that each of so many backlogs is read with, where 10 are set and a reader could take 500.
    fn speeds<const QUEUES: usize>(published_bytes_per_ms: u64) -> [u64; QUEUES] {
        let (pace, start) = (Pace::default(), Instant::now());
        let mut readers = [(start, 0); QUEUES];
        for ms in 0..50_000 {
            let now = start + Duration::from_millis(ms);
            pace.published(published_bytes_per_ms, now);
            for (queue, (due, batches)) in (0..).zip(&mut readers) {
                if *due <= now {
                    let pause = pace.pause(QueueId(queue), Cost(500_000), 10_000_000, now);
                    (*due, *batches) = (pause.unwrap_or(now), *batches + 1);
                }
            }
        }
        readers.map(|(_, batches)| (batches + 50) / 100)
    }

    #[test]
    fn backlogs_go_at_full_speed_while_nothing_is_published() {
        assert_eq!(speeds(0), [500, 500]);
    }

    #[test]
    fn beside_publishes_backlogs_share_the_rate() {
        assert_eq!(speeds(1), [10]);
        assert_eq!(speeds(1), [5, 5]);
    }

    #[test]
    fn each_backlog_is_read_faster_than_anything_can_fill_it() {
        let speeds = speeds::<10>(50_000);
        assert!(speeds.iter().all(|speed| *speed >= 95), "{speeds:?}");
    }
}
