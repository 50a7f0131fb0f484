//! The cluster as this node sees it.

use std::collections::BTreeMap;
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_raft::Status;

use super::Cluster;
use crate::log::peers::silence;

/// One cluster member, as seen by the reporting node.
#[derive(Clone, Debug)]
pub struct NodeView {
    /// The node.
    pub node: NodeId,
    /// Milliseconds since the last contact with the node; `None` if there was none, or for the reporting node itself.
    pub silent_ms: Option<u64>,
    /// The newest state machine version that the node supports; `None` while there is no contact with it.
    pub state_version_max: Option<u32>,
}

/// The cluster, as seen by the reporting node.
#[derive(Clone, Debug)]
pub struct ClusterView {
    /// The cluster's id.
    pub cluster_id: u128,
    /// The Raft status.
    pub status: Status,
    /// The nodes.
    pub nodes: Vec<NodeView>,
    /// Replicated lease time, ms.
    pub lease_now_ms: u64,
    /// Replicated wall time, ms since 1970.
    pub wall_now_ms: u64,
    /// Digest of all outcomes up to the applied index.
    pub digest: u64,
    /// State machine version.
    pub version: u32,
    /// A node id that is higher than every id used so far.
    pub next_node: NodeId,
}

impl Cluster {
    /// The cluster as this node sees it; never waits.
    pub(crate) fn view(&self) -> ClusterView {
        let status = self.log.replica.status();
        let me = self.log.hub.owner().node;
        let silent = |node: NodeId| {
            let (_, silence) = self.log.peers.silence(node)?;
            (node != me).then_some(u64::try_from(silence.as_millis()).unwrap_or(u64::MAX))
        };
        let node = |&node: &NodeId| NodeView {
            node,
            silent_ms: silent(node),
            state_version_max: match node == me {
                true => Some(self.state_version),
                false => self.log.peers.state_version_of(node),
            },
        };
        let nodes = status.members.keys().map(node).collect();
        // Consider the Raft members too: an initial member that has never started is not in the state yet.
        let last_member = status.members.keys().map(|id| id.0).max().unwrap_or(0);
        self.log.replica.with_state(|state| ClusterView {
            cluster_id: self.cluster_id,
            nodes,
            lease_now_ms: state.lease_now().0,
            wall_now_ms: state.wall_now().0,
            digest: state.digest(),
            version: state.version(),
            next_node: NodeId(
                state
                    .nodes()
                    .map(|(id, _)| id.0)
                    .fold(last_member, u64::max)
                    + 1,
            ),
            status,
        })
    }

    /// On the leader: how long each other member has been silent, counted from the election if it never answered. Other nodes do not
    /// hear from all members, and return an empty map.
    pub(crate) fn silences(&self) -> BTreeMap<NodeId, Duration> {
        let led_for = self.log.led_for();
        // The borrow must end before `status` locks the state: applying an entry takes the two locks in the other order.
        let leads = self.log.leadership.borrow().is_leader;
        let members = match leads {
            true => self.log.replica.status().members,
            false => BTreeMap::new(),
        };
        let others = members.into_iter();
        let others = others.filter(|(node, _)| *node != self.log.node());
        others
            .map(|(node, member)| (node, silence(&member, led_for)))
            .collect()
    }
}
