//! What is known of a node.

use ticketrail_api::v1::{DiskUse, GetClusterResponse, Node, NodeRole, NodeTls, SnapshotProgress};

use crate::error::Error;

/// A node, as a look saw it. While it is down, what only it can say is missing.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct NodeRow {
    /// Its id.
    pub node_id: u64,
    /// What it is in Raft; none while it is down, for what it was is past.
    pub role: Option<NodeRole>,
    /// Where it serves clients, `host:port`.
    pub client_address: String,
    /// The version of its program.
    pub server_version: String,
    /// The last log index that it has applied.
    pub applied_index: Option<u64>,
    /// Entries of the leader's log that it is not known to hold; none where no leader answers.
    pub lag_entries: Option<u64>,
    /// Bytes that it takes of its disk.
    pub disk_taken_bytes: Option<u64>,
    /// Bytes that are free there.
    pub disk_free_bytes: Option<u64>,
    /// Whether it answers, and why not.
    pub state: NodeState,
    /// See [`KnownNode::why_not_well`].
    pub why_not_well: Option<String>,
    /// See [`KnownNode::tls`].
    pub tls: Option<NodeTls>,
}

impl NodeRow {
    pub(super) fn new(node: &KnownNode<'_>, lag_entries: Option<u64>) -> Self {
        let disk = node.own.and_then(|own| own.disk.as_ref());
        Self {
            node_id: node.node_id,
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
        }
    }
}

/// How a node is, as far as a look could tell.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub enum NodeState {
    /// It answers.
    Up,
    /// It answers, and fetches a snapshot from another node.
    Fetching(SnapshotProgress),
    /// It was asked and did not answer, and this is why.
    Down(Error),
    /// No node answers any more, this one neither. What else is told of it is as it was.
    Silent,
    /// It is a member, but none of the endpoints that were asked.
    #[default]
    NotAsked,
}

impl NodeState {
    /// It answers.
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
    /// As the best informed node sees it; none where it is no member there.
    pub node: Option<&'a Node>,
    /// What it answered itself.
    pub own: Option<&'a GetClusterResponse>,
    /// Why it did not answer.
    pub error: Option<&'a Error>,
    /// Where it was asked; none where it was not.
    pub endpoint: Option<&'a str>,
    /// Why no other node should stop now, as it says itself, else as its leader finds. None where it is well, or down.
    pub why_not_well: Option<&'a str>,
}

impl<'a> KnownNode<'a> {
    /// What it is in Raft, as it says itself, else as the best informed node last knew.
    pub fn role(&self) -> NodeRole {
        self.itself()
            .or(self.node)
            .map_or(NodeRole::Unspecified, Node::role)
    }

    /// How far it is with a snapshot that it fetches, as it says itself.
    pub fn fetching(&self) -> Option<SnapshotProgress> {
        self.itself()?.fetching
    }

    /// Its TLS, as it says itself. None if it has no certificate, or did not answer.
    pub fn tls(&self) -> Option<&'a NodeTls> {
        self.own?.tls.as_ref()
    }

    /// Whether it answers, and why not.
    pub fn state(&self) -> NodeState {
        match (self.own, self.error) {
            (Some(_), _) => self.fetching().map_or(NodeState::Up, NodeState::Fetching),
            (None, Some(error)) => NodeState::Down(error.clone()),
            (None, None) => NodeState::NotAsked,
        }
    }

    /// The member, as it sees itself.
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
