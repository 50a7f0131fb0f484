//! Cluster-level calls from operators and from other nodes. They delegate to the modules `cluster` and `log`.

use std::collections::BTreeMap;
use std::time::Duration;

use ticketrail_core::{DiskId, NodeId, TlsPolicy, TlsRule};
use ticketrail_proto::error::Problem;
use ticketrail_raft::Status;
use tokio::time::Instant;

use super::Broker;
use crate::access::caller::Caller;
use crate::cluster::health::{Health, Unhealthy};
use crate::cluster::members::{MembersAnswer, MembersRequest, NodeIdStatus};
use crate::cluster::view::ClusterView;
use crate::log::peers::PeerProcess;
use crate::log::route::{Forward, LinkError};

impl Broker {
    /// The cluster as this node sees it; never waits.
    #[must_use]
    pub fn cluster(&self) -> ClusterView {
        self.parts.cluster.view()
    }

    /// The health of this node. Contacts no other node.
    #[must_use]
    pub fn health(&self) -> Health {
        let mut health = self.parts.cluster.health();
        if health.unhealthy.is_none() && !self.has_fresh_users() {
            let why = self.access().main_away();
            health.unhealthy = why.map(|it| Unhealthy::WithoutMain(it.message().to_owned()));
        }
        health
    }

    /// The number of entries that a member should have acknowledged by now but has not. Always 0 unless this node leads.
    #[must_use]
    pub fn overdue_entries(&self, status: &Status, member: NodeId) -> u64 {
        self.parts.cluster.overdue_entries(status, member)
    }

    /// Why another member is unhealthy, as the leader sees it. Always `None` unless this node leads.
    #[must_use]
    pub fn finding(&self, status: &Status, member: NodeId) -> Option<Unhealthy> {
        self.parts.cluster.finding(status, member)
    }

    /// On the leader: how long each other member has been silent, counted from the election if it never answered. Other nodes do not
    /// hear from all members, and return an empty map.
    #[must_use]
    pub fn silences(&self) -> BTreeMap<NodeId, Duration> {
        self.parts.cluster.silences()
    }

    /// Changes the cluster's membership. Must be called on the leader.
    ///
    /// # Errors
    /// `NOT_LEADER` if this node does not lead, or has just handed over leadership because it is the node that leaves: retry on the
    /// leader. Any other error says why the change was refused.
    pub async fn change_members(
        &self,
        request: MembersRequest,
        deadline: Instant,
    ) -> Result<MembersAnswer, Problem> {
        self.parts.cluster.change_members(request, deadline).await
    }

    /// If this node leads and another voter answers, asks the most up-to-date voter to lead, waits until another node does, and
    /// returns the new leader. A stopping node calls this to spare the others an election timeout.
    ///
    /// # Errors
    /// None has taken over in time.
    pub async fn hand_over(&self, deadline: Instant) -> Result<Option<NodeId>, Problem> {
        self.parts.cluster.resign(deadline).await
    }

    /// Whether a node id is unknown, bound to this disk, bound to another disk, or retired, according to this node's state.
    #[must_use]
    pub fn node_id_status(&self, node: NodeId, disk: DiskId) -> NodeIdStatus {
        self.parts.cluster.node_id_status(node, disk)
    }

    /// Binds a node id to a disk in the log, for a node that is not part of the cluster yet.
    ///
    /// # Errors
    /// `NODE_ID_USED`; no leader in time.
    pub async fn admit(
        &self,
        node: NodeId,
        disk: DiskId,
        deadline: Instant,
    ) -> Result<(), Problem> {
        self.parts.cluster.admit(node, disk, deadline).await
    }

    /// The cluster's latest TLS policy, read from this node's applied state without contacting other nodes. `None` if no policy was set;
    /// a restored cluster does not inherit the policy in its backup.
    #[must_use]
    pub fn tls_rule(&self) -> Option<TlsRule> {
        self.parts.cluster.tls_rule()
    }

    /// Reads the TLS policy linearizably: it sees every policy that was confirmed before this call.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn read_tls_rule(&self, deadline: Instant) -> Result<Option<TlsRule>, Problem> {
        self.log().read_barrier(deadline).await?;
        Ok(self.tls_rule())
    }

    /// Records a sign of life from a peer's process, and its wall clock (0: not reported).
    pub fn observe_peer(&self, peer: PeerProcess, wall_ms: u64) {
        self.log().peers.heard(peer, wall_ms);
    }

    /// Takes commands that another node forwarded, to be proposed in `term` or never.
    ///
    /// # Errors
    /// [`LinkError::NotTaken`] when this node does not lead in that term or its queue is full.
    pub fn accept_forward(&self, forward: Forward) -> Result<(), LinkError> {
        self.log().accept_forward(forward)
    }

    /// Sets the cluster's TLS policy, and returns whether that changed it. The gateway has checked that all nodes can enforce it.
    ///
    /// # Errors
    /// The caller is no administrator; `NOT_YET` while the cluster is being upgraded; no leader in time.
    pub async fn set_tls_policy(
        &self,
        caller: &Caller,
        policy: TlsPolicy,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        caller.require_admin().await?;
        let detail = match policy {
            TlsPolicy::AllowPlain => "allow plain connections",
            TlsPolicy::RequireForClients => "require TLS for clients",
            TlsPolicy::Require => "require TLS for clients and nodes",
        };
        let act = caller.act_in_cluster("SetTlsPolicy", "", detail.to_owned());
        let (cluster, shards) = (&self.parts.cluster, &self.parts.access.shards);
        let others = shards.others();
        shards.check_tls_policy(&others, policy, deadline).await?;
        let has_changed = cluster.set_tls_policy(&act, policy, deadline).await?;
        shards.share_tls_policy(&others, policy, deadline).await?;
        Ok(has_changed)
    }
}
