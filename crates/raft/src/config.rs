//! The configuration of a replica, and every limit of this crate.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use ticketrail_core::{BootId, NodeId};
use ticketrail_proto::peer;

/// The Raft group. Directories, records and peer messages carry it; there is one for now.
pub const GROUP: u32 = 0;

/// Maximum payload bytes of an AppendEntries message, unless a single entry is larger: a large batch must not delay
/// the confirms of small ones. Entries that were held back for a lagging peer may add to this (see `batching`).
pub const FRAME_BYTES_MAX: usize = 1 << 20;

/// Maximum AppendEntries messages in flight to one peer.
pub(crate) const FRAMES_IN_FLIGHT_MAX: usize = 32;

/// Bytes of committed entries that apply reads from the log at a time.
pub(crate) const APPLY_BYTES_MAX: usize = 4 << 20;

/// The maximum bytes being read from disk at a time, unless one entry is larger. Message reads and Raft each have this budget.
pub(crate) const READ_BYTES_MAX: usize = 4 << 20;

/// The maximum number of threads that read from disk under one budget.
pub(crate) const READ_THREADS_MAX: usize = 4;

/// The state's digest is recorded once per this many log entries, for comparison between replicas.
pub const DIGEST_EVERY: u64 = 100;

/// How many of the newest digests are kept.
pub const DIGESTS_KEPT: usize = 256;

/// The default for the minimum time that a follower waits for a silent leader before it starts an election.
pub const ELECTION_TIMEOUT_DEFAULT: Duration = Duration::from_millis(450);

/// The longest time between heartbeats: a node that hears none for a second stops serving.
pub const HEARTBEAT_MAX: Duration = Duration::from_millis(300);

/// The configuration of a replica.
#[derive(Clone, Debug)]
pub struct ReplicaConfig {
    /// The id of the cluster.
    pub cluster_id: u128,
    /// The id of this node.
    pub node_id: NodeId,
    /// This run of the node's process.
    pub boot_id: BootId,
    /// The peers that are asked for a snapshot before Raft starts, if the local state is lost or wrong.
    pub rejoin_from: Vec<NodeId>,
    /// What is known about the disk's history, used to detect a disk that was rolled back to an older state.
    pub past: Past,
    /// The minimum time that a follower waits for a silent leader before an election. Random jitter adds up to a third.
    pub election_timeout: Duration,
    /// How long peers have to acknowledge an entry before it is sent again.
    pub append_timeout_ms: u64,
    /// Largest entry in bytes; a larger proposal is refused.
    pub entry_bytes_max: usize,
    /// The interval between checkpoints while the state is changing.
    pub checkpoint_every: Duration,
    /// A checkpoint is written early once this many bytes of entries have been applied since the last one.
    pub checkpoint_bytes: u64,
    /// A checkpoint is written early once this many queues have changed since the last one. Collecting their rows blocks apply,
    /// and the rows stay in memory until they are written.
    pub checkpoint_queues: usize,
    /// The interval between snapshot files while the state is changing.
    pub snapshot_every: Duration,
    /// A snapshot file is written early once this many bytes of entries have been applied since the last one.
    pub snapshot_bytes: u64,
    /// How often the log is checked for segments that can be recycled.
    pub recycle_every: Duration,
    /// Bytes of applied entries that are kept for lagging peers, even if both snapshot files cover them.
    pub log_bytes_kept: u64,
    /// A reader of a snapshot pins that snapshot, and the log after it, until this many bytes of entries
    /// have been applied. Then it has to start again.
    pub hold_bytes_max: u64,
    /// Files are compacted when more than this many bytes of dead bodies share files with live ones.
    pub dead_bytes_max: u64,
    /// The maximum rate at which a snapshot is fetched from a peer.
    pub fetch_bytes_per_second: u64,
    /// Maximum bytes of a snapshot that a peer reads per request, unless a single body is larger.
    pub snapshot_piece_bytes: usize,
    /// A deliberate fault for tests: this node applies the entry with this index differently from the other nodes.
    #[doc(hidden)]
    pub planted_divergence: Option<u64>,
}

