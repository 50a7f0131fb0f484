//! Metrics of a node: what its broker did since the start.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ticketrail_core::{Command, SkipReason};
use ticketrail_raft::Histogram;
use tokio::time::Instant;

/// Histogram buckets for the number of commands per entry. The last bound is the proposer's limit, which only commands that stay together exceed.
const ENTRY_COMMANDS_BOUNDS: &[u64] = &[0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512];
/// Histogram buckets for the size of an entry. An entry above 512 KiB contains the commands of a single call.
const ENTRY_BYTES_BOUNDS: &[u64] = &[
    1 << 10,
    4 << 10,
    16 << 10,
    64 << 10,
    256 << 10,
    512 << 10,
    1 << 20,
    4 << 20,
    16 << 20,
];

/// The reasons for which occurrences are skipped, with their words in metrics.
pub const SKIP_REASONS: [(SkipReason, &str); 9] = [
    (SkipReason::Missed, "missed"),
    (SkipReason::Paused, "paused"),
    (SkipReason::Overlap, "overlap"),
    (SkipReason::TargetMissing, "target_missing"),
    (SkipReason::Unroutable, "unroutable"),
    (SkipReason::QueueFull, "queue_full"),
    (SkipReason::QuotaFull, "quota_full"),
    (SkipReason::Refused, "refused"),
    (SkipReason::PreviousFailing, "previous_failing"),
];

/// The broker's metrics, updated by the code that does the work.
#[derive(Debug)]
pub(crate) struct Counts {
    pub(crate) publishes: Histogram,
    pub(crate) settles: Histogram,
    pub(crate) others: Histogram,
    pub(crate) entry_commands: Histogram,
    pub(crate) entry_bytes: Histogram,
    pub(crate) clock_alarm: AtomicBool,
    /// For each occurrence that this node published as the leader, how late that was.
    pub(crate) occurrences: Histogram,
    /// The occurrences that it skipped, in the order of [`SKIP_REASONS`].
    pub(crate) skipped_occurrences: [AtomicU64; SKIP_REASONS.len()],
    /// The messages that calls on this node have cancelled.
    pub(crate) cancelled: AtomicU64,
}

impl Default for Counts {
    fn default() -> Self {
        Self {
            publishes: Histogram::of_durations(),
            settles: Histogram::of_durations(),
            others: Histogram::of_durations(),
            entry_commands: Histogram::new(ENTRY_COMMANDS_BOUNDS),
            entry_bytes: Histogram::new(ENTRY_BYTES_BOUNDS),
            clock_alarm: AtomicBool::new(false),
            occurrences: Histogram::of_durations(),
            skipped_occurrences: Default::default(),
            cancelled: AtomicU64::new(0),
        }
    }
}

impl Counts {
    /// Records the latency of a command that arrived at `since` and has now been applied on this node.
    pub(crate) fn note_confirm(&self, command: &Command, since: Instant) {
        let histogram = match command {
            Command::Publish(_) | Command::Push(_) | Command::Produce(_) => &self.publishes,
            Command::Transact(transact) if !transact.publish.runs.is_empty() => &self.publishes,
            Command::Settle(_)
            | Command::Reserve(_)
            | Command::SettleWithOutput(_)
            | Command::Transact(_)
            | Command::AcknowledgePending(_) => &self.settles,
            _ => &self.others,
        };
        histogram.record_duration(since.elapsed());
    }

    pub(crate) fn note_skipped(&self, reason: SkipReason, count: u64) {
        let mut counters = SKIP_REASONS.iter().zip(&self.skipped_occurrences);
        if let Some((_, counter)) = counters.find(|((known, _), _)| *known == reason) {
            counter.fetch_add(count, Ordering::Relaxed);
        }
    }

    /// Records the size of an entry that this node proposed as the leader.
    pub(crate) fn note_entry(&self, commands: usize, bytes: usize) {
        self.entry_commands.record(commands as u64);
        self.entry_bytes.record(bytes as u64);
    }

    /// Whether the nodes' wall clocks disagree, as the leader sees it.
    pub(crate) fn set_clock_alarm(&self, alarm: bool) {
        self.clock_alarm.store(alarm, Ordering::Relaxed);
    }
}
