//! The JSON output of `top`.

use serde_json::{Value, json};
use ticketrail_views::json::node::in_shard;
use ticketrail_views::overview::{GroupRow, NodeRow, Overview, QueueRow, ShardRow};

use super::super::cluster::refused_json;
use super::view::View;
use crate::show;

/// One object per poll; the queues are in the order of the view.
pub(super) fn object(seen: &Overview, view: &View) -> Value {
    let error = seen.error();
    let mut object = json!({
        "cluster_id": show::hex(&seen.cluster_id),
        "leader_node_id": seen.leader_node_id,
        "term": seen.term,
        "publishes_refused": seen.publishes_refused.as_ref().map(refused_json),
        "nodes": seen.nodes.iter().map(node).collect::<Vec<_>>(),
        "queues": view.rows(&seen.queues).into_iter().map(queue).collect::<Vec<_>>(),
        "more_queues": seen.more_queues,
        "groups": seen.groups.iter().map(group).collect::<Vec<_>>(),
        "more_groups": seen.more_groups,
        "queues_age_seconds": seen.queues_age.as_secs_f64(),
        "error": error.map(|error| json!({ "reason": error.reason(), "message": error.message() })),
    });
    if !seen.shards.is_empty() {
        object["shards"] = seen.shards.iter().map(shard).collect();
    }
    object
}

fn shard(shard: &ShardRow) -> Value {
    json!({
        "shard": shard.name,
        "leader_node_id": shard.leader_node_id,
        "term": shard.term,
        "publishes_refused": shard.publishes_refused.as_ref().map(refused_json),
    })
}

fn node(node: &NodeRow) -> Value {
    let object = json!({
        "node_id": node.node_id,
        "role": node.role.map_or("-", show::node::role),
        "client_address": node.client_address,
        "server_version": node.server_version,
        "applied_index": node.applied_index,
        "lag_entries": node.lag_entries,
        "disk_taken_bytes": node.disk_taken_bytes,
        "disk_free_bytes": node.disk_free_bytes,
        "up": node.state.is_up(),
        "why_not_well": node.why_not_well,
        "state": show::node::state(&node.state),
    });
    show::tls::with_json(in_shard(object, &node.shard), node.tls.as_ref())
}

fn queue(queue: &QueueRow) -> Value {
    json!({
        "name": queue.name,
        "ready": queue.ready,
        "in_flight": queue.in_flight,
        "delayed": queue.delayed,
        "parked": queue.parked,
        "published_per_second": queue.published_per_second,
        "acknowledged_per_second": queue.acknowledged_per_second,
        "oldest_ready_age_seconds": queue.oldest_ready_age.map(|age| age.as_secs_f64()),
        "consumers": queue.stats.consumers,
        "receivers": queue.workers.as_ref().map(|workers| workers.receiver_count),
        "paused": queue.paused,
        "full": queue.full,
        "kept": queue.stream.map(|_| queue.stats.kept),
    })
}

fn group(group: &GroupRow) -> Value {
    let mut object = queue(&group.row);
    object["stream"] = group.row.name.as_str().into();
    object["name"] = group.name.as_str().into();
    object["has_positions"] = group.has_positions.into();
    object["next_offset"] = group.next_offset.into();
    object["lag"] = group.lag.into();
    object["lag_seconds"] = group.lag_time.as_secs_f64().into();
    object["cut"] = group.row.stats.cut.into();
    object
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ticketrail_client::Bytes;
    use ticketrail_views::overview::NodeState;

    use super::*;
    use crate::args::SortBy;

    #[test]
    fn a_look_is_one_object_with_units_in_its_names() {
        let queue = |name: &str, ready| {
            let mut queue = QueueRow::default();
            queue.name = name.to_owned();
            queue.ready = ready;
            queue.published_per_second = Some(1.5);
            queue.oldest_ready_age = Some(Duration::from_millis(2_500));
            queue
        };
        let mut node = NodeRow::default();
        node.node_id = 2;
        node.disk_free_bytes = Some(7);
        node.state = NodeState::Up;
        let mut seen = Overview::default();
        seen.cluster_id = Bytes::from_static(&[0xab]);
        seen.leader_node_id = Some(2);
        seen.nodes = vec![node];
        seen.queues = vec![queue("small", 1), queue("large", 9)];
        let object = object(&seen, &View::new(SortBy::Depth, String::new()));
        assert_eq!(object["cluster_id"], "ab");
        assert_eq!(object["nodes"][0]["disk_free_bytes"], 7);
        assert_eq!(object["nodes"][0]["up"], true);
        assert_eq!(object["nodes"][0]["role"], "-");
        assert_eq!(object["queues"][0]["name"], "large");
        assert_eq!(object["queues"][0]["oldest_ready_age_seconds"], 2.5);
        assert_eq!(object["queues"][0]["acknowledged_per_second"], Value::Null);
        assert_eq!(
            (&object["leader_node_id"], &object["error"]),
            (&2.into(), &Value::Null)
        );
    }
}