impl ReplicaConfig {
    /// Defaults for production.
    #[must_use]
    pub fn new(cluster_id: u128, node_id: NodeId, boot_id: BootId) -> Self {
        Self {
            cluster_id,
            node_id,
            boot_id,
            rejoin_from: Vec::new(),
            past: Past::default(),
            election_timeout: ELECTION_TIMEOUT_DEFAULT,
            append_timeout_ms: 1_000,
            entry_bytes_max: 32 << 20,
            checkpoint_every: Duration::from_secs(10),
            checkpoint_bytes: 64 << 20,
            checkpoint_queues: 10_000,
            snapshot_every: Duration::from_secs(300),
            snapshot_bytes: 1 << 30,
            recycle_every: Duration::from_secs(5),
            log_bytes_kept: 1 << 30,
            dead_bytes_max: 1 << 30,
            hold_bytes_max: 8 << 30,
            fetch_bytes_per_second: 128 << 20,
            snapshot_piece_bytes: 1 << 20,
            planted_divergence: None,
        }
    }

    /// The time between heartbeats. Each must be answered before the next, so this is also the longest round trip between nodes.
    pub(crate) fn heartbeat(&self) -> Duration {
        (self.election_timeout / 9).min(HEARTBEAT_MAX)
    }

    /// Converts this to openraft's configuration.
    pub(crate) fn openraft(&self) -> Result<Config, openraft::ConfigError> {
        // A follower waits out the leader's lease (`election_timeout_max`), then a random time between min and max: 3 to 4 thirds in all.
        let third = u64::try_from(self.election_timeout.as_millis() / 3).unwrap_or(u64::MAX);
        Config {
            cluster_name: format!("{:032x}", self.cluster_id),
            heartbeat_interval: u64::try_from(self.heartbeat().as_millis()).unwrap_or(u64::MAX),
            election_timeout_min: third,
            election_timeout_max: third.saturating_mul(2),
            enable_pre_vote: Some(true),
            // Otherwise a restarted leader raises its term without a pre-vote, which deposes its successor.
            enable_leader_restore: Some(false),
            // openraft only sees a follower's log shrink if that follower is allowed to catch up (see `rollback`).
            allow_log_reversion: Some(true),
            // This crate decides when to write snapshots and purge the log, not openraft (see `checkpoint`).
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            // A peer that lags gets log entries for as long as the log has them.
            replication_lag_threshold: u64::MAX,
            max_payload_entries: 1_024,
            backoff: Some("20ms 40ms 80ms ..400ms".to_owned()),
            ..Config::default()
        }
        .validate()
    }
}

/// The inputs for detecting a rolled-back disk at startup: what the node saved in its last run, and the operator's overrides.
#[derive(Clone, Debug, Default)]
pub struct Past {
    /// Why the disk may have changed since the last run, as a phrase for log messages; `None` if it certainly has not.
    pub doubt: Option<&'static str>,
    /// What [`crate::Replica::acknowledged`] returned at some time in the last process.
    pub acknowledged: Vec<peer::Acknowledged>,
    /// What [`crate::Replica::absences`] returned when `acknowledged` was saved.
    pub absences: Vec<peer::Absence>,
    /// The wall-clock time of this start, since the Unix epoch.
    pub started_at: Duration,
    /// How long to wait for absent voters to verify this disk, once a majority is up. Unlimited if `None`, or if `catch_up` is set.
    pub wait_max: Option<Duration>,
    /// If the disk turns out to be outdated, fetch the missing data from the other nodes instead of stopping.
    pub catch_up: bool,
    /// Do not wait for absent voters to verify the disk, unless it is known to be outdated.
    pub trust_disk: bool,
    /// The node votes and follows even if its disk is known to be outdated.
    pub accept_loss: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The heartbeat, and the shortest and longest silence before an election.
    fn timers_ms(election_timeout: Duration) -> [u64; 3] {
        let config = ReplicaConfig {
            election_timeout,
            ..ReplicaConfig::new(1, NodeId(1), BootId(1))
        };
        let raft = config.openraft().unwrap();
        let (lease, min) = (raft.election_timeout_max, raft.election_timeout_min);
        [raft.heartbeat_interval, lease + min, 2 * lease]
    }

    #[test]
    fn the_timers_of_raft_follow_the_election_timeout() {
        assert_eq!(timers_ms(ELECTION_TIMEOUT_DEFAULT), [50, 450, 600]);
        assert_eq!(timers_ms(Duration::from_secs(9)), [300, 9_000, 12_000]);
    }
}
