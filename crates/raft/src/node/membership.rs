//! Passes membership changes to openraft, one at a time, and translates its answers. The caller decides which changes are
//! allowed.
//!
//! One voter is added or removed in one entry. A leader of release 0.4.0 or earlier uses two (joint consensus). If it dies between
//! them, both sets stay in force until the next leader applies [`MemberChange::Finish`].

use std::collections::{BTreeMap, BTreeSet};

use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use ticketrail_core::NodeId;

use super::Node;
use crate::runtime::Runtime;
use crate::types::{PeerAddress, Types};

/// One change of the members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a node as a learner, which replicates the log but does not vote.
    AddLearner {
        /// The node to add, which must not be a member yet.
        node: NodeId,
        /// The node's peer and client addresses.
        address: PeerAddress,
    },
    /// A member has a new address. The same node must be behind it: two processes with one id would count twice.
    SetAddress {
        /// The member.
        node: NodeId,
        /// The member's new peer and client addresses.
        address: PeerAddress,
    },
    /// A learner becomes a voter.
    Promote(NodeId),
    /// A voter becomes a learner.
    Demote(NodeId),
    /// Removes a learner from the cluster.
    RemoveLearner(NodeId),
    /// Completes a change of voters that an earlier leader left unfinished. Otherwise does nothing.
    Finish,
}

/// Why a change was not made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// This node does not lead. The change was not made and never will be.
    #[error("this node is not the leader")]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The change was not made, because the previous one is not committed yet.
    #[error("another membership change is in progress")]
    InProgress,
    /// The change was not made, because it does not fit the current members.
    #[error("{0}")]
    Refused(String),
    /// The change may or may not have been made.
    #[error("whether the members were changed is not known")]
    Unknown,
    /// The replica stopped. The change may have been made.
    #[error("the replica stopped")]
    Stopped,
}

/// Makes one change; resolves when it is committed and applied here.
pub(crate) async fn change<R: Runtime>(
    raft: &crate::node::Openraft<R>,
    change: MemberChange,
) -> Result<(), ChangeError> {
    let nodes = |node: NodeId, address| BTreeMap::from([(node.0, address)]);
    let ids = |node: NodeId| BTreeSet::from([node.0]);
    let changes = match change {
        MemberChange::AddLearner { node, address } => ChangeMembers::AddNodes(nodes(node, address)),
        MemberChange::SetAddress { node, address } => ChangeMembers::SetNodes(nodes(node, address)),
        MemberChange::Promote(node) => ChangeMembers::AddVoterIds(ids(node)),
        MemberChange::Demote(node) => ChangeMembers::RemoveVoters(ids(node)),
        MemberChange::RemoveLearner(node) => ChangeMembers::RemoveNodes(ids(node)),
        MemberChange::Finish => ChangeMembers::AddVoterIds(BTreeSet::new()),
    };
    // A node that leaves the voters stays as a learner, so that it learns of the change.
    match raft.change_membership(changes, true).await {
        Ok(_) => Ok(()),
        Err(RaftError::Fatal(_)) => Err(ChangeError::Stopped),
        Err(RaftError::APIError(error)) => Err(refusal::<R>(error)),
    }
}

fn refusal<R: Runtime>(error: ClientWriteError<Types<R>>) -> ChangeError {
    match error {
        ClientWriteError::ForwardToLeader(forward) => ChangeError::NotLeader {
            leader: forward.leader_id.map(NodeId),
        },
        ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
        ) => ChangeError::InProgress,
        ClientWriteError::ChangeMembershipError(error) => ChangeError::Refused(error.to_string()),
        _ => ChangeError::Unknown,
    }
}

impl<R: Runtime> Node<R> {
    /// Whether a node was permanently removed, as far as this node knows. An unknown node does not count as removed:
    /// it may be a leader that was added by entries which this node has not received yet.
    pub(crate) fn is_retired(&self, node: NodeId) -> bool {
        let metrics = self.raft.server_metrics();
        let is_member = metrics
            .borrow_watched()
            .membership_config
            .nodes()
            .any(|(id, _)| *id == node.0);
        // The state is consulted only for non-members, because its lock is contended by apply.
        !is_member
            && self
                .shared
                .lock()
                .state
                .node(node)
                .is_some_and(|known| known.retired)
    }
}
