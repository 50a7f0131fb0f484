//! Detects whether a queue is growing, and how fast.
//!
//! Comparing rates does not work: after a burst, the average inflow exceeds the outflow although the queue is shrinking. So time is
//! divided into periods, each with a *floor*: its lowest number of waiting messages. A queue is growing while its floors rise.

use std::collections::VecDeque;

/// The lengths of the measuring periods. Short ones detect steady growth within 15 s; long ones detect bursty or very slow growth.
const SHORT_MS: u64 = 3_000;
const LONG_MS: u64 = 60_000;
/// The number of periods that are kept. The speed is measured over them.
const PERIODS_MAX: usize = 10;
/// A queue grows if its floor (the fewest waiting messages of a period) rises this often in a row, by `RISE_MIN` messages in all.
const RISES_MIN: usize = 3;
const RISE_MIN: u64 = 10;
/// To count as growth, the backlog must also rise by at least one message per this many finished messages.
const DONE_PER_RISE_MAX: u64 = 50;
/// The reported speed is updated only when it is off by more than this fraction, so that the alert's text stays stable.
const TOLERANCE: f64 = 0.12;

/// A queue at one poll.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    /// The time of the poll, in milliseconds on a monotonic clock.
    pub(super) at: u64,
    pub(super) waiting: u64,
    /// The number of messages acknowledged since the queue was created.
    pub(super) done: u64,
}

/// A queue's rates of growth and of finished messages, in messages per second.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Speed {
    pub(super) growth: f64,
    pub(super) done: f64,
}

/// Detects a queue's growth by comparing its lowest backlog in consecutive periods, both short and long.
#[derive(Debug, Clone, Default)]
pub(super) struct Growth {
    short: Floors,
    long: Floors,
}

#[derive(Debug, Clone, Default)]
struct Floors {
    /// The reading with the lowest backlog from each completed period of the current upward trend.
    past: VecDeque<Reading>,
    /// When the present period began, and its lowest reading.
    present: Option<(u64, Reading)>,
    speed: Option<Speed>,
}

impl Growth {
    /// How fast the queue grows, if it does.
    pub(super) fn note(&mut self, now: Reading) -> Option<Speed> {
        let grew = self.short.speed.is_some();
        self.short.note(now, SHORT_MS);
        if grew && self.short.speed.is_none() {
            // Growth has just ended. Reset the long periods too, or they would keep reporting it.
            self.long = Floors::default();
        }
        self.long.note(now, LONG_MS);
        self.short.speed.or(self.long.speed)
    }

    /// As [`Self::note`], for consumers that report their progress only now and then. Their backlog rises in most short periods.
    pub(super) fn note_long(&mut self, now: Reading) -> Option<Speed> {
        self.long.note(now, LONG_MS);
        self.long.speed
    }
}

impl Floors {
    fn note(&mut self, now: Reading, period_ms: u64) {
        // Compare with the minimum of the second-to-last period, so that a small dip does not reset the trend.
        let earlier = self.past.iter().rev().nth(1);
        if now.waiting == 0 || earlier.is_some_and(|earlier| now.waiting <= earlier.waiting) {
            *self = Self::default();
        }
        self.present = Some(match self.present {
            Some((began, lowest)) if now.at - began >= period_ms => {
                self.end_period(lowest);
                (now.at, now)
            }
            Some((began, lowest)) if lowest.waiting < now.waiting => (began, lowest),
            Some((began, _)) => (began, now),
            None => (now.at, now),
        });
    }

    fn end_period(&mut self, floor: Reading) {
        let has_risen = (self.past.back()).is_some_and(|last| last.waiting < floor.waiting);
        if !has_risen && self.speed.is_none() {
            self.past.clear();
        }
        if self.past.len() == PERIODS_MAX {
            self.past.pop_front();
        }
        self.past.push_back(floor);
        let first = self.past[0];
        let rise = floor.waiting.saturating_sub(first.waiting);
        let done = floor.done.saturating_sub(first.done);
        let is_news = self.past.len() > RISES_MIN && rise >= RISE_MIN.max(done / DONE_PER_RISE_MAX);
        if is_news || self.speed.is_some() {
            let seconds = (floor.at - first.at).max(1) as f64 / 1_000.0;
            let measured = Speed {
                growth: rise as f64 / seconds,
                done: done as f64 / seconds,
            };
            let told = self.speed.filter(|told| told.is_near(measured));
            self.speed = told.or((rise > 0).then_some(measured));
        }
    }
}

