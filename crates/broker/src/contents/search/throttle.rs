//! Throttles searches. At full speed a search would use a whole CPU core and delay new messages. So it works in short time slices, and
//! pauses between them while the node has other work.

use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use crate::bodies::Scanners;
use crate::hub::Hub;

/// How long a search works before it yields to other tasks.
const SLICE: Duration = Duration::from_micros(150);
/// Each pause is this many times as long as the preceding work, so all searches together use at most an eighth of a CPU core.
const PAUSE_FACTOR: u32 = 7;
/// The maximum pause. It is capped because a long work slice was mostly spent waiting for the disk, not on the CPU.
const PAUSE_MAX: Duration = Duration::from_millis(20);
/// How long after the last entry searches return to full speed.
const QUIET_AFTER: Duration = Duration::from_millis(50);

/// Pauses a search between slices while the node has other work.
pub(super) struct Throttle<'a> {
    hub: &'a Hub,
    scanners: &'a Scanners,
    slice_began: Instant,
}

impl<'a> Throttle<'a> {
    pub(super) fn new(hub: &'a Hub, scanners: &'a Scanners) -> Self {
        Self {
            hub,
            scanners,
            slice_began: Instant::now(),
        }
    }

    /// Yields or pauses if the current time slice is used up. Call it after each short step of a search.
    pub(super) async fn step(&mut self) {
        let worked = self.slice_began.elapsed();
        if worked < SLICE {
            return;
        }
        match pause(worked, self.hub.since_applied(), self.scanners.in_use()) {
            Some(pause) => sleep(pause).await,
            None => yield_now().await,
        }
        self.slice_began = Instant::now();
    }
}

fn pause(worked: Duration, since_applied: Duration, searches: usize) -> Option<Duration> {
    let searches = u32::try_from(searches).unwrap_or(u32::MAX);
    let pause = worked.saturating_mul(PAUSE_FACTOR).min(PAUSE_MAX);
    // Also wait for one slice and pause of every other running search, so that all searches share one CPU budget.
    let round = (pause + worked.min(PAUSE_MAX)).saturating_mul(searches.saturating_sub(1));
    (since_applied < QUIET_AFTER).then_some(pause + round)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn searches_share_an_eighth_of_the_time_beside_traffic_and_have_all_of_it_otherwise() {
        for searches in 1..=4 {
            let pause = pause(SLICE, Duration::ZERO, searches).unwrap();
            assert_eq!(SLICE + pause, SLICE * 8 * searches as u32);
        }
        assert_eq!(pause(SLICE, QUIET_AFTER, 1), None);
        let slow_disk = Duration::from_secs(1);
        assert_eq!(pause(slow_disk, Duration::ZERO, 1), Some(PAUSE_MAX));
    }
}
