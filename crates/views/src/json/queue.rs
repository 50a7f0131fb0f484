//! Queues: their settings and counts.

use serde_json::{Value, json};
use ticketrail_client::proto::{
    ActiveConsumer, DeduplicationMode, FailingMessage, KeyFailurePolicy, Queue, StreamState,
};
use ticketrail_client::{OverflowPolicy, QueueKind, QueueSettings, QueueStats, RejectPolicy};

use super::message::failures_json;
use super::{hex, seconds, time};
use crate::overview::is_full;

/// A queue with its settings, and its counts where they are known.
pub fn json(queue: &Queue, stats: Option<&QueueStats>) -> Value {
    json!({
        "namespace": queue.namespace,
        "name": queue.name,
        "incarnation": queue.incarnation,
        "etag": queue.etag,
        "created_at": time(queue.created_at.as_ref()),
        "paused": queue.paused,
        "full": stats.map(|stats| refuses_messages(queue, stats)),
        "dead_letter_blocked": queue.dead_letter_blocked,
        "exclusive": queue.exclusive,
        "active_consumer": queue.active_consumer.as_ref().map(active_consumer_json),
        "first_failing": queue.first_failing.as_ref().map(failing_json),
        "labels": queue.labels,
        "settings": queue.settings.as_ref().map(settings_json),
        "stats": stats.map(stats_json),
        "stream": queue.stream.as_ref().map(stream_json),
    })
}

/// What a stream keeps.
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

/// Whether it is full, and refuses messages for that.
pub fn refuses_messages(queue: &Queue, stats: &QueueStats) -> bool {
    let settings = queue.settings.as_ref();
    settings.is_some_and(|settings| is_full(settings, stats))
}

/// The settings of a queue, in seconds and words.
pub fn settings_json(settings: &QueueSettings) -> Value {
    let kind = match settings.kind() {
        QueueKind::Unspecified | QueueKind::Work => "work",
        QueueKind::Stream => "stream",
    };
    let backoff = settings.retry_backoff.as_ref().map(|backoff| {
        json!({
            "base_seconds": seconds(backoff.base.as_ref()),
            "factor": backoff.factor,
            "max_seconds": seconds(backoff.max.as_ref()),
            "jitter_percent": backoff.jitter_percent,
            "first_at_once": backoff.first_at_once,
        })
    });
    let on_reject = match settings.on_reject() {
        RejectPolicy::Unspecified | RejectPolicy::Drop => "drop",
        RejectPolicy::Park => "park",
    };
    let dead_letter = settings
        .dead_letter
        .as_ref()
        .map(|target| json!({ "exchange": target.exchange, "routing_key": target.routing_key }));
    json!({
        "kind": kind,
        "lease_seconds": seconds(settings.lease_duration.as_ref()),
        "max_deliveries": settings.max_deliveries,
        "dead_letter": dead_letter,
        "on_reject": on_reject,
        "message_ttl_seconds": seconds(settings.message_ttl.as_ref()),
        "max_messages": settings.max_messages,
        "max_bytes": settings.max_bytes,
        "max_age_seconds": seconds(settings.max_age.as_ref()),
        "keep_forever": settings.keep_forever,
        "overflow": overflow_word(settings),
        "messages_per_second": settings.messages_per_second,
        "idle_expiry_seconds": seconds(settings.idle_expiry.as_ref()),
        "retry_backoff": backoff,
        "single_active_consumer": settings.single_active_consumer,
        "on_key_failure": key_failure_word(settings),
        "deduplication": deduplication_word(settings),
        "deduplication_window_seconds": seconds(settings.deduplication_window.as_ref()),
    })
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
    })
}

/// What happens to a key whose message is given up, in a word.
pub fn key_failure_word(settings: &QueueSettings) -> &'static str {
    match settings.on_key_failure() {
        KeyFailurePolicy::Unspecified | KeyFailurePolicy::GoOn => "go_on",
        KeyFailurePolicy::Hold => "hold",
    }
}

/// For how long a queue remembers a deduplication id, in a word.
pub fn deduplication_word(settings: &QueueSettings) -> &'static str {
    match settings.deduplication() {
        DeduplicationMode::Unspecified | DeduplicationMode::Window => "window",
        DeduplicationMode::UntilDone => "until_done",
    }
}

/// What happens when a queue is full, in a word.
pub fn overflow_word(settings: &QueueSettings) -> &'static str {
    match settings.overflow() {
        OverflowPolicy::Unspecified | OverflowPolicy::RejectPublish => "reject_publish",
        OverflowPolicy::DropHead => "drop_head",
        OverflowPolicy::DeadLetterHead => "dead_letter_head",
    }
}
