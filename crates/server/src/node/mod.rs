//! [`Node`]: the state of this process beside the broker, and what it does for the gateway.

mod last_backup;
mod members;
mod openness;
mod status;
mod tls;

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use ticketrail_broker::{
    AuthorizedBroker, Broker, Health, MembersAnswer, WorkerQuery, WorkerReport,
};
use ticketrail_core::{NodeId, TlsPolicy};
use ticketrail_gateway::clients::Clients;
use ticketrail_gateway::cluster::{ClientKey, ClusterControl, MemberChange, PortReport, Tunnel};
use ticketrail_gateway::tls::{Encryption, Protection};
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{ConnectionQuery, ConnectionReport};
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::host::data_folder::DataFolder;
use crate::peer::Peers;
use crate::tls::RestartCheck;

pub(crate) use last_backup::LastBackup;
pub(crate) use openness::{OpennessFile, open_to_as_told};

/// What the tasks of this process share.
pub(crate) struct Node {
    pub(crate) broker: Broker,
    pub(crate) peers: Peers,
    pub(crate) cluster_id: u128,
    pub(crate) id: NodeId,
    /// The disk usage at the last scan; `None` before the first.
    pub(crate) data: Mutex<Option<DataFolder>>,
    pub(crate) last_backup: LastBackup,
    pub(crate) clients: Arc<Clients>,
    /// The node listens for clients on an address other than loopback.
    pub(crate) reachable_by_others: bool,
    pub(crate) encryption: Encryption,
    /// Checks whether the node would come back after a restart.
    pub(crate) restart_check: Arc<RestartCheck>,
    /// The settings that should be the same on all nodes.
    pub(crate) shared_settings: Vec<v1::SharedSetting>,
}

pub(crate) type SharedNode = Arc<Node>;

impl ClusterControl for Node {
    fn status(&self, health: Health) -> v1::GetClusterResponse {
        self.seen(health)
    }

    fn change_members<'a>(
        &'a self,
        broker: &'a AuthorizedBroker,
        change: &'a MemberChange,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<MembersAnswer, Problem>> {
        Box::pin(members::change_for(self, broker, change, deadline))
    }

    fn check_tls_policy(
        &self,
        policy: TlsPolicy,
        caller: Protection,
    ) -> BoxFuture<'_, Result<(), Problem>> {
        Box::pin(tls::check_policy(self, policy, caller))
    }

    fn worker_reports<'a>(
        &'a self,
        query: &'a WorkerQuery,
        until: Instant,
    ) -> BoxFuture<'a, BTreeMap<NodeId, Option<WorkerReport>>> {
        Box::pin(self.peers.worker_reports(query, until))
    }

    fn connection_reports<'a>(
        &'a self,
        query: &'a ConnectionQuery,
        until: Instant,
    ) -> BoxFuture<'a, BTreeMap<NodeId, ConnectionReport>> {
        Box::pin(self.peers.connection_reports(query, until))
    }

    fn check_archive(&self, url: String, id: u64) -> BoxFuture<'_, Vec<(NodeId, String)>> {
        Box::pin(async move { self.peers.check_archive(&url, id).await })
    }

    fn port_report(
        &self,
        node: NodeId,
        protocol: &'static str,
        client: Option<ClientKey>,
    ) -> BoxFuture<'_, Option<PortReport>> {
        Box::pin(self.peers.port_report(node, protocol, client))
    }

    fn dial_tunnel<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Tunnel>>> {
        Box::pin(self.peers.dial_tunnel(address))
    }

    fn backup_sent(&self) {
        self.last_backup.note();
    }
}
