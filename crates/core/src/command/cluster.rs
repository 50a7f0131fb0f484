//! Commands about the cluster itself: its start, its version, its nodes and its TLS policy.

use crate::data::id::{BootId, DiskId, NodeId};
use crate::data::tls::TlsPolicy;

/// Sets a cluster's permanent values, once. Repeating it with the same values returns [`crate::Outcome::Done`];
/// different values are rejected with `AlreadyBootstrapped`. Before this command, every other
/// command is rejected with `NotBootstrapped`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bootstrap {
    /// Identity of the cluster.
    pub cluster_id: u128,
    /// Seed of every hash in the state (retry jitter, digests).
    pub hash_seed: u64,
}

/// Sets the state machine's version. A lower version is rejected with `VersionTooLow`, and the current one returns `Done`.
/// A version that this program does not support stops the node before the command is applied (see `State::apply`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetVersion {
    /// The new version, from 1.
    pub version: u32,
}

/// Reports that a node's process has started. Sessions from that node's other runs are disconnected, and their grace period
/// starts, as in [`super::DetachConsumer`]. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeBooted {
    /// The node.
    pub node: NodeId,
    /// The id of this new run of the node's process.
    pub boot: BootId,
}

/// Reports that the leader has lost contact with a node's process. That process's sessions are disconnected, and their grace period
/// starts. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionsLost {
    /// The node.
    pub node: NodeId,
    /// The id of the lost run of the node's process.
    pub boot: BootId,
}

/// Binds a node id to a disk before the node takes part in the cluster. A node's Raft votes and acknowledged entries are on its disk,
/// so the same id on another disk would forget both. Returns `Done` if the id is already bound to this disk. Fails with `NodeIdUsed` if the
/// id is bound to another disk or is retired, with `InvalidField` for id 0, and with `TooMany` at the maximum number of ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdmitNode {
    /// The node id to admit.
    pub node: NodeId,
    /// The disk that the node id is bound to.
    pub disk: DiskId,
}

/// Permanently retires a node id, whether or not it was ever admitted. The node's sessions are disconnected, and their grace period
/// starts. Answer: `Done`. Id 0 is rejected with `InvalidField`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetireNode {
    /// The node id to retire.
    pub node: NodeId,
}

/// Sets a cluster's TLS policy. Nothing changes if the state's [`crate::TlsRule`] already has this cluster id and policy. Otherwise the
/// rule is replaced and its revision is incremented. The first rule has revision 1, even if it allows plain connections.
/// Answer: `TlsPolicySet`. The command is never rejected, not even if `cluster_id` differs from the state's own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetTlsPolicy {
    /// The cluster that the policy applies to.
    pub cluster_id: u128,
    /// The policy.
    pub policy: TlsPolicy,
}
