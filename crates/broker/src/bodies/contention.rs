//! Tells whether backlogs delay publishes, whatever is short: cores, a disk, or a node's one thread.
//!
//! The signal is the one-way delay of LEDBAT (RFC 6817): the time from the leader's stamp on an entry until this node applies it. It
//! contains the unknown offset between two clocks, which cancels when two delays are compared.

use std::collections::VecDeque;
use std::time::Duration;

use ticketrail_core::LeaseTime;
use tokio::time::Instant;

/// How much later than usual the median publish may be.
const EXTRA_DELAY_MAX_US: i64 = 1_000;
/// How long contention is assumed after it was seen. That includes the next burst, which shows whether it lasts.
const ASSUMED_FOR: Duration = Duration::from_millis(1_500);
/// How many periods define the usual delay. One pause between two bursts replaces all, so a clock that jumps or drifts costs one pause.
const USUAL_PERIODS: usize = 4;
/// After so long without a publish, the clocks may have drifted by more than the allowed delay.
const PERIOD_MAX: Duration = Duration::from_secs(10);

/// Compares the delays of periods in which backlogs ran at full speed with those of other periods.
#[derive(Default)]
pub(super) struct Contention {
    origin: Option<Instant>,
    /// The delays of the current period.
    delays_us: Vec<i64>,
    ran_at_full_speed: bool,
    /// The 90th percentile of the delay in the last periods without a backlog at full speed. The lowest counts.
    usual_us: VecDeque<i64>,
    seen_at: Option<Instant>,
}

impl Contention {
    pub(super) fn exists(&self, now: Instant) -> bool {
        self.seen_at.is_some_and(|at| now < at + ASSUMED_FOR)
    }

    pub(super) fn note_publish(&mut self, stamp: LeaseTime, now: Instant) {
        let applied_us = (now - *self.origin.get_or_insert(now)).as_micros() as i64;
        self.delays_us.push(applied_us - stamp.0 as i64 * 1_000);
    }

    pub(super) fn note_full_speed(&mut self) {
        self.ran_at_full_speed = true;
    }

    /// Ends a period, which has at least one publish.
    pub(super) fn end_period(&mut self, length: Duration, now: Instant) {
        if length > PERIOD_MAX {
            *self = Self::default();
            return;
        }
        self.delays_us.sort_unstable();
        let [median, high] = [50, 90].map(|part| self.delays_us[self.delays_us.len() * part / 100]);
        self.delays_us.clear();
        let usual = self.usual_us.iter().copied().min();
        let ran_at_full_speed = std::mem::take(&mut self.ran_at_full_speed);
        if ran_at_full_speed && usual.is_none_or(|usual| median > usual + EXTRA_DELAY_MAX_US) {
            self.seen_at = Some(now);
        } else if !ran_at_full_speed || Some(high) < usual {
            self.usual_us.truncate(USUAL_PERIODS - 1);
            self.usual_us.push_front(high);
        }
    }
}
