//! Metrics of a node: what its broker did since the start, and what waits now.

use std::sync::atomic::Ordering;

use ticketrail_core::WallTime;
use ticketrail_raft::HistogramCounts;

use super::Broker;
use crate::hub::counts::SKIP_REASONS;
use crate::hub::recent_losses::Losses;

/// The metrics of a broker. Histograms count from the start of the process.
#[derive(Clone, Debug)]
pub struct BrokerFigures {
    /// The time from a publish frame's arrival to its confirm, in nanoseconds.
    pub publishes: HistogramCounts,
    /// The time from a settlement's arrival to its answer, in nanoseconds.
    pub settles: HistogramCounts,
    /// The time from arrival to answer for commands other than publishes and settlements, in nanoseconds.
    pub other_commands: HistogramCounts,
    /// The number of commands per entry that this node proposed.
    pub entry_commands: HistogramCounts,
    /// Bytes of each entry that this node proposed.
    pub entry_bytes: HistogramCounts,
    /// The wall clocks of the nodes disagree; only the leader can tell.
    pub clock_alarm: bool,
    /// Commands of this node that wait for their outcome now.
    pub waiting_commands: usize,
    /// The total size of the commands that are waiting for their outcome.
    pub waiting_bytes: usize,
    /// Sessions that are served here now.
    pub sessions: usize,
    /// Long polls that wait here now.
    pub long_polls: usize,
    /// For each occurrence that this node published as the leader, the time since it was due, in nanoseconds.
    pub occurrences: HistogramCounts,
    /// The occurrences that this node skipped as the leader, as (reason, count).
    pub skipped_occurrences: Vec<(&'static str, u64)>,
    /// The messages that calls on this node have cancelled.
    pub cancelled_messages: u64,
}

impl Broker {
    /// Returns the broker's metrics. Cheap, and never waits.
    #[must_use]
    pub fn figures(&self) -> BrokerFigures {
        let log = self.log();
        let counts = &log.hub.counts;
        BrokerFigures {
            publishes: counts.publishes.counts(),
            settles: counts.settles.counts(),
            other_commands: counts.others.counts(),
            entry_commands: counts.entry_commands.counts(),
            entry_bytes: counts.entry_bytes.counts(),
            clock_alarm: counts.clock_alarm.load(Ordering::Relaxed),
            waiting_commands: log.hub.waiting(),
            waiting_bytes: log.waiting_bytes(),
            sessions: log.hub.served().len(),
            long_polls: log.hub.polling(),
            occurrences: counts.occurrences.counts(),
            skipped_occurrences: (SKIP_REASONS.iter().zip(&counts.skipped_occurrences))
                .map(|((_, word), count)| (*word, count.load(Ordering::Relaxed)))
                .collect(),
            cancelled_messages: counts.cancelled.load(Ordering::Relaxed),
        }
    }

    /// The median of the nodes' wall clocks as far as known here, UTC in milliseconds since 1970.
    #[must_use]
    pub fn wall_median_ms(&self) -> u64 {
        self.log().wall_median_ms()
    }

    /// The cluster's current time: the median of the nodes' wall clocks, but never less than the replicated wall time.
    /// The replicated time is not enough by itself, because it advances only when entries are written.
    #[must_use]
    pub fn wall_now_ms(&self) -> u64 {
        self.log().wall_now().0
    }

    /// Counts of the messages that were dead-lettered, dropped, expired or unroutable in the last 15 minutes.
    /// Covers only the entries that this process has applied.
    #[must_use]
    pub fn recent_losses(&self) -> Losses {
        let now = WallTime(self.wall_now_ms());
        self.log().hub.losses.at(now)
    }
}
