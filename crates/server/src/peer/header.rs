use bytes::Bytes;
use ticketrail_broker::PeerProcess;
use ticketrail_core::{BootId, NodeId, STATE_VERSION};
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::Header;
use ticketrail_raft::GROUP;

/// Who this process is among its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LocalNode {
    pub(crate) cluster_id: u128,
    pub(crate) node: NodeId,
    /// Identifies the current run of the node's process; it changes at every restart.
    pub(crate) boot: BootId,
}

impl LocalNode {
    /// The header of a message to `target`.
    pub(crate) fn header_to(&self, target: NodeId) -> Header {
        Header {
            cluster_id: Bytes::copy_from_slice(&self.cluster_id.to_be_bytes()),
            sender_node_id: self.node.0,
            target_node_id: target.0,
            group_id: GROUP,
            boot_id: self.boot.0,
            state_version_max: STATE_VERSION,
        }
    }

    /// Whether the sender has this node's id, as when a node checks that an address leads to itself.
    pub(crate) fn has_my_number(&self, header: Option<&Header>) -> bool {
        header.is_some_and(|header| {
            header.cluster_id[..] == self.cluster_id.to_be_bytes()
                && header.sender_node_id == self.node.0
                && header.target_node_id == self.node.0
        })
    }

    /// Checks that a message is for this node and cluster, and returns its sender.
    pub(crate) fn check(&self, header: Option<&Header>) -> Result<PeerProcess, Problem> {
        let header = header.ok_or_else(|| Problem::wrong_cluster("it has no header"))?;
        let refuse = |why: String| Err(Problem::wrong_cluster(why));
        let (cluster, own) = (self.cluster_id, self.node);
        let (sender, meant) = (header.sender_node_id, header.target_node_id);
        if header.cluster_id[..] != cluster.to_be_bytes() {
            return refuse(format!(
                "this is cluster {cluster:032x}, it is from another"
            ));
        }
        if meant != own.0 {
            return refuse(format!("this is node {own}, it is for node {meant}"));
        }
        if sender == own.0 || sender == 0 {
            return refuse(format!("it says that node {sender} sent it to itself"));
        }
        if header.group_id != GROUP {
            return refuse(format!("there is no group {} here", header.group_id));
        }
        Ok(PeerProcess {
            node: NodeId(sender),
            boot: BootId(header.boot_id),
            state_version_max: header.state_version(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_proto::error::Reason;

    const A: LocalNode = LocalNode {
        cluster_id: 7,
        node: NodeId(1),
        boot: BootId(11),
    };
    const B: LocalNode = LocalNode {
        cluster_id: 7,
        node: NodeId(2),
        boot: BootId(22),
    };

    #[test]
    fn only_messages_of_this_cluster_for_this_node_pass() {
        let good = A.header_to(NodeId(2));
        let sender = |state_version_max| PeerProcess {
            node: NodeId(1),
            boot: BootId(11),
            state_version_max,
        };
        assert_eq!(B.check(Some(&good)), Ok(sender(STATE_VERSION)));
        // Release 0.1.0 does not send `state_version_max`, so 0 is read as version 1.
        let silent = Header {
            state_version_max: 0,
            ..good.clone()
        };
        assert_eq!(B.check(Some(&silent)), Ok(sender(1)));
        let bad = [
            Header {
                cluster_id: Bytes::new(),
                ..good.clone()
            },
            Header {
                cluster_id: Bytes::copy_from_slice(&8_u128.to_be_bytes()),
                ..good.clone()
            },
            Header {
                target_node_id: 3,
                ..good.clone()
            },
            Header {
                sender_node_id: 2,
                ..good.clone()
            },
            Header {
                sender_node_id: 0,
                ..good.clone()
            },
            Header {
                group_id: 1,
                ..good
            },
        ];
        for header in bad.iter().map(Some).chain([None]) {
            assert_eq!(
                B.check(header).unwrap_err().reason(),
                Reason::WrongCluster,
                "{header:?}"
            );
        }
    }
}
