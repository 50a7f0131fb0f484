//! The properties and headers of a message, from JSON and back.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value as Json};
use ticketrail_broker::Problem;

use super::fields::Fields;
use crate::topology::argument_json;
use crate::wire::{Properties, ShortString, Table, Value};

pub(super) fn read(mut fields: Fields) -> Result<Properties, Problem> {
    Ok(Properties {
        content_type: fields.short("content_type")?,
        content_encoding: fields.short("content_encoding")?,
        headers: fields.table("headers")?,
        delivery_mode: fields.byte("delivery_mode")?,
        priority: fields.byte("priority")?,
        correlation_id: fields.short("correlation_id")?,
        reply_to: fields.short("reply_to")?,
        expiration: fields.short("expiration")?,
        message_id: fields.short("message_id")?,
        timestamp: fields.number("timestamp")?,
        kind: fields.short("type")?,
        user_id: fields.short("user_id")?,
        app_id: fields.short("app_id")?,
        cluster_id: fields.short("cluster_id")?,
    })
}

pub(super) fn describe(given: &Properties) -> Json {
    let short = |value: &Option<ShortString>| value.as_ref().map(|value| text(value.bytes()));
    let all = [
        ("content_type", short(&given.content_type)),
        ("content_encoding", short(&given.content_encoding)),
        ("headers", given.headers.as_ref().map(table)),
        ("delivery_mode", given.delivery_mode.map(Json::from)),
        ("priority", given.priority.map(Json::from)),
        ("correlation_id", short(&given.correlation_id)),
        ("reply_to", short(&given.reply_to)),
        ("expiration", short(&given.expiration)),
        ("message_id", short(&given.message_id)),
        ("timestamp", given.timestamp.map(Json::from)),
        ("type", short(&given.kind)),
        ("user_id", short(&given.user_id)),
        ("app_id", short(&given.app_id)),
        ("cluster_id", short(&given.cluster_id)),
    ];
    let present = all
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)));
    let present: Map<String, Json> = present.collect();
    match present.is_empty() {
        // RabbitMQ writes this, too.
        true => Json::Array(Vec::new()),
        false => Json::Object(present),
    }
}

/// Keeps other bytes than UTF-8 in RabbitMQ's form, since the answer to a get may be their last copy.
pub(super) fn text(bytes: &[u8]) -> Json {
    match std::str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => format!("Not UTF-8, base64 is: {}", STANDARD.encode(bytes)).into(),
    }
}

fn table(entries: &Table) -> Json {
    let entry = |(key, value): (ShortString, Value)| {
        let key = String::from_utf8_lossy(key.bytes()).into_owned();
        (key, json(value))
    };
    Json::Object(entries.iter().map(entry).collect())
}

fn json(value: Value) -> Json {
    match value {
        Value::String(bytes) | Value::Bytes(bytes) => text(&bytes),
        Value::Array(array) => array.iter().map(json).collect(),
        Value::Table(entries) => table(&entries),
        scalar => argument_json(scalar),
    }
}
