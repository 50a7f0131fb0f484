//! Backoff for starting handlers: after several messages in a row have failed, the next one waits, since a dependency may be down.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::time::Instant;

use crate::data::settlement::DELAY_MAX;

/// How many failed messages are remembered during a backoff: more than it takes to reach the longest wait.
const REMEMBERED_MAX: usize = 100;

#[derive(Debug)]
pub(super) struct FailureBackoff {
    /// How many distinct messages must fail in a row to start the backoff. A single message that keeps failing does not indicate an outage.
    messages: usize,
    first_wait: Duration,
    wait_max: Duration,
    /// The ids of the messages in the current run of consecutive failures.
    failed: BTreeSet<u64>,
    slow: Option<Slow>,
}

/// The backoff state: one handler starts per `wait`, until one succeeds.
#[derive(Debug)]
struct Slow {
    since: Instant,
    wait: Duration,
    next: Instant,
}

impl FailureBackoff {
    pub(super) fn new(messages: u32, waits: &RangeInclusive<Duration>) -> Self {
        let wait_max = DELAY_MAX.min(*waits.end());
        Self {
            messages: messages as usize,
            first_wait: wait_max.min(*waits.start()),
            wait_max,
            failed: BTreeSet::new(),
            slow: None,
        }
    }

    /// When the next handler may begin, if it has to wait.
    pub(super) fn next(&self, now: Instant) -> Option<Instant> {
        let next = self.slow.as_ref().map(|slow| slow.next);
        next.filter(|next| *next > now)
    }

    pub(super) fn begun(&mut self, now: Instant) {
        if let Some(slow) = &mut self.slow {
            slow.next = now + slow.wait;
        }
    }

    pub(super) fn succeeded(&mut self) {
        self.failed.clear();
        self.slow = None;
    }

    /// Records that the handler started at `began` failed on this message. Returns true if that starts the backoff.
    pub(super) fn failed(&mut self, message_id: u64, began: Instant, now: Instant) -> bool {
        let has_room = self.failed.len() < self.messages.saturating_add(REMEMBERED_MAX);
        let is_new = has_room && self.failed.insert(message_id);
        match &mut self.slow {
            // This handler began before the backoff did, so its failure does not lengthen the wait.
            Some(slow) if began < slow.since => false,
            Some(slow) => {
                // Only a new message doubles the wait. Otherwise a few messages that always fail would slow all others down.
                if is_new {
                    slow.wait = (slow.wait * 2).min(self.wait_max);
                }
                slow.next = now + slow.wait;
                false
            }
            None => {
                let is_slow = self.failed.len() >= self.messages;
                self.slow = is_slow.then(|| Slow {
                    since: now,
                    wait: self.first_wait,
                    next: now + self.first_wait,
                });
                is_slow
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn from_the_third_message_in_a_row_that_failed_on_the_next_one_waits() {
        let mut now = Instant::now();
        let mut backoff = FailureBackoff::new(3, &(SECOND..=60 * SECOND));
        let mut waits = Vec::new();
        for message_id in 0..10 {
            backoff.begun(now);
            let slows_down = backoff.failed(message_id, now, now);
            let wait = backoff.next(now).map_or(Duration::ZERO, |next| next - now);
            assert_eq!(slows_down, waits.len() == 2, "it is told once");
            waits.push(wait.as_secs());
            now += wait;
            assert_eq!(backoff.next(now), None, "it may begin then");
        }
        assert_eq!(waits, [0, 0, 1, 2, 4, 8, 16, 32, 60, 60]);
        backoff.succeeded();
        backoff.failed(10, now, now);
        assert_eq!(backoff.next(now), None, "one that ends well ends it");
    }

    #[test]
    fn one_message_that_always_fails_slows_nothing_down() {
        let now = Instant::now();
        let mut backoff = FailureBackoff::new(3, &(SECOND..=60 * SECOND));
        for _ in 0..10 {
            assert!(!backoff.failed(7, now, now));
        }
        assert_eq!(backoff.next(now), None);
    }

    #[test]
    fn the_same_messages_that_fail_again_make_the_wait_no_longer() {
        let mut now = Instant::now();
        let mut backoff = FailureBackoff::new(3, &(SECOND..=60 * SECOND));
        for message_id in [1, 2, 3].repeat(10) {
            now += SECOND;
            backoff.failed(message_id, now, now);
        }
        assert_eq!(backoff.next(now), Some(now + SECOND));
    }

    #[test]
    fn many_that_fail_at_once_count_as_one() {
        let start = Instant::now();
        let mut backoff = FailureBackoff::new(3, &(SECOND..=60 * SECOND));
        for message_id in 0..100 {
            backoff.failed(message_id, start, start + SECOND);
        }
        let next = start + 2 * SECOND;
        assert_eq!(backoff.next(start + SECOND), Some(next));
        // Further handlers start one per wait interval, even if no earlier handler finishes.
        backoff.begun(next);
        assert_eq!(backoff.next(next), Some(next + SECOND));
    }
}
