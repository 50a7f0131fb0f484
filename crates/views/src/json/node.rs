//! Nodes.

use ticketrail_client::proto::NodeRole;

/// The one-word name of a node's Raft role.
pub fn role(role: NodeRole) -> &'static str {
    match role {
        NodeRole::Leader => "leader",
        NodeRole::Follower => "follower",
        NodeRole::Candidate => "candidate",
        NodeRole::Learner => "learner",
        NodeRole::Unspecified => "unknown",
    }
}
