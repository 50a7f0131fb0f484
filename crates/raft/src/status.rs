//! The status that a replica reports.

use std::collections::BTreeMap;
use std::time::Duration;

use ticketrail_core::NodeId;

use crate::types::PeerAddress;

/// Who leads, as this node knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The term.
    pub term: u64,
    /// The leader of the term, once one is known.
    pub leader: Option<NodeId>,
    /// This node is the leader. Its state may lag until the first entry of the term is applied.
    pub is_leader: bool,
    /// When this last changed, on the clock of [`crate::Replica::now`].
    pub since: Duration,
}

/// A replica at one moment.
#[derive(Clone, Debug, Default)]
pub struct Status {
    /// The node.
    pub node_id: NodeId,
    /// The node's current term.
    pub term: u64,
    /// The candidate that the node voted for in its current term.
    pub voted_for: Option<NodeId>,
    /// The current leader, if the node knows one.
    pub leader: Option<NodeId>,
    /// The index of the last entry in the node's log.
    pub last_log_index: Option<u64>,
    /// The index of the last entry that is synced to the node's disk.
    pub durable_index: Option<u64>,
    /// The index of the last entry that the node knows to be committed.
    pub committed_index: Option<u64>,
    /// The index of the last entry that the node has applied.
    pub applied_index: Option<u64>,
    /// The last entry that the newest snapshot file covers.
    pub snapshot_index: Option<u64>,
    /// The last entry that Raft needs no more.
    pub purged_index: Option<u64>,
    /// The members.
    pub members: BTreeMap<NodeId, Member>,
    /// Term and index of the entry that set `members`, committed or not; `None` while there are no members.
    pub members_entry: Option<(u64, u64)>,
    /// A change of the voters is not yet committed, or is between its two entries.
    pub changing_voters: bool,
    /// On the leader: when a majority last answered, in milliseconds before now.
    pub quorum_ack_ms_ago: Option<u64>,
    /// On a follower: when the leader was last heard, in milliseconds before now.
    pub leader_contact_ms_ago: Option<u64>,
    /// Digest of the state after the last applied entry.
    pub digest: u64,
    /// Earlier state digests as (log index, digest), oldest first, at multiples of [`crate::DIGEST_EVERY`].
    /// All nodes must have the same digest at the same index.
    pub digests: Vec<(u64, u64)>,
    /// Why this node's disk is not yet verified as up to date, and what the node waits for. Other nodes cannot rely on it until then.
    pub disk_doubt: Option<String>,
    /// Another running node whose disk is not verified, and what it waits for.
    pub peer_disk_doubt: Option<(NodeId, String)>,
    /// Voters that are still absent after a majority of nodes stopped waiting for them and continued with unverified disks.
    pub went_on_without: Vec<NodeId>,
    /// The progress of this node's snapshot fetch, if one is running.
    pub fetching: Option<TransferProgress>,
    /// If this node needs a snapshot that does not fit its disk: how many more bytes must be free.
    pub missing_space_bytes: Option<u64>,
}

/// A member of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The addresses that the member listens on.
    pub address: PeerAddress,
    /// Whether the member is a voter.
    pub voter: bool,
    /// On the leader: the last entry known to be on the member's disk.
    pub matched_index: Option<u64>,
    /// On the leader: milliseconds since the member last answered.
    pub answered_ms_ago: Option<u64>,
    /// On the leader: the progress of the member's snapshot fetch, if one is running.
    pub fetching: Option<TransferProgress>,
}

/// How far a transfer is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransferProgress {
    /// Bytes transferred so far.
    pub bytes_done: u64,
    /// The estimated total bytes; 0 while that is not known.
    pub bytes_total: u64,
}
