//! Metrics of a node: what its broker did since the start, and what waits now.

use std::sync::atomic::Ordering;

use ticketrail_core::WallTime;
use ticketrail_raft::HistogramCounts;

use super::Broker;
use crate::hub::recent_losses::Losses;

/// The metrics of a broker. Histograms count from the start of the process.
#[derive(Clone, Debug)]
pub struct BrokerFigures {
    /// From a publish frame's arrival to its confirm, ns.
    pub publishes: HistogramCounts,
    /// From a settle's arrival to its answer, ns.
    pub settles: HistogramCounts,
    /// From the arrival of any other command to its answer, ns.
    pub other_commands: HistogramCounts,
    /// Commands of each entry that this node proposed.
    pub entry_commands: HistogramCounts,
    /// Bytes of each entry that this node proposed.
    pub entry_bytes: HistogramCounts,
    /// The wall clocks of the nodes disagree; only the leader can tell.
    pub clock_alarm: bool,
    /// Commands of this node that wait for their outcome now.
    pub waiting_commands: usize,
    /// Their bytes.
    pub waiting_bytes: usize,
    /// Sessions that are served here now.
    pub sessions: usize,
    /// Long polls that wait here now.
    pub long_polls: usize,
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
        }
    }

    /// The median of the nodes' wall clocks as far as known here, UTC in milliseconds since 1970.
    #[must_use]
    pub fn wall_median_ms(&self) -> u64 {
        self.log().wall_median_ms()
    }

    /// The cluster's time of day: the median of the nodes' clocks, but never less than replicated time. Replicated time alone stands still
    /// while nothing is written.
    #[must_use]
    pub fn wall_now_ms(&self) -> u64 {
        self.log().wall_now().0
    }

    /// What was lost in the last 15 minutes, by the entries that this process has applied.
    #[must_use]
    pub fn recent_losses(&self) -> Losses {
        let now = WallTime(self.wall_now_ms());
        self.log().hub.losses.at(now)
    }
}
