//! The header of each message between replicas.

use ticketrail_core::{NodeId, STATE_VERSION};
use ticketrail_proto::peer;

use crate::config::{GROUP, ReplicaConfig};

/// What every message of this node starts with.
#[derive(Clone)]
pub(crate) struct PeerHeader {
    cluster_id: u128,
    pub(crate) node_id: NodeId,
    boot_id: u64,
}

impl PeerHeader {
    pub(crate) fn new(config: &ReplicaConfig) -> Self {
        Self {
            cluster_id: config.cluster_id,
            node_id: config.node_id,
            boot_id: config.boot_id.0,
        }
    }

    pub(crate) fn to(&self, target: NodeId) -> Option<peer::Header> {
        Some(peer::Header {
            cluster_id: self.cluster_id.to_be_bytes().to_vec().into(),
            sender_node_id: self.node_id.0,
            target_node_id: target.0,
            group_id: GROUP,
            boot_id: self.boot_id,
            state_version_max: STATE_VERSION,
        })
    }

    /// Whether a message with this header is of this cluster and group, from `sender` to us.
    pub(crate) fn accepts(&self, header: Option<&peer::Header>, sender: NodeId) -> bool {
        header.is_some_and(|header| {
            header.cluster_id.as_ref() == self.cluster_id.to_be_bytes()
                && header.sender_node_id == sender.0
                && header.target_node_id == self.node_id.0
                && header.group_id == GROUP
        })
    }
}
