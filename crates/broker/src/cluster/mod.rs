//! The upkeep of the cluster: its members, their health, the version of their programs, and their TLS policy.
//!
//! `members` changes the membership, and `health` says whether a node is healthy. Three tasks work without a client: `announce` founds
//! the cluster and says that this process is here, `lost_nodes` notices processes that are gone, and `upgrade` raises the version of the state machine.
//!
//! Start at `announce`, or at the subject that you look for.

pub(crate) mod announce;
pub(crate) mod health;
pub(crate) mod lost_nodes;
pub(crate) mod members;
mod tls_policy;
pub(crate) mod upgrade;
pub(crate) mod view;

use std::sync::Arc;

use ticketrail_core::DiskId;

use self::health::Observed;
use crate::log::Log;

/// This node as a member of its cluster.
pub(crate) struct Cluster {
    log: Arc<Log>,
    pub(crate) cluster_id: u128,
    /// The disk that this node's id is bound to.
    disk: DiskId,
    /// The newest state machine version that this binary advertises.
    state_version: u32,
    /// Recent measurements of this node's health; see [`health`].
    observed: std::sync::Mutex<Observed>,
    /// Held while the members are changed.
    changing_members: tokio::sync::Mutex<()>,
}

impl Cluster {
    pub(crate) fn new(log: Arc<Log>, cluster_id: u128, disk: DiskId, state_version: u32) -> Self {
        Self {
            log,
            cluster_id,
            disk,
            state_version,
            observed: std::sync::Mutex::default(),
            changing_members: tokio::sync::Mutex::default(),
        }
    }
}
