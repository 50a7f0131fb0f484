//! What is known of a node.

use ticketrail_api::v1::{
    ArchiveStatus, DiskUse, GetClusterResponse, Node, NodeRole, NodeTls, SnapshotProgress,
};

use crate::error::Error;

/// A node, as of one poll. While it is down, the values that only the node itself reports are missing.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct NodeRow {
    /// Its id, which is unique within its shard.
    pub node_id: u64,
    /// Its shard; empty if the cluster has only one.
    pub shard: String,
    /// Its Raft role; none while it is down, because its last role is out of date.
    pub role: Option<NodeRole>,
    /// Where it serves clients, `host:port`.
    pub client_address: String,
    /// The version of its binary.
    pub server_version: String,
    /// The last log index that it has applied.
    pub applied_index: Option<u64>,
    /// How many entries of the leader's log the node is not known to have; `None` if no leader answered.
    pub lag_entries: Option<u64>,
    /// The disk space that it uses, in bytes.
    pub disk_taken_bytes: Option<u64>,
    /// The free space on its disk, in bytes.
    pub disk_free_bytes: Option<u64>,
    /// Whether the node answered the poll, and if not, why.
    pub state: NodeState,
    /// See [`KnownNode::why_not_well`].
    pub why_not_well: Option<String>,
    /// See [`KnownNode::tls`].
    pub tls: Option<NodeTls>,
    /// The archive as it sees it; `None` if there is none, or it did not answer.
    pub archive: Option<ArchiveStatus>,
}

impl NodeRow {
    pub(super) fn new(node: &KnownNode<'_>, lag_entries: Option<u64>) -> Self {
        let disk = node.own.and_then(|own| own.disk.as_ref());
        Self {
            node_id: node.node_id,
            shard: String::new(),
            role: node.error.is_none().then(|| node.role()),
            client_address: node
                .node
                .map(|node| node.client_address.clone())
                .unwrap_or_default(),
            server_version: node
                .own
                .map(|own| own.server_version.clone())
                .unwrap_or_default(),
            applied_index: node.own.map(|own| own.applied_index),
            lag_entries,
            disk_taken_bytes: disk.map(taken),
            disk_free_bytes: disk.map(|disk| disk.free_bytes),
            state: node.state(),
            why_not_well: node.why_not_well.map(str::to_owned),
            tls: node.tls().cloned(),
            archive: node.own.and_then(|own| own.archive.clone()),
        }
    }
}

/// The state of a node, as far as a poll could determine it.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub enum NodeState {
    /// The node answered the poll.
    Up,
    /// The node answered, and is fetching a snapshot from another node.
    Fetching(SnapshotProgress),
    /// The node was queried and did not answer; the error says why.
    Down(Error),
    /// No node at all answered the poll. The rest of this node's row holds its last known values.
    Silent,
    /// It is a member, but was not among the endpoints that were asked.
    #[default]
    NotAsked,
}

impl NodeState {
    /// Whether the node answers.
    pub fn is_up(&self) -> bool {
        matches!(self, Self::Up | Self::Fetching(_))
    }
}

/// What is known of a node.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct KnownNode<'a> {
    /// Its id.
    pub node_id: u64,
    /// This node's entry in the member list of the most up-to-date node; `None` if it is not listed there.
    pub node: Option<&'a Node>,
    /// The node's own response, if it answered.
    pub own: Option<&'a GetClusterResponse>,
    /// The error, if the node was queried and did not answer.
    pub error: Option<&'a Error>,
    /// The endpoint at which it was asked; none if it was not asked.
    pub endpoint: Option<&'a str>,
    /// Why the node is unhealthy, by its own report or else its leader's; `None` if it is healthy or down.
    /// While this is set, no other node should be stopped.
    pub why_not_well: Option<&'a str>,
}

impl<'a> KnownNode<'a> {
    /// The node's Raft role, as reported by the node itself, or else by the most up-to-date node.
    pub fn role(&self) -> NodeRole {
        self.itself()
            .or(self.node)
            .map_or(NodeRole::Unspecified, Node::role)
    }

    /// The progress that it reports for a snapshot that it is fetching.
    pub fn fetching(&self) -> Option<SnapshotProgress> {
        self.itself()?.fetching
    }

    /// The TLS status that it reports. None if it has no certificate, or did not answer.
    pub fn tls(&self) -> Option<&'a NodeTls> {
        self.own?.tls.as_ref()
    }

    /// Whether the node answered the poll, and if not, why.
    pub fn state(&self) -> NodeState {
        match (self.own, self.error) {
            (Some(_), _) => self.fetching().map_or(NodeState::Up, NodeState::Fetching),
            (None, Some(error)) => NodeState::Down(error.clone()),
            (None, None) => NodeState::NotAsked,
        }
    }

    /// The node's entry in the member list of its own response.
    fn itself(&self) -> Option<&'a Node> {
        let mut nodes = self.own?.nodes.iter();
        nodes.find(|node| node.node_id == self.node_id)
    }
}

fn taken(disk: &DiskUse) -> u64 {
    disk.log_bytes
        + disk.live_body_bytes
        + disk.dead_body_bytes
        + disk.spare_bytes
        + disk.checkpoint_bytes
        + disk.snapshot_bytes
}
