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

/// Adds the field `shard` to an object. `shard` is empty if the cluster has only one, and the object then stays as it is.
pub fn in_shard(mut object: Value, shard: &str) -> Value {
    if !shard.is_empty() {
        object["shard"] = shard.into();
    }
    object
}

/// Adds the nodes that did not answer, each a (shard, id), to an object: `silent_node_ids`, and with several shards also `silent_nodes`.
pub fn with_silent(mut object: Value, silent: &[(String, u64)]) -> Value {
    object["silent_node_ids"] = silent.iter().map(|(_, id)| *id).collect();
    if silent.iter().any(|(shard, _)| !shard.is_empty()) {
        let node = |(shard, id): &(String, u64)| json!({ "shard": shard, "node_id": id });
        object["silent_nodes"] = silent.iter().map(node).collect();
    }
    object
}
