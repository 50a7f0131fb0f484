//! The status of a message, as JSON and in words.

use serde_json::{Value, json};
use ticketrail_client::proto::{JobResult, MessageStatus, MessageStatusKind, Progress};

use super::message::{encoded, failures_json, reason};
use super::{text, time};

/// The status of a message. Fields that do not apply to its kind are null.
pub fn json(status: &MessageStatus) -> Value {
    let is_in_queue = !status.queue.is_empty();
    json!({
        "status": kind(status.kind()),
        "message_id": (status.message_id != 0).then_some(status.message_id),
        "queue": text(&status.queue),
        "offset": is_in_queue.then_some(status.offset),
        "published_at": time(status.published_at.as_ref()),
        "delivery_count": status.delivery_count,
        "until": time(status.until.as_ref()),
        "ended_at": time(status.ended_at.as_ref()),
        "consumer_name": text(&status.consumer_name),
        "client": text(&status.client),
        "cancel_requested": status.cancel_requested,
        "progress": status.progress.as_ref().map(progress_json),
        "failures": status.failures.as_ref().map(failures_json),
        "traceback": text(&status.traceback),
        "reason": (status.death_reason != 0).then(|| reason(status.death_reason())),
        "result": status.result.as_ref().map(result_json),
        "result_dropped": text(&status.result_dropped),
    })
}

/// The finished share of the work, from 0 to 1, and the worker's note. Each may be null.
pub fn progress_json(progress: &Progress) -> Value {
    json!({ "fraction": progress.fraction, "note": progress.note })
}

/// A result. Its body is text if it is UTF-8, else base64, as `body_encoding` says.
pub fn result_json(result: &JobResult) -> Value {
    let (body, encoding) = encoded(&result.body);
    json!({
        "body": body,
        "body_encoding": encoding,
        "body_bytes": result.body.len(),
        "content_type": text(&result.content_type),
    })
}

/// The name of a status in JSON: `in_flight`.
pub fn kind(kind: MessageStatusKind) -> &'static str {
    names(kind).0
}

/// A status as people read it: `in flight`.
pub fn kind_words(kind: MessageStatusKind) -> &'static str {
    names(kind).1
}

fn names(kind: MessageStatusKind) -> (&'static str, &'static str) {
    match kind {
        MessageStatusKind::Unspecified => ("unknown", "unknown"),
        MessageStatusKind::Delayed => ("delayed", "delayed"),
        MessageStatusKind::Ready => ("ready", "ready"),
        MessageStatusKind::InFlight => ("in_flight", "in flight"),
        MessageStatusKind::Retrying => ("retrying", "waiting for a retry"),
        MessageStatusKind::Done => ("done", "done"),
        MessageStatusKind::Dead => ("dead", "dead"),
        MessageStatusKind::Cancelled => ("cancelled", "cancelled"),
        MessageStatusKind::Gone => ("gone", "gone"),
        MessageStatusKind::NeverPublished => ("never_published", "never published"),
    }
}
