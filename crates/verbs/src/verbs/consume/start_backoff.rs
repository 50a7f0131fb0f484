//! Backoff for starting commands: after several messages in a row have failed, the next one waits, since a dependency may be down.

use std::collections::BTreeSet;
use std::time::Duration;

use ticketrail_views::text::units::show_duration;
use tokio::time::Instant;

/// The number of different messages that must fail in a row to start the backoff. One that always fails is no outage.
const MESSAGES: usize = 3;
/// How long the next message waits then; twice as long after each further message that fails.
const WAIT: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(60);
/// More messages than it takes to reach the longest wait.
const REMEMBERED_MAX: usize = 100;

#[derive(Debug, Default)]
pub(super) struct StartBackoff {
    /// The ids of the messages that failed since the last one that did not, up to [`REMEMBERED_MAX`].
    failed: BTreeSet<u64>,
    slow: Option<Slow>,
}

/// The backoff state: one command starts per `wait`, until one succeeds.
#[derive(Debug)]
struct Slow {
    since: Instant,
    wait: Duration,
    next: Instant,
}

impl StartBackoff {
    /// When the next command may begin, if it has to wait.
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
        *self = Self::default();
    }

    /// Records that the command started at `began` failed on this message. Returns true if that starts the backoff.
    pub(super) fn failed(&mut self, message_id: u64, began: Instant, now: Instant) -> bool {
        let is_new = self.failed.len() < REMEMBERED_MAX && self.failed.insert(message_id);
        match &mut self.slow {
            // It is one of many that failed for the same reason at the same time.
            Some(slow) if began < slow.since => false,
            Some(slow) => {
                // Otherwise a few messages that always fail would be ready again after each wait, and keep all others waiting.
                if is_new {
                    slow.wait = (slow.wait * 2).min(WAIT_MAX);
                }
                slow.next = now + slow.wait;
                false
            }
            None => {
                let is_slow = self.failed.len() >= MESSAGES;
                self.slow = is_slow.then(|| Slow {
                    since: now,
                    wait: WAIT,
                    next: now + WAIT,
                });
                is_slow
            }
        }
    }

    /// The remark printed when the backoff starts.
    pub(super) fn told() -> String {
        format!(
            "{MESSAGES} messages in a row failed: the next one waits {}, then longer and longer, up to {}, until a command succeeds",
            show_duration(WAIT),
            show_duration(WAIT_MAX)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn from_the_third_message_in_a_row_that_failed_on_the_next_one_waits() {
        let mut now = Instant::now();
        let mut pace = StartBackoff::default();
        let mut waits = Vec::new();
        for message_id in 0..10 {
            pace.begun(now);
            let slows_down = pace.failed(message_id, now, now);
            let wait = pace.next(now).map_or(Duration::ZERO, |next| next - now);
            assert_eq!(slows_down, waits.len() == 2, "it is told once");
            waits.push(wait.as_secs());
            now += wait;
            assert_eq!(pace.next(now), None, "it may begin then");
        }
        assert_eq!(waits, [0, 0, 1, 2, 4, 8, 16, 32, 60, 60]);
        pace.succeeded();
        pace.failed(10, now, now);
        assert_eq!(pace.next(now), None, "one that ends well ends it");
    }

    #[test]
    fn one_message_that_always_fails_slows_nothing_down() {
        let now = Instant::now();
        let mut pace = StartBackoff::default();
        for _ in 0..10 {
            assert!(!pace.failed(7, now, now));
        }
        assert_eq!(pace.next(now), None);
    }

    #[test]
    fn the_same_messages_that_fail_again_make_the_wait_no_longer() {
        let mut now = Instant::now();
        let mut pace = StartBackoff::default();
        for message_id in [1, 2, 3].repeat(10) {
            now += SECOND;
            pace.failed(message_id, now, now);
        }
        assert_eq!(pace.next(now), Some(now + SECOND));
    }

    #[test]
    fn many_that_fail_at_once_count_as_one() {
        let start = Instant::now();
        let mut pace = StartBackoff::default();
        for message_id in 0..100 {
            pace.failed(message_id, start, start + SECOND);
        }
        let next = start + 2 * SECOND;
        assert_eq!(pace.next(start + SECOND), Some(next));
        // The next ones begin one by one, even if none of them ends.
        pace.begun(next);
        assert_eq!(pace.next(next), Some(next + SECOND));
    }
}