impl Speed {
    /// Returns (growth rate, finish rate, time unit) with whole numbers, using the shortest unit in which neither rate rounds to zero.
    pub(super) fn in_whole_numbers(self) -> (u64, u64, &'static str) {
        let is_whole = |rate: f64| rate == 0.0 || rate >= 0.9;
        let (seconds, unit) = [(1.0, "a second"), (60.0, "a minute")]
            .into_iter()
            .find(|(seconds, _)| is_whole(self.growth * seconds) && is_whole(self.done * seconds))
            .unwrap_or((3_600.0, "an hour"));
        let whole = |rate: f64| (rate * seconds).round() as u64;
        (whole(self.growth), whole(self.done), unit)
    }

    fn is_near(self, other: Self) -> bool {
        let is_near = |one: f64, other: f64| (one - other).abs() <= TOLERANCE * one;
        is_near(self.growth, other.growth) && is_near(self.done, other.done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Told = Option<(u64, u64, &'static str)>;

    /// Simulates a queue, and returns (second, reported speed) for each change. `each_second` gives (arrivals, the workers' capacity).
    fn told(seconds: u64, each_second: impl Fn(u64) -> (u64, u64)) -> Vec<(u64, Told)> {
        let mut growth = Growth::default();
        let (mut waiting, mut done) = (0, 0);
        let mut changes: Vec<(u64, Told)> = Vec::new();
        for second in 0..seconds {
            let (came, can) = each_second(second);
            let did = can.min(waiting + came);
            (waiting, done) = (waiting + came - did, done + did);
            let at = 1_000 * second;
            let speed = growth.note(Reading { at, waiting, done });
            let now = speed.map(Speed::in_whole_numbers);
            if changes.last().and_then(|(_, told)| *told) != now {
                changes.push((second, now));
            }
        }
        changes
    }

    #[test]
    fn steady_growth_is_told_soon_and_once() {
        let steady = told(600, |_| (30, 10));
        assert_eq!(steady, [(12, Some((20, 10, "a second")))]);
    }

    #[test]
    fn uneven_growth_neither_flickers_nor_changes_its_figures() {
        let uneven = told(600, |second| (27 + second * 5 % 7, 9 + second % 3));
        assert_eq!(uneven, [(12, Some((20, 10, "a second")))]);
    }

    #[test]
    fn a_burst_that_is_worked_off_is_no_growth() {
        for begin in 10..16 {
            let burst = |second| u64::from((begin..begin + 3).contains(&second)) * 1_000;
            assert_eq!(told(600, |second| (burst(second), 10)), [], "{begin}");
        }
        let bursts = |second: u64| u64::from(second.is_multiple_of(50)) * 450;
        assert_eq!(told(1_200, |second| (bursts(second), 10)), []);
    }

    #[test]
    fn growth_in_bursts_or_by_a_trickle_is_told_after_minutes() {
        let every = |period: u64, second: u64| u64::from(second.is_multiple_of(period));
        let bursts = told(1_200, |second| (100 * every(30, second), 1));
        assert_eq!(bursts, [(240, Some((2, 1, "a second")))]);
        let trickle = told(1_200, |second| (every(10, second), every(30, second)));
        assert_eq!(trickle, [(249, Some((4, 2, "a minute")))]);
    }

    #[test]
    fn it_ends_soon_when_the_workers_keep_up() {
        for can in [30, 40] {
            let changes = told(900, |second| (30, if second < 400 { 10 } else { can }));
            let ends: Vec<_> = changes.iter().filter(|(_, told)| told.is_none()).collect();
            assert!(matches!(ends[..], [(400..412, None)]), "{changes:?}");
            assert_eq!(changes.last(), Some(ends[0]));
        }
    }
}
