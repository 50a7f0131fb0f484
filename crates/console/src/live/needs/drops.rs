//! Detects a queue that drops a significant share of its messages. Other checks miss it: it neither grows nor has dead letters.

use ticketrail_client::QueueStats;

const PERIOD_MS: u64 = 10_000;
/// A queue is reported if a period has at least this many drops, and at least one per `DONE_PER_DROPPED_MAX` acknowledgements.
const DROPPED_MIN: u64 = 10;
const DONE_PER_DROPPED_MAX: u64 = 10;

/// Detects whether a queue drops a good part of its messages.
#[derive(Debug, Clone, Default)]
pub(super) struct Drops {
    /// The counts at the start of the current period.
    period: Option<Counts>,
    /// The counts at the start of the current run of periods with many drops.
    began: Option<Counts>,
}

/// What a queue has dropped lately.
#[derive(Debug, Clone, Copy)]
pub(super) struct Dropped {
    pub(super) since: u64,
    pub(super) expired: u64,
    /// The number of messages dropped because they were rejected or exceeded the queue's limit.
    pub(super) others: u64,
}

#[derive(Debug, Clone, Copy)]
struct Counts {
    at: u64,
    expired: u64,
    others: u64,
    done: u64,
}

impl Drops {
    pub(super) fn note(&mut self, stats: &QueueStats, at: u64) -> Option<Dropped> {
        let now = Counts {
            at,
            expired: stats.expired,
            others: stats.dropped,
            done: stats.acknowledged,
        };
        let period = *self.period.get_or_insert(now);
        if at.abs_diff(period.at) >= PERIOD_MS {
            let dropped = now.since(period).all();
            let many = DROPPED_MIN.max(now.done.saturating_sub(period.done) / DONE_PER_DROPPED_MAX);
            self.began = match self.began {
                // Hysteresis: once raised, the alert clears only when the drops fall below a quarter of the threshold.
                Some(began) => (dropped >= many / 4).then_some(began),
                None => (dropped >= many).then_some(period),
            };
            self.period = Some(now);
        }
        self.began.map(|began| now.since(began))
    }
}

impl Dropped {
    pub(super) fn all(self) -> u64 {
        self.expired + self.others
    }
}

impl Counts {
    fn since(self, earlier: Self) -> Dropped {
        Dropped {
            since: earlier.at,
            expired: self.expired.saturating_sub(earlier.expired),
            others: self.others.saturating_sub(earlier.others),
        }
    }
}
