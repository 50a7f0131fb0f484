//! Binds each node id to one disk, through the replicated log.

use ticketrail_core::command::AdmitNode;
use ticketrail_core::row::NodeRow;
use ticketrail_core::{Command, DiskId, NodeId};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::cluster::Cluster;

/// Whether a node id is bound to a given disk, according to this node's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeIdStatus {
    /// The id was never used, as far as this node knows.
    Unknown,
    /// The id is bound to this disk.
    Admitted,
    /// The id is bound to another disk.
    OtherDisk,
    /// The id belongs to a node that was removed.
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

    /// Whether a node id is unknown, bound to this disk, bound to another disk, or retired, according to this node's state.
    pub(crate) fn node_id_status(&self, node: NodeId, disk: DiskId) -> NodeIdStatus {
        match self.log.replica.with_state(|state| state.node(node)) {
            None => NodeIdStatus::Unknown,
            Some(NodeRow { retired: true, .. }) => NodeIdStatus::Retired,
            Some(known) if known.disk == disk => NodeIdStatus::Admitted,
            Some(_) => NodeIdStatus::OtherDisk,
        }
    }
}

/// Makes one attempt to bind this node's id to its disk in the log, unless it is bound already. A cluster's first members need this,
/// since they start before the log exists. If the id belongs to another disk or is retired, this stops the node and still returns `Ok`.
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
