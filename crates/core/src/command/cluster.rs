//! Commands about the cluster itself: its start, its version, its nodes and its TLS policy.

use crate::data::id::{BootId, DiskId, NodeId};
use crate::data::tls::TlsPolicy;

/// Sets the values that a cluster can never change. It is done once: a repeat with the same values is
/// [`crate::Outcome::Done`], with others `AlreadyBootstrapped`. Until it is done, every other
/// command is rejected with `NotBootstrapped`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bootstrap {
    /// Identity of the cluster.
    pub cluster_id: u128,
    /// Seed of every hash in the state (retry jitter, digests).
    pub hash_seed: u64,
}

/// Sets the state machine's version. A lower one is `VersionTooLow`, the current one is `Done`; a version that
/// this program does not know stops the node before it is applied (see `State::apply`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetVersion {
    /// The new version, from 1.
    pub version: u32,
}

/// A node's process started: sessions of that node's other boots lose their connection (grace
/// starts, as in [`super::DetachConsumer`]). Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeBooted {
    /// The node.
    pub node: NodeId,
    /// Its new boot.
    pub boot: BootId,
}

/// The leader lost sight of a node's process: its sessions lose their connection (grace starts).
/// Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionsLost {
    /// The node.
    pub node: NodeId,
    /// The boot that is gone.
    pub boot: BootId,
}

/// Binds a node id to a disk, before the node has any part in the cluster: a node's votes and acknowledgements are on its disk,
/// so the same id on another disk would break both promises. Id known with this disk: `Done`. Known with another disk, or
/// retired: `NodeIdUsed`. Id 0: `InvalidField`. At the maximum number of ids: `TooMany`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdmitNode {
    /// The id.
    pub node: NodeId,
    /// The disk.
    pub disk: DiskId,
}

/// Ends the use of a node id, known before or not: all its sessions lose their connection (grace
/// starts), and it is never admitted again. Answer: `Done`. Id 0: `InvalidField`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetireNode {
    /// The id.
    pub node: NodeId,
}

/// Gives a cluster its TLS policy. If the state's [`crate::TlsRule`] has this cluster id and this policy, nothing changes. Otherwise they
/// become the rule, with a revision that is one higher than before. The first rule has revision 1, also if it allows plain connections.
/// Answer: `TlsPolicySet`. It is never rejected: the id need not be that of the state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetTlsPolicy {
    /// The cluster that the policy binds.
    pub cluster_id: u128,
    /// The policy.
    pub policy: TlsPolicy,
}
