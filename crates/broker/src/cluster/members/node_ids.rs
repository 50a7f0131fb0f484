//! Which disk a node's id belongs to, as the log knows it.

use ticketrail_core::command::AdmitNode;
use ticketrail_core::row::NodeRow;
use ticketrail_core::{Command, DiskId, NodeId};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::cluster::Cluster;

/// What this node's state says of an id and a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeIdStatus {
    /// Never taken, as far as this node knows.
    Unknown,
    /// Taken, for this disk.
    Admitted,
    /// Taken, for another disk.
    OtherDisk,
    /// Removed.
    Retired,
}

impl Cluster {
    /// Binds a node id to a disk in the log, for a node that is not part of the cluster yet.
    pub(crate) async fn admit(
        &self,
        node: NodeId,
        disk: DiskId,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let admit = Command::AdmitNode(AdmitNode { node, disk });
        self.log.submit(&admit, deadline).await.map(drop)
    }

    /// What this node's state says of an id and a disk.
    pub(crate) fn node_id_status(&self, node: NodeId, disk: DiskId) -> NodeIdStatus {
        match self.log.replica.with_state(|state| state.node(node)) {
            None => NodeIdStatus::Unknown,
            Some(NodeRow { retired: true, .. }) => NodeIdStatus::Retired,
            Some(known) if known.disk == disk => NodeIdStatus::Admitted,
            Some(_) => NodeIdStatus::OtherDisk,
        }
    }
}

/// Binds this node's id to its disk in the log, if that was not done before it started: the first
/// members of a cluster start before there is a log. One attempt; `Ok` when it is done, or when this
/// node has failed because it may not be what it says.
pub(crate) async fn admit_self(cluster: &Cluster, deadline: Instant) -> Result<(), Problem> {
    let (node, disk) = (cluster.log.node(), cluster.disk);
    if cluster.node_id_status(node, disk) == NodeIdStatus::Admitted {
        return Ok(());
    }
    match cluster.admit(node, disk, deadline).await {
        Err(problem) if problem.reason() == Reason::NodeIdUsed => {
            cluster.log.replica.fail(problem.message());
            Ok(())
        }
        admitted => admitted,
    }
}
