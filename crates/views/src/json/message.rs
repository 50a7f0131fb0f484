//! Stored messages as JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use ticketrail_client::proto::{
    CorrectedFrom, MatchedPart, MessageEvent, MessageEventKind, MessageMatch, PeekedMessage,
    Properties, RemovalOutcome,
};
use ticketrail_client::{DeathReason, DeathRecord, FailureKind, Failures, HeaderValue, Message};

use super::{seconds, text, time};

/// A peeked message as JSON, including its state in the queue.
pub fn peeked_json(peeked: &PeekedMessage, with_body: bool) -> Value {
    let message = Message::from(peeked.message.clone().unwrap_or_default());
    let mut object = message_json(&message);
    if !with_body {
        object.remove("body");
        object.remove("body_encoding");
    }
    let fields = json!({
        "state": state(peeked),
        "message_id": peeked.message_id,
        "offset": peeked.offset,
        "delivery_count": peeked.delivery_count,
        "published_at": time(peeked.published_at.as_ref()),
        "exchange": peeked.exchange,
        "routing_key": peeked.routing_key,
        "body_bytes": peeked.body_bytes,
        "time_remaining_seconds": seconds(peeked.time_remaining.as_ref()),
        "expires_at": time(peeked.expires_at.as_ref()),
        "redriven_by": (peeked.redriven_by != 0).then_some(peeked.redriven_by),
        "deaths": deaths_json(&peeked.deaths),
        "corrected_from": peeked.corrected_from.as_ref().map(corrected_from_json),
        "failures": peeked.failures.as_ref().map(failures_json),
    });
    extend(&mut object, fields);
    if let Some(at) = peeked.in_partition {
        let place = json!({ "partition": at.partition, "offset": at.offset });
        object.insert("in_partition".to_owned(), place);
    }
    Value::Object(object)
}

/// A message that a search found, without its body and its headers.
pub fn match_json(found: &MessageMatch) -> Value {
    let message = found.message.clone().unwrap_or_default();
    json!({
        "namespace": found.namespace,
        "queue": found.queue,
        "message_id": message.message_id,
        "offset": message.offset,
        "state": state(&message),
        "published_at": time(message.published_at.as_ref()),
        "routing_key": message.routing_key,
        "body_bytes": message.body_bytes,
        "failures": message.failures.as_ref().map(failures_json),
        "part": part(found.part()),
        "excerpt": found.excerpt,
        "dead_letter": found.dead_letter,
    })
}

/// Something that happened to a message. Fields that its kind does not have are null.
pub fn event_json(event: &MessageEvent) -> Value {
    json!({
        "time": time(event.time.as_ref()),
        "kind": event_kind(event.kind()),
        "queue": event.queue,
        "group": text(&event.group),
        "offset": event.offset,
        "delivery_count": (event.delivery_count != 0).then_some(event.delivery_count),
        "consumer_name": text(&event.consumer_name),
        "client": text(&event.client),
        "failure_kind": (event.failure_kind != 0).then(|| failure_kind(event.failure_kind())),
        "failure_reason": text(&event.failure_reason),
        "reason": (event.death_reason != 0).then(|| reason(event.death_reason())),
        "to_queue": text(&event.to_queue),
        "replaced_by": (event.replaced_by != 0).then_some(event.replaced_by),
        "old_body_sha256": text(&event.old_body_sha256),
    })
}

/// The failed deliveries of a message.
pub fn failures_json(failures: &Failures) -> Value {
    json!({
        "count": failures.count,
        "kind": failure_kind(failures.kind()),
        "reason": text(&failures.reason),
    })
}

/// A reference to the original message that a corrected message replaced, as JSON.
pub fn corrected_from_json(letter: &CorrectedFrom) -> Value {
    json!({ "queue": letter.queue, "offset": letter.offset, "message_id": letter.message_id })
}

/// The body, headers and properties of a message. The body is text if it is UTF-8, else base64, as `body_encoding` says.
pub fn message_json(message: &Message) -> Map<String, Value> {
    let properties = message.properties().map(properties_json);
    let mut object = properties.unwrap_or_default();
    let (body, encoding) = encoded(message.body());
    let headers = message
        .headers()
        .map(|(key, value)| (key.to_owned(), header_json(&value)));
    object.insert("headers".to_owned(), Value::Object(headers.collect()));
    object.insert("body".to_owned(), body.into());
    object.insert("body_encoding".to_owned(), encoding.into());
    object
}

/// A body as text if it is UTF-8, else as base64, and the name of that encoding.
pub(super) fn encoded(body: &[u8]) -> (String, &'static str) {
    match std::str::from_utf8(body) {
        Ok(text) => (text.to_owned(), "utf8"),
        Err(_) => (STANDARD.encode(body), "base64"),
    }
}

/// The properties that are set.
pub fn properties_json(properties: &Properties) -> Map<String, Value> {
    let extra = extra_json(properties);
    let all = [
        ("content_type", text(&properties.content_type).into()),
        ("correlation_id", text(&properties.correlation_id).into()),
        ("reply_to", text(&properties.reply_to).into()),
        ("group_key", text(&properties.group_key).into()),
        (
            "deduplication_id",
            text(&properties.deduplication_id).into(),
        ),
        ("priority", properties.priority.into()),
        ("ttl_seconds", seconds(properties.ttl.as_ref())),
        ("delay_seconds", seconds(properties.delay.as_ref())),
        ("deliver_at", time(properties.deliver_at.as_ref()).into()),
        ("extra", (!extra.is_empty()).then_some(extra).into()),
    ];
    without_nulls(all)
}

