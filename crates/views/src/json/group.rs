//! Consumer groups and the results of seeks as JSON.

use serde_json::{Value, json};
use ticketrail_client::proto::{Group, GroupMember, PartitionPosition, SeekGroupResponse};

use super::queue::{active_consumer_json, failing_json, stats_json};
use super::{policy, seconds, settings, text, time};

/// A group with its position, its lag, its settings and its counts.
pub fn json(group: &Group) -> Value {
    json!({
        "namespace": group.namespace,
        "stream": group.stream,
        "name": group.name,
        "incarnation": group.incarnation,
        "etag": group.etag,
        "created_at": time(group.created_at.as_ref()),
        "paused": group.paused,
        "has_positions": group.has_positions,
        "queue_name": text(&group.queue_name),
        "queue_name_is_taken": group.queue_name_is_taken,
        "next_offset": group.next_offset,
        "oldest_pending_offset": group.oldest_pending_offset,
        "lag": group.lag,
        "lag_seconds": seconds(Some(&group.lag_time.unwrap_or_default())),
        "active_consumer": group.active_consumer.as_ref().map(active_consumer_json),
        "first_failing": group.first_failing.as_ref().map(failing_json),
        "settings": group.settings.as_ref().map(settings::json),
        "policy": group.policy.as_ref().map(|it| policy::applied(it, group.settings.as_ref())),
        "stats": group.stats.as_ref().map(stats_json),
    })
}

/// As [`json()`], with what only `GetGroup` tells of a group of Kafka's consumers.
pub fn detailed_json(group: &Group) -> Value {
    let mut object = json(group);
    if group.has_positions {
        object["rebalancing"] = group.rebalancing.into();
        object["positions"] = group.positions.iter().map(position_json).collect();
        object["members"] = group.members.iter().map(member_json).collect();
    }
    object
}

/// The result of a seek. `moved` is false for a dry run.
pub fn seek_json(seek: &SeekGroupResponse) -> Value {
    json!({
        "moved": seek.position.is_some(),
        "offset": seek.offset,
        "time": time(seek.time.as_ref()),
        "previous_offset": seek.previous_offset,
        "replayed": seek.replayed,
        "skipped": seek.skipped,
    })
}

fn position_json(position: &PartitionPosition) -> Value {
    json!({
        "partition": position.partition,
        "offset": position.offset,
        "first_offset": position.first_offset,
        "end_offset": position.end_offset,
        "lag": position.lag,
    })
}

fn member_json(member: &GroupMember) -> Value {
    json!({
        "member_id": member.member_id,
        "instance_id": text(&member.instance_id),
        "client_id": member.client_id,
        "client_host": member.client_host,
        "partitions": member.partitions,
    })
}
