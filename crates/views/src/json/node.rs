//! Nodes.

use ticketrail_client::proto::NodeRole;

/// What a node is in Raft, in a word.
pub fn role(role: NodeRole) -> &'static str {
    match role {
        NodeRole::Leader => "leader",
        NodeRole::Follower => "follower",
        NodeRole::Candidate => "candidate",
        NodeRole::Learner => "learner",
        NodeRole::Unspecified => "unknown",
    }
}
