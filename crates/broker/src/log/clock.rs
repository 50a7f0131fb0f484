//! The two clocks that a leader stamps entries with.

use std::time::Duration;

use ticketrail_core::{LeaseTime, WallTime, limits::LEASE_STEP_MS_MAX};
use tokio::time::Instant;

/// A leader's lease clock. It continues from the last committed value using the leader's monotonic clock, but advances by at most
/// one second per stamp. So if the process is paused for an hour, the clock moves by only a second, and the pause does not expire
/// the leases.
#[derive(Debug)]
pub(crate) struct LeaseClock {
    last_ms: u64,
    last_at: Instant,
}

impl LeaseClock {
    /// Creates a clock that reads `committed` at the instant `now`.
    pub(crate) fn resume(committed: LeaseTime, now: Instant) -> Self {
        Self {
            last_ms: committed.0,
            last_at: now,
        }
    }

    /// Returns the time that `stamp` would return, without advancing the clock.
    pub(crate) fn read(&self, now: Instant) -> LeaseTime {
        LeaseTime(self.last_ms + self.advance_ms(now))
    }

    /// Advances the clock, and returns the timestamp for the next entry.
    pub(crate) fn stamp(&mut self, now: Instant) -> LeaseTime {
        let advance_ms = self.advance_ms(now);
        self.last_ms += advance_ms;
        // Carry over the fraction of a millisecond. Otherwise the clock would never advance on a leader that stamps more often than that.
        if advance_ms == LEASE_STEP_MS_MAX {
            self.last_at = now;
        } else {
            self.last_at += Duration::from_millis(advance_ms);
        }
        LeaseTime(self.last_ms)
    }

    /// When the last stamp was made.
    pub(crate) fn last_at(&self) -> Instant {
        self.last_at
    }

    fn advance_ms(&self, now: Instant) -> u64 {
        let elapsed = now.saturating_duration_since(self.last_at).as_millis();
        u64::try_from(elapsed)
            .unwrap_or(u64::MAX)
            .min(LEASE_STEP_MS_MAX)
    }
}

/// How far clocks may be apart and still agree.
const AGREE_MS: u64 = 5_000;

/// A leader's wall clock, which follows the median of the voters' clocks and never goes back.
/// While a majority agrees within five seconds, it jumps to the median. So a cluster that was off for a day is right at once.
/// Otherwise it logs a warning and slews at up to twice real time. So one wrong clock cannot make it jump.
/// When it is ahead of the median, it runs at half speed, so that timers still advance.
#[derive(Debug)]
pub(crate) struct WallClock {
    last_ms: u64,
    last_at: Instant,
    /// The remainder, below a millisecond, from advancing at half speed.
    rest_us: u64,
    alarm: bool,
}

impl WallClock {
    /// Creates a clock that reads `committed` at the instant `now`.
    pub(crate) fn resume(committed: WallTime, now: Instant) -> Self {
        Self {
            last_ms: committed.0,
            last_at: now,
            rest_us: 0,
            alarm: false,
        }
    }

    /// Whether no majority of the clocks agreed at the last stamp.
    pub(crate) fn disagrees(&self) -> bool {
        self.alarm
    }

