//! Cluster operations that the gateway delegates to the server crate, which owns the connections to the other nodes.

use std::collections::BTreeMap;
use std::io;

use futures::future::BoxFuture;
use http::Uri;
use ticketrail_broker::{
    AuthorizedBroker, Health, MembersAnswer, MembersRequest, WorkerQuery, WorkerReport,
};
use ticketrail_core::{NodeId, TlsPolicy};
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{ConnectionQuery, ConnectionReport};
use ticketrail_proto::v1;
pub use ticketrail_raft::PeerAddress;
use ticketrail_tls::Stream;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::limits;
use crate::runtime::Cancellable;
use crate::tls::Protection;

/// The server's side of the gateway. Protocols cannot reach it: the gateway calls it after it has checked the caller's rights.
pub trait ClusterControl: Send + Sync {
    /// The cluster as this node sees it. `health` is this node's own.
    fn status(&self, health: Health) -> v1::GetClusterResponse;

    /// Changes the members through the leader, and records that in the audit log.
    fn change_members<'a>(
        &'a self,
        broker: &'a AuthorizedBroker,
        change: &'a MemberChange,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<MembersAnswer, Problem>>;

    /// Refuses a TLS policy that would lock out a member or the caller. `caller` says whether the caller's connection uses TLS.
    fn check_tls_policy(
        &self,
        policy: TlsPolicy,
        caller: Protection,
    ) -> BoxFuture<'_, Result<(), Problem>>;

    /// The workers of all other members; `None` for a member that does not answer by `until`.
    fn worker_reports<'a>(
        &'a self,
        query: &'a WorkerQuery,
        until: Instant,
    ) -> BoxFuture<'a, BTreeMap<NodeId, Option<WorkerReport>>>;

    /// The connections of the other members that answer by `until`.
    fn connection_reports<'a>(
        &'a self,
        query: &'a ConnectionQuery,
        until: Instant,
    ) -> BoxFuture<'a, BTreeMap<NodeId, ConnectionReport>>;

    /// What another member says of its port for `protocol`; `None` if it cannot be reached. The caller limits the wait.
    fn port_report(
        &self,
        node: NodeId,
        protocol: &'static str,
        client: Option<ClientKey>,
    ) -> BoxFuture<'_, Option<PortReport>>;

    /// The other members that cannot read the folder `id` of an archive at `url`, each with the reason. The caller limits the wait.
    fn check_archive(&self, url: String, id: u64) -> BoxFuture<'_, Vec<(NodeId, String)>>;

    /// Records that a backup has been sent completely.
    fn backup_sent(&self);

    /// Connects to the peer address of a node of another shard, which gives the connection to [`crate::Gateway::accept_tunnel`].
    fn dial_tunnel<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Tunnel>>>;
}

/// A connection through which a client is relayed.
pub trait Tunnel: AsyncRead + AsyncWrite + Send + Unpin {
    /// Whether it has TLS, or is on loopback.
    fn is_private(&self) -> bool;
}

impl Tunnel for Cancellable<Stream<TcpStream>> {
    fn is_private(&self) -> bool {
        let (stream, to) = (self.get_ref(), self.get_ref().get_ref().peer_addr());
        stream.is_encrypted() || to.is_ok_and(|it| it.ip().to_canonical().is_loopback())
    }
}

/// What a node says of its port for one protocol.
#[derive(Clone, Debug, Default)]
pub struct PortReport {
    /// `None` if the node lacks the port, stops, or has been without a majority for longer than an election takes.
    pub port: Option<PortAddress>,
    /// The node is in contact with a majority.
    pub serving: bool,
    /// The node has all confirmed entries, and keeps receiving new ones.
    pub healthy: bool,
    /// The client that was asked about has lately arrived there.
    pub client_arrived: bool,
}

/// The addresses of a port, each as `host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortAddress {
    /// Where the node listens. The host may be a wildcard.
    pub listen: String,
    /// The address that its settings give for clients.
    pub advertise: Option<String>,
}

/// A hash by which all nodes recognise a client. Its protocol chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClientKey(pub u64);

/// A membership change. `Add` does not identify the new node's disk: the leader asks that node itself.
#[derive(Clone, Debug)]
pub enum MemberChange {
    /// Adds a node as a learner, or updates the addresses of a member.
    Add {
        /// The node.
        node: NodeId,
        /// The node's peer and client addresses.
        address: PeerAddress,
    },
    /// Any other membership change, such as a promotion or a removal.
    Other(MembersRequest),
}

/// A change that has passed [`MemberChange::checked`].
pub struct ValidMemberChange(pub(crate) MemberChange);

impl MemberChange {
    /// Checks the node's id, and that its addresses are `host:port`.
    pub fn checked(self) -> Result<ValidMemberChange, Problem> {
        use MembersRequest::{Add, Demote, Promote, Remove, Transfer};
        let (node, address) = match &self {
            Self::Add { node, address } | Self::Other(Add { node, address, .. }) => {
                (Some(*node), Some(address))
            }
            Self::Other(Promote(node) | Demote(node) | Remove(node)) => (Some(*node), None),
            Self::Other(Transfer(to)) => (*to, None),
        };
        if node == Some(NodeId(0)) {
            return Err(Problem::invalid_field("node_id", "1 or more"));
        }
        if let Some(address) = address {
            check_address("client_address", &address.client)?;
            check_address("peer_address", &address.peer)?;
        }
        Ok(ValidMemberChange(self))
    }

    /// Adds a node, or changes its addresses.
    pub fn add(node: NodeId, client: String, peer: String) -> Self {
        let address = PeerAddress { peer, client };
        Self::Add { node, address }
    }

    /// The node being added or promoted, which may request this change itself. `None` for other changes.
    pub fn joining(&self) -> Option<NodeId> {
        match self {
            Self::Add { node, .. } | Self::Other(MembersRequest::Promote(node)) => Some(*node),
            Self::Other(_) => None,
        }
    }
}

/// Whether a text is `host:port`.
pub fn is_address(text: &str) -> bool {
    let Ok(url) = format!("http://{text}").parse::<Uri>() else {
        return false;
    };
    url.authority()
        .is_some_and(|all| all.as_str() == text && !text.contains('@') && all.port_u16().is_some())
}

/// Checks that a field is `host:port`.
pub fn check_address(field: &str, address: &str) -> Result<(), Problem> {
    if is_address(address) && address.len() <= limits::ADDRESS_BYTES_MAX {
        return Ok(());
    }
    let must = "`host:port`, as others reach it, at most 255 bytes";
    Err(Problem::invalid_field(field, must))
}
