//! Queues: their settings and counts.

use serde_json::{Value, json};
use ticketrail_client::QueueStats;
use ticketrail_client::proto::{ActiveConsumer, FailingMessage, Queue, StreamState};

use super::message::failures_json;
use super::{hex, policy, seconds, settings, time};
use crate::overview::is_full;

/// A queue with its settings, and its counts where they are known.
pub fn json(queue: &Queue, stats: Option<&QueueStats>) -> Value {
    json!({
        "namespace": queue.namespace,
        "name": queue.name,
        "incarnation": queue.incarnation,
        "etag": queue.etag,
        "created_at": time(queue.created_at.as_ref()),
        "expires_in_seconds": seconds(queue.expires_in.as_ref()),
        "paused": queue.paused,
        "full": stats.map(|stats| refuses_messages(queue, stats)),
        "dead_letter_blocked": queue.dead_letter_blocked,
        "exclusive": queue.exclusive,
        "active_consumer": queue.active_consumer.as_ref().map(active_consumer_json),
        "first_failing": queue.first_failing.as_ref().map(failing_json),
        "labels": queue.labels,
        "settings": queue.settings.as_ref().map(settings::json),
        "policy": queue.policy.as_ref().map(|it| policy::applied(it, queue.settings.as_ref())),
        "stats": stats.map(stats_json),
        "stream": queue.stream.as_ref().map(stream_json),
    })
}

/// A stream's state as JSON, including the range of messages that it retains.
pub fn stream_json(stream: &StreamState) -> Value {
    json!({
        "first_offset": stream.first_offset,
        "end_offset": stream.end_offset,
        "first_time": time(stream.first_time.as_ref()),
        "last_time": time(stream.last_time.as_ref()),
        "bytes": stream.bytes,
        "groups": stream.groups,
    })
}

pub(super) fn active_consumer_json(active: &ActiveConsumer) -> Value {
    json!({ "session_id": hex(&active.session_id), "client": active.client, "node_id": active.node_id })
}

pub(super) fn failing_json(first: &FailingMessage) -> Value {
    json!({
        "message_id": first.message_id,
        "offset": first.offset,
        "failures": first.failures.as_ref().map(failures_json),
    })
}

/// Whether the queue refuses new messages because it is full.
pub fn refuses_messages(queue: &Queue, stats: &QueueStats) -> bool {
    let settings = queue.settings.as_ref();
    settings.is_some_and(|settings| is_full(settings, stats))
}

/// The counts of a queue.
pub fn stats_json(stats: &QueueStats) -> Value {
    json!({
        "position": stats.position.as_ref().map(|position| json!({
            "index": position.index, "place": position.place,
        })),
        "ready": stats.ready,
        "delayed": stats.delayed,
        "in_flight": stats.in_flight,
        "parked": stats.parked,
        "published": stats.published,
        "dead_lettered_in": stats.dead_lettered_in,
        "redriven_in": stats.redriven_in,
        "acknowledged": stats.acknowledged,
        "dead_lettered_out": stats.dead_lettered_out,
        "expired": stats.expired,
        "dropped": stats.dropped,
        "purged": stats.purged,
        "moved": stats.moved,
        "granted": stats.granted,
        "redelivered": stats.redelivered,
        "bytes": stats.bytes,
        "consumers": stats.consumers,
        "oldest_ready_age_seconds": seconds(stats.oldest_ready_age.as_ref()),
        "failing": stats.failing,
        "kept": stats.kept,
        "cut": stats.cut,
        "replayed": stats.replayed,
        "skipped": stats.skipped,
        "waiting_for_key": stats.waiting_for_key,
        "keys": stats.keys,
        "held_keys": stats.held_keys,
        "deduplication_ids": stats.deduplication_ids,
        "deduplicated": stats.deduplicated,
        "kept_results": stats.kept_results,
        "result_bytes": stats.result_bytes,
        "compacted": stats.compacted,
        "aborted": stats.aborted,
        "held_back": stats.held_back,
        "held_since": time(stats.held_since.as_ref()),
        "compacted_at": time(stats.compacted_at.as_ref()),
        "compaction_overdue_seconds": seconds(stats.compaction_overdue.as_ref()),
    })
}