/// The extra properties that are set. They have an object of their own, since their `message_id` is not the cluster's.
pub fn extra_json(properties: &Properties) -> Map<String, Value> {
    let Some(extra) = &properties.extra else {
        return Map::new();
    };
    let (key, key_encoding) = (!extra.key.is_empty()).then(|| encoded(&extra.key)).unzip();
    without_nulls([
        ("content_encoding", text(&extra.content_encoding).into()),
        ("message_id", text(&extra.message_id).into()),
        ("type", text(&extra.r#type).into()),
        ("app_id", text(&extra.app_id).into()),
        ("user_id", text(&extra.user_id).into()),
        ("timestamp", extra.timestamp.into()),
        ("transient", extra.transient.then_some(true).into()),
        ("key", key.into()),
        ("key_encoding", key_encoding.into()),
        ("tombstone", extra.tombstone.then_some(true).into()),
        ("record_time_ms", extra.record_time_ms.into()),
    ])
}

fn without_nulls<const N: usize>(all: [(&str, Value); N]) -> Map<String, Value> {
    let set = all.into_iter().filter(|(_, value)| !value.is_null());
    set.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// A header value as JSON. Numbers and booleans keep their type; everything else becomes a string.
pub fn header_json(value: &HeaderValue) -> Value {
    match value {
        HeaderValue::Integer(number) => (*number).into(),
        HeaderValue::Real(number) => (*number).into(),
        HeaderValue::Boolean(boolean) => (*boolean).into(),
        // A time with a fraction of a second takes the next arm, which keeps all of the producer's digits.
        HeaderValue::Time(at) if at.nanos == 0 => time(Some(at)).into(),
        other => header_text(other).into(),
    }
}

/// The history of a dead letter.
pub fn deaths_json(deaths: &[DeathRecord]) -> Vec<Value> {
    let object = |death: &DeathRecord| {
        json!({
            "queue": death.queue,
            "group": text(&death.group),
            "reason": reason(death.reason()),
            "count": death.count,
            "first_time": time(death.first_time.as_ref()),
            "last_time": time(death.last_time.as_ref()),
            "is_last": death.is_last,
        })
    };
    deaths.iter().map(object).collect()
}

/// The value of a header as text, for people and for the environment of commands.
pub fn header_text(value: &HeaderValue) -> String {
    match value {
        HeaderValue::Text(text) => text.clone(),
        HeaderValue::Integer(number) => number.to_string(),
        HeaderValue::Real(number) => number.to_string(),
        HeaderValue::Boolean(boolean) => boolean.to_string(),
        HeaderValue::Bytes(bytes) => STANDARD.encode(bytes),
        HeaderValue::Time(time) => time.to_string(),
    }
}

/// The one-word name of the reason why a message was dead-lettered.
pub fn reason(reason: DeathReason) -> &'static str {
    match reason {
        DeathReason::Unspecified => "unknown",
        DeathReason::Rejected => "rejected",
        DeathReason::Expired => "expired",
        DeathReason::MaxDeliveries => "max_deliveries",
        DeathReason::MaxLength => "max_length",
    }
}

/// How a delivery failed, in a word.
pub fn failure_kind(kind: FailureKind) -> &'static str {
    match kind {
        FailureKind::Unspecified => "unknown",
        FailureKind::Nacked => "nacked",
        FailureKind::Rejected => "rejected",
        FailureKind::LeaseExpired => "lease_expired",
        FailureKind::ConsumerLost => "consumer_lost",
    }
}

/// The kind that [`failure_kind`] names by this word.
pub fn failure_kind_of(word: &str) -> Option<FailureKind> {
    let mut kinds = (0..).map_while(|number| FailureKind::try_from(number).ok());
    kinds.find(|kind| failure_kind(*kind) == word)
}

/// What happened to a message, in a word.
pub fn event_kind(kind: MessageEventKind) -> &'static str {
    match kind {
        MessageEventKind::Unspecified => "unknown",
        MessageEventKind::Delivered => "delivered",
        MessageEventKind::Acknowledged => "acknowledged",
        MessageEventKind::Failed => "failed",
        MessageEventKind::Released => "released",
        MessageEventKind::Parked => "parked",
        MessageEventKind::DeadLettered => "dead_lettered",
        MessageEventKind::Dropped => "dropped",
        MessageEventKind::Moved => "moved",
        MessageEventKind::Deleted => "deleted",
    }
}

/// The part of a message that matched a search, in a word.
pub fn part(part: MatchedPart) -> &'static str {
    match part {
        MatchedPart::Unspecified => "unknown",
        MatchedPart::Id => "id",
        MatchedPart::RoutingKey => "routing_key",
        MatchedPart::CorrelationId => "correlation_id",
        MatchedPart::Header => "header",
        MatchedPart::Body => "body",
    }
}

/// What became of a message that was to be deleted or moved, in a word.
pub fn removal(outcome: RemovalOutcome) -> &'static str {
    match outcome {
        RemovalOutcome::Unspecified => "unknown",
        RemovalOutcome::Ok => "ok",
        RemovalOutcome::NotFound => "not_found",
        RemovalOutcome::InFlight => "in_flight",
        RemovalOutcome::TargetFull => "target_full",
    }
}

/// The state of a message, in a word.
pub fn state(peeked: &PeekedMessage) -> &'static str {
    use ticketrail_client::MessageState;
    match peeked.state() {
        MessageState::Unspecified => "unknown",
        MessageState::Ready => "ready",
        MessageState::InFlight => "in flight",
        MessageState::Delayed => "delayed",
        MessageState::Parked => "parked",
        MessageState::Kept => "kept",
    }
}

/// Adds fields to an object.
pub fn extend(object: &mut Map<String, Value>, fields: Value) {
    if let Value::Object(fields) = fields {
        object.extend(fields);
    }
}
