//! The configuration of a replica, and every limit of this crate.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use ticketrail_core::{BootId, NodeId};
use ticketrail_proto::peer;

/// The Raft group. Directories, records and peer messages carry it; there is one for now.
pub const GROUP: u32 = 0;

/// Largest AppendEntries message in bytes of payload, or one entry: a large batch must not hold up
/// the confirms of small ones. What was held for a lagging peer comes on top (see `batching`).
pub const FRAME_BYTES_MAX: usize = 1 << 20;

/// AppendEntries messages on their way to one peer at a time.
pub(crate) const FRAMES_IN_FLIGHT_MAX: usize = 32;

/// Bytes of committed entries that apply reads from the log at a time.
pub(crate) const APPLY_BYTES_MAX: usize = 4 << 20;

/// The maximum bytes being read from disk at a time, unless one entry is larger. Message reads and Raft each have this budget.
pub(crate) const READ_BYTES_MAX: usize = 4 << 20;

/// The maximum number of threads that read from disk under one budget.
pub(crate) const READ_THREADS_MAX: usize = 4;

/// The distance between the log indexes at which the digest is kept for comparison.
pub const DIGEST_EVERY: u64 = 100;

/// How many of the newest digests are kept.
pub const DIGESTS_KEPT: usize = 256;

/// How long a follower waits for a silent leader before an election, at least, unless the configuration says more.
pub const ELECTION_TIMEOUT_DEFAULT: Duration = Duration::from_millis(450);

/// The longest time between heartbeats: a node that hears none for a second stops serving.
pub const HEARTBEAT_MAX: Duration = Duration::from_millis(300);

/// The configuration of a replica.
#[derive(Clone, Debug)]
pub struct ReplicaConfig {
    /// The cluster.
    pub cluster_id: u128,
    /// This node.
    pub node_id: NodeId,
    /// This run of the node's process.
    pub boot_id: BootId,
    /// The peers that are asked for a snapshot before Raft starts, if the local state is lost or wrong.
    pub rejoin_from: Vec<NodeId>,
    /// What is known of the disk's past.
    pub past: Past,
    /// How long a follower waits for a silent leader before an election, at least. It waits up to a third longer, by chance.
    pub election_timeout: Duration,
    /// How long peers have to acknowledge an entry before it is sent again.
    pub append_timeout_ms: u64,
    /// Largest entry in bytes; a larger proposal is refused.
    pub entry_bytes_max: usize,
    /// A checkpoint is written this often while something changes...
    pub checkpoint_every: Duration,
    /// ...or when this many bytes of entries were applied since the last one...
    pub checkpoint_bytes: u64,
    /// ...or when this many queues changed since: taking their rows holds up apply, and they stay in memory until
    /// they are written.
    pub checkpoint_queues: usize,
    /// A snapshot file is written this often while something changes...
    pub snapshot_every: Duration,
    /// ...or when this many bytes of entries were applied since the last one.
    pub snapshot_bytes: u64,
    /// How often the log is checked for segments that can be recycled.
    pub recycle_every: Duration,
    /// Applied entries that are kept for peers which lag, even where two snapshot files cover them.
    pub log_bytes_kept: u64,
    /// A reader of a snapshot pins that snapshot, and the log after it, until this many bytes of entries
    /// have been applied. Then it has to start again.
    pub hold_bytes_max: u64,
    /// Files are compacted when more than this many bytes of dead bodies share files with live ones.
    pub dead_bytes_max: u64,
    /// The maximum rate at which a snapshot is fetched from a peer.
    pub fetch_bytes_per_second: u64,
    /// Bytes of one piece of a snapshot that a peer reads, or a single body.
    pub snapshot_piece_bytes: usize,
    /// A planted bug for the simulator: a restarted leader goes on without an election.
    #[doc(hidden)]
    pub planted_leader_restore: bool,
    /// A planted fault for tests: this node applies this entry otherwise than the others.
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
            planted_leader_restore: false,
            planted_divergence: None,
        }
    }

    /// The time between heartbeats. Each must be answered before the next, so this is also the longest round trip between nodes.
    pub(crate) fn heartbeat(&self) -> Duration {
        (self.election_timeout / 9).min(HEARTBEAT_MAX)
    }

    /// Converts this to openraft's configuration.
    pub(crate) fn openraft(&self) -> Result<Config, openraft::ConfigError> {
        // A follower first waits for the leader's lease, which is `election_timeout_max`, and then for a time between the two.
        let third = u64::try_from(self.election_timeout.as_millis() / 3).unwrap_or(u64::MAX);
        Config {
            cluster_name: format!("{:032x}", self.cluster_id),
            heartbeat_interval: u64::try_from(self.heartbeat().as_millis()).unwrap_or(u64::MAX),
            election_timeout_min: third,
            election_timeout_max: third.saturating_mul(2),
            enable_pre_vote: Some(true),
            // With the default a restarted leader goes on in its old term. If the crash took entries
            // that it had replicated before its own fsync, it uses their log ids again for others.
            enable_leader_restore: Some(self.planted_leader_restore),
            // openraft only sees a follower's log shrink if that follower is allowed to catch up (see `rollback`).
            allow_log_reversion: Some(true),
            // Snapshot files and purging are ours to time (see `checkpoint`).
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            // A peer that lags gets log entries for as long as the log has them.
            replication_lag_threshold: u64::MAX,
            max_payload_entries: 1_024,
            backoff: "20ms 40ms 80ms ..400ms".to_owned(),
            ..Config::default()
        }
        .validate()
    }
}

/// What a node knows of its own past when it starts, and what its operator says.
#[derive(Clone, Debug, Default)]
pub struct Past {
    /// Why the disk may not be as the last process left it, as a clause; none where it surely is.
    pub doubt: Option<&'static str>,
    /// What [`crate::Replica::acknowledged`] returned at some time in the last process.
    pub acknowledged: Vec<peer::Acknowledged>,
    /// What [`crate::Replica::absences`] returned when `acknowledged` was saved.
    pub absences: Vec<peer::Absence>,
    /// The wall clock at this start, since 1970.
    pub started_at: Duration,
    /// How long a majority waits for the other voters to verify this disk. None, or with `catch_up`: for ever.
    pub wait_max: Option<Duration>,
    /// A disk that is found to be old is not refused: it takes what it lacks from the others.
    pub catch_up: bool,
    /// The node waits for no voter that is away, unless its disk is known to be old.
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
