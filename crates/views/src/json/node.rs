//! Nodes, and the caps of their cluster.

use serde_json::{Value, json};
use ticketrail_client::proto::{Cap, NodeRole};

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

/// A cap with its use, and those that hold the most of it.
pub fn cap(cap: &Cap) -> Value {
    let holders = cap.holders.iter().map(|holder| {
        json!({ "namespace": holder.namespace, "stream": super::text(&holder.stream), "used": holder.used })
    });
    json!({ "cap": cap.name, "used": cap.used, "limit": cap.limit, "holders": holders.collect::<Vec<_>>() })
}
