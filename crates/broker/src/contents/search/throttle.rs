//! How fast a search may go. At full speed it takes a core, and new messages wait behind it. So it works in slices, and pauses
//! between them while the node has other work.

use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use crate::bodies::Scanners;
use crate::hub::Hub;

/// How long a search works before it yields to other tasks.
const SLICE: Duration = Duration::from_micros(150);
/// The ratio of a pause to its slice. So all searches together take an eighth of a core at most.
const PAUSE_FACTOR: u32 = 7;
/// The maximum pause: a long slice mostly waited for the disk.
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

    /// To be called after each short step.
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
    // Each search also sits out the slices of the others.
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
