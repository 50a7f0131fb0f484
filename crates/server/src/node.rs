use std::sync::{Arc, Mutex};

use ticketrail_broker::{Broker, MessageLimits};
use ticketrail_core::NodeId;
use tokio::sync::Semaphore;

use crate::clients::Clients;
use crate::data_folder::DataFolder;
use crate::last_backup::LastBackup;
use crate::metrics::Calls;
use crate::peer::Peers;
use crate::quorum_loss::QuorumLoss;
use crate::restart_check::RestartCheck;
use crate::spans::Spans;
use crate::stopping::{Stopping, Streams};
use crate::tls::Encryption;

/// What all services of this process share.
pub(crate) struct Node {
    /// The broker that executes the calls.
    pub(crate) broker: Broker,
    /// The connections to the other nodes.
    pub(crate) peers: Peers,
    /// The cluster.
    pub(crate) cluster_id: u128,
    /// This node.
    pub(crate) id: NodeId,
    /// The counters of client calls.
    pub(crate) calls: Arc<Calls>,
    /// Bounds of what clients may send.
    pub(crate) limits: MessageLimits,
    /// Whether it has lost its quorum.
    pub(crate) quorum_loss: QuorumLoss,
    /// The progress of a stop.
    pub(crate) stopping: Stopping,
    /// The tasks behind the streams of clients.
    pub(crate) streams: Streams,
    /// Backups that may be made at a time.
    pub(crate) backups: Arc<Semaphore>,
    /// Exports spans of messages to a trace collector.
    pub(crate) spans: Spans,
    /// The disk usage at the last scan; `None` before the first.
    pub(crate) data: Mutex<Option<DataFolder>>,
    /// When this node last served a backup.
    pub(crate) last_backup: LastBackup,
    /// Who is connected.
    pub(crate) clients: Arc<Clients>,
    /// It listens for clients on another address than loopback.
    pub(crate) reachable_by_others: bool,
    /// Its TLS.
    pub(crate) encryption: Encryption,
    /// Whether it would come back after a restart.
    pub(crate) restart_check: Arc<RestartCheck>,
}

/// A [`Node`], shared.
pub(crate) type SharedNode = Arc<Node>;

impl Node {
    /// Where clients reach the leader, where it is another node and known.
    pub(crate) fn leader_elsewhere(&self) -> Option<String> {
        let leader = self.broker.leadership().borrow().leader?;
        if leader == self.id {
            return None;
        }
        let mut members = self.broker.replica().status().members;
        Some(members.remove(&leader)?.address.client)
    }
}
