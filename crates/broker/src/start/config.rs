//! The configuration of a broker.

use std::sync::Arc;

use ticketrail_core::{BootId, DiskId, NodeId};
use ticketrail_raft::OpenBucket;

use crate::access::signing_key::SigningKey;
use crate::access::token::TokenHash;
use crate::overload::AdmissionConfig;
use crate::runtime::{Enclose, Entropy, WallClockSource};

/// What a broker needs to know.
#[derive(Clone)]
pub struct BrokerConfig {
    /// This node.
    pub node: NodeId,
    /// Identifies this run of the node's process. Chosen at random at each start.
    pub boot: BootId,
    /// The disk that this node's id is bound to.
    pub disk: DiskId,
    /// The cluster id, which is written into the first log entry of a new cluster.
    pub cluster_id: u128,
    /// The name of this node's shard, unless that is `main`. Such a node serves no client until a cluster has taken the shard.
    pub shard: Option<String>,
    /// The newest state machine version that this node advertises. Normally [`ticketrail_core::STATE_VERSION`];
    /// the simulator may set an older one.
    pub state_version: u32,
    /// The number of voters known at the start; 0 if unknown.
    pub voters: usize,
    /// The token hash of the user `admin`, if a new cluster is to require logins from the start.
    pub first_admin: Option<TokenHash>,
    /// The key from which the secrets of access keys are derived. Without it, this node neither creates nor accepts access keys.
    pub signing_key: Option<SigningKey>,
    /// The providers whose JWTs log in.
    pub oidc: Option<ticketrail_oidc::Settings>,
    /// Opens the bucket of an archive.
    pub open_bucket: OpenBucket,
    /// The size of the pages of streams' indexes. Normally [`ticketrail_core::limits::PAGE_ITEMS`]; the simulator makes smaller ones.
    pub page_items: usize,
    /// The limits of admission control.
    pub admission: AdmissionConfig,
    /// This node's wall clock.
    pub wall_clock: WallClockSource,
    /// Randomness: session, producer and attempt ids.
    pub entropy: Entropy,
    /// The wrapper around every task.
    pub enclose: Enclose,
}

impl BrokerConfig {
    /// A wrapper that leaves tasks unchanged.
    #[must_use]
    pub fn plain() -> Enclose {
        Arc::new(|task| task)
    }
}
