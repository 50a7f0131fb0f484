//! When compaction tries again after an attempt that freed nothing.

use std::time::Duration;

/// The pause is this many times as long as the attempt took, so useless surveys take a small share of the time, however large the state.
const PAUSE_FACTOR: u32 = 50;

/// Puts off the next attempt until many more bodies have died, or a pause is over.
///
/// The pause is needed because a file can become worth compacting while the dead bytes stay the same: a snapshot's body segment
/// once the log is purged past it, or a file that could not be freed at first.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    began_at: Duration,
    /// The fewest dead bytes seen since the last attempt began. Its survey may have missed all that died later.
    dead_bytes_min: u64,
    paused_until: Duration,
}

impl Backoff {
    /// Whether an attempt should begin now. Call this at every look, also when the dead bytes are within the `budget`.
    pub(super) fn is_due(&mut self, now: Duration, dead_bytes: u64, budget: u64) -> bool {
        self.dead_bytes_min = self.dead_bytes_min.min(dead_bytes);
        let has_grown = dead_bytes - self.dead_bytes_min > budget / 4;
        let is_due = dead_bytes > budget && (has_grown || now >= self.paused_until);
        if is_due {
            *self = Self {
                began_at: now,
                dead_bytes_min: dead_bytes,
                paused_until: now,
            };
        }
        is_due
    }

    /// Starts the pause after an attempt that freed nothing.
    pub(super) fn pause(&mut self, now: Duration) {
        self.paused_until = now + now.saturating_sub(self.began_at) * PAUSE_FACTOR;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUDGET: u64 = 100;

    fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// After an attempt that took the first second.
    fn paused_with(dead_bytes: u64) -> Backoff {
        let mut backoff = Backoff::default();
        assert!(backoff.is_due(secs(0), dead_bytes, BUDGET));
        backoff.pause(secs(1));
        backoff
    }

    #[test]
    fn an_attempt_is_repeated_after_the_pause_even_if_nothing_dies() {
        let mut backoff = paused_with(140);
        assert!(!backoff.is_due(secs(50), 140, BUDGET));
        assert!(backoff.is_due(secs(51), 140, BUDGET));
    }

    #[test]
    fn more_dead_bytes_end_the_pause() {
        let mut backoff = paused_with(140);
        assert!(!backoff.is_due(secs(2), 165, BUDGET));
        assert!(backoff.is_due(secs(3), 166, BUDGET));
    }

    #[test]
    fn growth_counts_from_the_lowest_point() {
        let mut backoff = paused_with(10_000);
        assert!(!backoff.is_due(secs(2), 0, BUDGET));
        assert!(!backoff.is_due(secs(3), BUDGET, BUDGET));
        assert!(backoff.is_due(secs(4), BUDGET + 1, BUDGET));
    }
}
