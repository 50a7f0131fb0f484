//! [`Gateway`]: what the protocols of a node share. Start at `gate`.

mod backup;
mod client_list;
mod cluster;
mod gate;
mod health;
mod host;
mod live_nodes;
mod quorum_loss;
pub(crate) mod relay;
mod stopping;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, OnceLock};

use ticketrail_broker::{Admission, Broker, MessageCounts, MessageLimits};
use ticketrail_core::NodeId;
use tokio::sync::{Semaphore, watch};

use crate::clients::Clients;
use crate::cluster::{ClusterControl, PortAddress};
use crate::limits;
use crate::metrics::Calls;
use crate::tls::Encryption;
pub use cluster::WorkerReports;
pub use gate::{Admitted, Call, Route};
pub use health::Readiness;
pub(crate) use health::quorum_lost_for;
use live_nodes::Directory;
pub use live_nodes::{LiveNode, LiveNodes, MemberHealth};
pub use quorum_loss::QuorumLoss;
pub use relay::Served;
pub use stopping::{Stopping, Streams};

/// The parts of a node from which the server builds its [`Gateway`].
pub struct GatewayParts {
    /// The broker that executes the calls.
    pub broker: Broker,
    /// The id of the cluster.
    pub cluster_id: u128,
    /// The id of this node.
    pub node_id: NodeId,
    /// Bounds of what clients may send.
    pub limits: MessageLimits,
    /// The methods of all protocols, for the metrics.
    pub methods: Vec<String>,
    /// The protocol and the address of each port for clients.
    pub listeners: Vec<(&'static str, SocketAddr)>,
    /// The ports that [`Gateway::live_nodes`] lists, by their protocol.
    pub advertised: BTreeMap<&'static str, PortAddress>,
    /// The list of connected clients.
    pub clients: Arc<Clients>,
    /// The node's TLS certificates and policy.
    pub encryption: Encryption,
    /// Performs the operations that need connections to the other nodes.
    pub control: Arc<dyn ClusterControl>,
}

/// A node, as its protocols see it.
pub struct Gateway {
    /// The broker without permission checks. Protocols get only the authorized one that [`Self::admit`] returns.
    pub(crate) broker: Broker,
    /// The id of the cluster.
    pub cluster_id: u128,
    /// The id of this node.
    pub node_id: NodeId,
    /// Bounds of what clients may send.
    pub limits: MessageLimits,
    /// The counters of client calls.
    pub calls: Arc<Calls>,
    /// Whether this node has lost its quorum.
    pub quorum_loss: QuorumLoss,
    /// The shutdown phase that this node is in.
    pub stopping: Stopping,
    /// The tasks that serve client streams. Shutdown waits for them.
    pub streams: Streams,
    listeners: Vec<(&'static str, SocketAddr)>,
    directory: Directory,
    clients: Arc<Clients>,
    encryption: Encryption,
    control: Arc<dyn ClusterControl>,
    readiness: watch::Sender<Readiness>,
    /// Limits the number of concurrent backups.
    backups: Arc<Semaphore>,
    /// Set once the ports are served.
    pub(crate) tunnel_ports: OnceLock<relay::TunnelPorts>,
    tunnels_opened: AtomicUsize,
    tunnel_turns: relay::TunnelTurns,
}

impl Gateway {
    /// A gateway that serves no port yet.
    pub fn new(parts: GatewayParts) -> Arc<Self> {
        Arc::new(Self {
            broker: parts.broker,
            cluster_id: parts.cluster_id,
            node_id: parts.node_id,
            limits: parts.limits,
            calls: Arc::new(Calls::new(parts.methods)),
            quorum_loss: QuorumLoss::default(),
            stopping: Stopping::default(),
            streams: Streams::default(),
            listeners: parts.listeners,
            directory: Directory::new(parts.advertised),
            clients: parts.clients,
            encryption: parts.encryption,
            control: parts.control,
            readiness: watch::Sender::default(),
            backups: Arc::new(Semaphore::new(limits::BACKUPS_MAX)),
            tunnel_ports: OnceLock::new(),
            tunnels_opened: AtomicUsize::new(parts.node_id.0 as usize),
            tunnel_turns: relay::TunnelTurns::default(),
        })
    }

    /// The broker without permission checks, for work that outlives the client whose permission was checked. Never serve a call with it.
    pub fn broker_for_own_work(&self) -> &Broker {
        &self.broker
    }

    /// The protocol and the address of each port for clients.
    pub fn listeners(&self) -> &[(&'static str, SocketAddr)] {
        &self.listeners
    }

    /// The number of open connections of each protocol that has a port.
    pub fn connection_counts(&self) -> BTreeMap<&'static str, usize> {
        let protocols = self.listeners.iter().map(|(protocol, _)| *protocol);
        protocols
            .map(|name| (name, self.clients.count_of(name)))
            .collect()
    }

    /// The counts of the messages of each protocol that has a port.
    pub fn message_counts(&self) -> BTreeMap<&'static str, Arc<MessageCounts>> {
        let protocols = self.listeners.iter().map(|(protocol, _)| *protocol);
        protocols
            .map(|name| (name, self.clients.messages_of(name)))
            .collect()
    }

    /// How far this node has applied the log.
    pub fn applied_index(&self) -> u64 {
        self.broker
            .replica()
            .with_state(|state| state.applied_index())
    }

    /// Whether the cluster has an archive.
    pub fn has_archive(&self) -> bool {
        self.broker.has_archive()
    }

    /// This node's admission control, which has the budgets of calls.
    pub fn admission(&self) -> &Arc<Admission> {
        self.broker.admission()
    }

    /// Whether the cluster delivers so little that its leader can serve all consumers; `None` if this node does not lead.
    pub fn leads_quiet_cluster(&self) -> Option<bool> {
        self.broker.leads_quiet_cluster()
    }

    /// The leader's client address, or `None` if the leader is unknown or is this node.
    pub fn leader_elsewhere(&self) -> Option<String> {
        let leader = self.broker.leadership().borrow().leader?;
        if leader == self.node_id {
            return None;
        }
        let mut members = self.broker.replica().status().members;
        Some(members.remove(&leader)?.address.client)
    }
}
