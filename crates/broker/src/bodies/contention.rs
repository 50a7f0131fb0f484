//! Tells whether backlogs delay publishes, whatever is short: cores, a disk, or a node's one thread.
//!
//! The signal is the one-way delay of LEDBAT (RFC 6817): the time from the leader's stamp on an entry until this node applies it. It
//! contains the unknown offset between two clocks, which cancels when two delays are compared.

use std::collections::VecDeque;
use std::mem;
use std::time::Duration;

use ticketrail_core::LeaseTime;
use tokio::time::Instant;

/// How far the median delay beside a backlog may exceed the upper quartile of the usual delays.
const EXTRA_DELAY_MAX_US: i64 = 1_000;
/// How long a backlog counts as running at full speed after a read without a pause.
const FULL_SPEED_FOR: Duration = Duration::from_millis(20);
/// How many publishes beside a backlog are judged together, and over how long. So one slow sync decides nothing.
const SAMPLES_MIN: usize = 16;
const SAMPLING_MIN: Duration = Duration::from_millis(200);
/// With fewer usual delays, backlogs pause until there are enough.
const USUAL_SAMPLES_MIN: usize = 5;
const USUAL_SAMPLES_MAX: usize = 256;

/// Compares the delays of publishes beside a backlog at full speed with the usual ones.
#[derive(Default)]
pub(super) struct Contention {
    is_delayed: bool,
    measures_until: Option<Instant>,
    origin: Option<Instant>,
    full_speed_at: Option<Instant>,
    usual_us: VecDeque<i64>,
    beside_us: Vec<i64>,
    beside_since: Option<Instant>,
}

impl Contention {
    /// Whether backlogs should pause: they delay publishes, or the usual delay is being measured.
    pub(super) fn needs_pause(&self, now: Instant) -> bool {
        self.is_delayed || Some(now) < self.measures_until
    }

    pub(super) fn note_full_speed(&mut self, now: Instant) {
        self.full_speed_at = Some(now);
    }

    pub(super) fn note_publish(&mut self, stamp: LeaseTime, now: Instant) {
        let applied_us = (now - *self.origin.get_or_insert(now)).as_micros() as i64;
        let delay_us = applied_us - stamp.0 as i64 * 1_000;
        if !self.is_at_full_speed(now) {
            self.usual_us.truncate(USUAL_SAMPLES_MAX - 1);
            self.usual_us.push_front(delay_us);
            return;
        }
        self.beside_us.push(delay_us);
        let since = *self.beside_since.get_or_insert(now);
        if self.beside_us.len() >= SAMPLES_MIN && now >= since + SAMPLING_MIN {
            let median = percentile(mem::take(&mut self.beside_us), 50);
            let usual = percentile(self.usual_us.iter().copied().collect(), 75);
            let usual = usual.filter(|_| self.usual_us.len() >= USUAL_SAMPLES_MIN);
            self.is_delayed = median > usual.map(|usual| usual + EXTRA_DELAY_MAX_US);
            self.beside_since = None;
        }
    }

    /// Forgets all delays, since clocks drift and loads change. A running backlog pauses for `pause`, so that the usual delay can be measured.
    pub(super) fn measure_again(&mut self, pause: Duration, now: Instant) {
        *self = Self {
            is_delayed: self.is_delayed,
            measures_until: self.is_at_full_speed(now).then_some(now + pause),
            ..Self::default()
        };
    }

    fn is_at_full_speed(&self, now: Instant) -> bool {
        self.full_speed_at
            .is_some_and(|at| now < at + FULL_SPEED_FOR)
    }
}

fn percentile(mut values: Vec<i64>, percent: usize) -> Option<i64> {
    values.sort_unstable();
    values.get(values.len() * percent / 100).copied()
}
