//! Rate-limits a job by spreading its dead letters evenly over time.

use std::time::Duration;

use ticketrail_core::Rate;
use tokio::time::Instant;

/// The letters allowed within this interval are sent as one batch, since each step costs a log entry.
const TOGETHER: Duration = Duration::from_millis(100);

/// The rate limiter of a job.
#[derive(Clone, Copy, Debug)]
pub(super) struct RateLimiter {
    rate: Option<Rate>,
    /// The earliest time at which the next letters may be sent.
    due: Instant,
}

impl RateLimiter {
    /// Creates a limiter that allows the first letters at once.
    pub(super) fn new(rate: Option<Rate>, now: Instant) -> Self {
        Self { rate, due: now }
    }

    /// Creates a limiter for a job taken over from another leader. It starts with a delay, since that leader may have just sent a letter.
    pub(super) fn taken_over(rate: Option<Rate>, now: Instant) -> Self {
        let mut limiter = Self::new(rate, now);
        limiter.note(1, now);
        limiter
    }

    /// The earliest time at which the next letters may be sent.
    pub(super) fn due(&self) -> Instant {
        self.due
    }

    /// The maximum number of letters in one batch.
    pub(super) fn letters(&self) -> usize {
        let Some(Rate(rate)) = self.rate else {
            return usize::MAX;
        };
        let letters = u128::from(rate) * TOGETHER.as_millis() / 1_000_000;
        usize::try_from(letters).unwrap_or(usize::MAX).max(1)
    }

    /// Records that this many letters were sent.
    pub(super) fn note(&mut self, letters: u64, now: Instant) {
        let Some(Rate(rate)) = self.rate else {
            return;
        };
        // Restart the schedule after an idle period, so that the job does not burst to catch up.
        if now.saturating_duration_since(self.due) > TOGETHER {
            self.due = now;
        }
        // A rate is in letters per 1,000 seconds.
        let nanos = u128::from(letters) * 1_000_000_000_000 / u128::from(rate.max(1));
        self.due += Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many letters are sent in `seconds` if each step takes 5 ms, and the largest batch.
    fn gone(per_1_000_seconds: u64, seconds: u64) -> (u64, u64) {
        let start = Instant::now();
        let mut limiter = RateLimiter::new(Some(Rate(per_1_000_seconds)), start);
        let (mut now, mut gone, mut most) = (start, 0, 0);
        while now < start + Duration::from_secs(seconds) {
            let letters = limiter.letters() as u64;
            now += Duration::from_millis(5);
            limiter.note(letters, now);
            now = now.max(limiter.due());
            gone += letters;
            most = most.max(letters);
        }
        (gone, most)
    }

    #[test]
    fn letters_are_spread_evenly() {
        assert_eq!(gone(100_000, 10), (1_000, 10), "100 a second");
        assert_eq!(gone(1_000, 10), (10, 1), "1 a second");
        assert_eq!(gone(1, 2_000), (2, 1), "1 in 1,000 seconds");
        assert_eq!(gone(25_000, 10), (250, 2), "25 a second");
    }

    #[test]
    fn what_could_not_go_is_not_made_up_for() {
        let start = Instant::now();
        let mut limiter = RateLimiter::new(Some(Rate(1_000)), start);
        let later = start + Duration::from_secs(60);
        limiter.note(1, later);
        assert_eq!(limiter.due(), later + Duration::from_secs(1));
    }

    #[test]
    fn a_new_leader_sends_no_letter_at_once() {
        let start = Instant::now();
        let limiter = RateLimiter::taken_over(Some(Rate(100)), start);
        assert_eq!(limiter.due(), start + Duration::from_secs(10));
        assert_eq!(RateLimiter::taken_over(None, start).due(), start);
    }

    #[test]
    fn without_a_rate_all_may_go_at_once() {
        let start = Instant::now();
        let mut limiter = RateLimiter::new(None, start);
        limiter.note(1_000_000, start);
        assert_eq!((limiter.letters(), limiter.due()), (usize::MAX, start));
    }
}