    /// Returns the timestamp for the next entry. `clocks` has the known wall clocks, including this node's.
    /// `voters` is the number of voters; 0 means not known yet, in which case no majority agrees.
    pub(crate) fn stamp(&mut self, now: Instant, clocks: &mut [u64], voters: usize) -> WallTime {
        let elapsed = now.saturating_duration_since(self.last_at);
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        self.last_at = now;
        let half_us = u64::try_from(elapsed.as_micros() / 2).unwrap_or(u64::MAX);
        let half_us = half_us.saturating_add(self.rest_us);
        self.rest_us = half_us % 1_000;
        let least = self.last_ms.saturating_add(half_us / 1_000);
        clocks.sort_unstable();
        let Some(&median) = clocks.get(clocks.len().saturating_sub(1) / 2) else {
            self.last_ms = self.last_ms.saturating_add(elapsed_ms);
            return WallTime(self.last_ms);
        };
        let agreeing = clocks
            .iter()
            .filter(|&&ms| ms.abs_diff(median) <= AGREE_MS)
            .count();
        let agreed = voters > 0 && agreeing * 2 > voters;
        if agreed == self.alarm {
            self.alarm = !agreed;
            if self.alarm {
                tracing::warn!(clocks = ?clocks, voters, "wall clocks of the nodes disagree by over 5 s; replicated wall time slews until a majority agrees");
            } else {
                tracing::info!("a majority of the nodes' wall clocks agrees again");
            }
        }
        let target = if agreed {
            median
        } else {
            // Without a majority, move towards the median by at most twice the elapsed time, and never backwards.
            median.clamp(
                self.last_ms,
                self.last_ms.saturating_add(elapsed_ms.saturating_mul(2)),
            )
        };
        self.last_ms = least.max(target);
        WallTime(self.last_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(start: Instant, ms: u64) -> Instant {
        start + Duration::from_millis(ms)
    }

    #[test]
    fn lease_clock_goes_on_from_the_committed_value() {
        let start = Instant::now();
        let mut clock = LeaseClock::resume(LeaseTime(5_000), start);
        assert_eq!(clock.stamp(at(start, 300)), LeaseTime(5_300));
        assert_eq!(clock.read(at(start, 400)), LeaseTime(5_400));
        assert_eq!(clock.stamp(at(start, 900)), LeaseTime(5_900));
    }

    #[test]
    fn a_pause_moves_the_lease_clock_by_one_second() {
        let start = Instant::now();
        let mut clock = LeaseClock::resume(LeaseTime(0), start);
        assert_eq!(clock.stamp(at(start, 3_600_000)), LeaseTime(1_000));
        assert_eq!(clock.stamp(at(start, 3_600_001)), LeaseTime(1_001));
    }

    #[test]
    fn stamps_closer_than_a_millisecond_still_add_up() {
        let start = Instant::now();
        let mut clock = LeaseClock::resume(LeaseTime(0), start);
        for round in 1..=1_000 {
            clock.stamp(start + Duration::from_micros(round * 500));
        }
        assert_eq!(clock.read(at(start, 500)), LeaseTime(500));
    }

    #[test]
    fn one_wrong_wall_clock_moves_nothing() {
        let start = Instant::now();
        let mut clock = WallClock::resume(WallTime(1_000_000), start);
        let stamp = clock.stamp(at(start, 100), &mut [1_000_100, 1_000_200, 4_600_100], 3);
        assert_eq!(stamp, WallTime(1_000_200));
    }

    #[test]
    fn after_a_day_off_an_agreeing_majority_sets_the_clock() {
        let start = Instant::now();
        let mut clock = WallClock::resume(WallTime(0), start);
        let day = 86_400_000;
        assert_eq!(clock.stamp(start, &mut [day, day + 10], 3), WallTime(day));
    }

    #[test]
    fn without_agreement_it_slews_and_never_goes_back() {
        let start = Instant::now();
        let mut clock = WallClock::resume(WallTime(1_000_000), start);
        let hour = 3_600_000;
        assert_eq!(
            clock.stamp(at(start, 100), &mut [1_000_000 + hour], 3),
            WallTime(1_000_200)
        );
        assert_eq!(
            clock.stamp(at(start, 200), &mut [5], 3),
            WallTime(1_000_250)
        );
    }

    #[test]
    fn after_clocks_were_set_back_it_goes_on_at_half_the_speed() {
        let start = Instant::now();
        let mut clock = WallClock::resume(WallTime(3_600_000), start);
        // The clock must advance at half speed even with several stamps per millisecond.
        for round in 1..=4_000 {
            let now = start + Duration::from_micros(round * 250);
            clock.stamp(now, &mut [1_000, 1_000, 1_000], 3);
        }
        let reached = clock.stamp(at(start, 1_000), &mut [1_000, 1_000, 1_000], 3);
        assert_eq!(reached, WallTime(3_600_500));
    }
}
