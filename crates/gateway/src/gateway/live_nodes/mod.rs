//! Which nodes serve a protocol, for protocols whose clients must be told every node's address.
//!
//! Nothing of this is replicated. A node asks the others when a client asks it, so an unused port causes no traffic.

mod arrivals;
mod probe;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures::future::join_all;
use ticketrail_core::NodeId;
use ticketrail_proto::error::Problem;
use ticketrail_raft::{Member, PeerAddress};
use tokio::time::timeout;

use self::arrivals::Arrivals;
use self::probe::{Finding, Probe};
use super::Gateway;
use crate::cluster::{ClientKey, PortAddress, PortReport};
use crate::limits;

/// The nodes to which the clients of a protocol may be sent.
#[derive(Clone, Debug)]
pub struct LiveNodes {
    /// The nodes, by ascending id; never empty.
    pub nodes: Vec<LiveNode>,
    /// The cluster has only one member.
    pub is_alone: bool,
    /// Where the others reach this node.
    pub own_peer_address: String,
}

/// A node that serves a protocol.
#[derive(Clone, Debug)]
pub struct LiveNode {
    /// The node.
    pub id: NodeId,
    /// Its port for the protocol.
    pub port: PortAddress,
    /// Its addresses as a member of the cluster.
    pub member: PeerAddress,
}

/// A member of the cluster, whatever it serves.
#[derive(Clone, Copy, Debug)]
pub struct MemberHealth {
    /// The node.
    pub id: NodeId,
    /// It counts towards the majority.
    pub is_voter: bool,
    /// It answers, has all confirmed entries, and keeps receiving new ones.
    pub is_healthy: bool,
}

/// What this node knows of its own advertised ports and of those of the others.
#[derive(Default)]
pub(super) struct Directory {
    own: BTreeMap<&'static str, PortAddress>,
    probes: Mutex<BTreeMap<(&'static str, NodeId), Probe>>,
    arrivals: Arrivals,
}

impl Directory {
    pub(super) fn new(own: BTreeMap<&'static str, PortAddress>) -> Self {
        Self {
            own,
            ..Self::default()
        }
    }

    /// The probe of each member, in their order.
    fn probes(&self, protocol: &'static str, members: &BTreeMap<NodeId, Member>) -> Vec<Probe> {
        let mut probes = self.probes.lock().unwrap_or_else(PoisonError::into_inner);
        probes.retain(|(_, node), _| members.contains_key(node));
        let probe = |node: &NodeId| probes.entry((protocol, *node)).or_default().clone();
        members.keys().map(probe).collect()
    }
}

impl Gateway {
    /// The nodes that serve `protocol`, as of about a second ago.
    ///
    /// # Errors
    /// `NO_LEADER` if none does, or if no majority answers. A node that is cut off must not tell clients that the others are gone.
    pub async fn live_nodes(
        self: &Arc<Self>,
        protocol: &'static str,
    ) -> Result<LiveNodes, Problem> {
        let members = self.broker.replica().status().members;
        let findings = self.findings(protocol, &members).await;
        let (mut nodes, mut voters, mut answers) = (Vec::new(), 0, 0);
        for ((&id, member), finding) in members.iter().zip(findings) {
            voters += usize::from(member.voter);
            answers += usize::from(member.voter && finding != Finding::Silent);
            if let Finding::Serves { port, .. } = finding {
                let member = member.address.clone();
                nodes.push(LiveNode { id, port, member });
            }
        }
        match members.get(&self.node_id) {
            Some(own) if answers > voters / 2 && !nodes.is_empty() => Ok(LiveNodes {
                nodes,
                is_alone: members.len() == 1,
                own_peer_address: own.address.peer.clone(),
            }),
            _ => Err(Problem::no_leader(limits::RETRY_AFTER)),
        }
    }

    /// All members by ascending id, from the same answers as [`Self::live_nodes`].
    pub async fn member_health(self: &Arc<Self>, protocol: &'static str) -> Vec<MemberHealth> {
        let members = self.broker.replica().status().members;
        let findings = self.findings(protocol, &members).await;
        let all = members.iter().zip(findings);
        all.map(|((&id, member), finding)| MemberHealth {
            id,
            is_voter: member.voter,
            is_healthy: finding.is_healthy(),
        })
        .collect()
    }

    /// Notes that a client has reached this node at the address that it was told.
    pub fn note_arrival(&self, client: ClientKey) {
        self.directory.arrivals.note(client);
    }

    /// Whether every member answers, and the client has lately arrived at none.
    pub async fn arrived_nowhere(
        self: Arc<Self>,
        protocol: &'static str,
        client: ClientKey,
    ) -> bool {
        let members = self.broker.replica().status().members;
        let ask = |node| Arc::clone(&self).ask_port(node, protocol, Some(client));
        let reports = join_all(Vec::from_iter(members.into_keys().map(ask)));
        let reports = timeout(limits::PORT_SILENCE_MAX, reports).await;
        let denies =
            |report: Option<PortReport>| report.is_some_and(|report| !report.client_arrived);
        reports.is_ok_and(|reports| reports.into_iter().all(denies))
    }

    /// What this node tells the others of its port for `protocol`.
    pub fn port_report(&self, protocol: &str, client: Option<ClientKey>) -> PortReport {
        let is_open = !self.stopping.is_refusing() && !self.quorum_loss.is();
        let health = self.health();
        PortReport {
            port: self
                .directory
                .own
                .get(protocol)
                .filter(|_| is_open)
                .cloned(),
            serving: health.serving,
            healthy: health.unhealthy.is_none(),
            client_arrived: client.is_some_and(|client| self.directory.arrivals.may_have(client)),
        }
    }

    /// The finding about each member, in their order.
    async fn findings(
        self: &Arc<Self>,
        protocol: &'static str,
        members: &BTreeMap<NodeId, Member>,
    ) -> Vec<Finding> {
        let probes = self.directory.probes(protocol, members);
        let findings = members.keys().zip(probes).map(|(&node, probe)| {
            let gateway = Arc::clone(self);
            probe.finding(move || Arc::clone(&gateway).ask_port(node, protocol, None))
        });
        join_all(Vec::from_iter(findings)).await
    }

    async fn ask_port(
        self: Arc<Self>,
        node: NodeId,
        protocol: &'static str,
        client: Option<ClientKey>,
    ) -> Option<PortReport> {
        match node == self.node_id {
            true => Some(self.port_report(protocol, client)),
            false => self.control.port_report(node, protocol, client).await,
        }
    }
}
