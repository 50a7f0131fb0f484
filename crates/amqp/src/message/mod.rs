//! Converts messages between AMQP and the form that all protocols share.
//!
//! An AMQP consumer gets exactly the properties and headers that an AMQP publisher gave, plus the headers that RabbitMQ would add.

mod deaths;
mod headers;
mod properties;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value as Stored;

pub(crate) use self::headers::header_value;
use self::headers::{Headers, short_string};
use crate::exception::{Code, Exception};
use crate::limits::RECORD_KEY_BYTES_MAX;
use crate::wire::{Properties, ShortString, Value};

const GROUP_KEY: &str = "x-group-key";
const DEDUPLICATION_ID: &str = "x-deduplication-id";
/// Repeats the deduplication id in a delivery. A worker that retries a job copies both headers, and its retry must not count as a duplicate.
const DELIVERED_ID: &str = "x-deduplication-delivered";
/// The key of a Kafka record, if it cannot be a [`GROUP_KEY`].
const RECORD_KEY: &str = "x-record-key";
const TOMBSTONE: &str = "x-record-tombstone";

/// A message for `basic.deliver` or `basic.get-ok`.
pub(crate) struct Outgoing {
    pub(crate) exchange: ShortString,
    pub(crate) routing_key: ShortString,
    pub(crate) redelivered: bool,
    pub(crate) properties: Properties,
    pub(crate) body: Bytes,
}

/// Converts a published message. The broker checks its limits.
pub(crate) fn published(properties: &Properties, body: Bytes) -> Result<v1::Message, Exception> {
    let mut stored = properties::store(properties)?;
    let headers = properties.headers.as_ref().map(headers::store);
    let headers = headers.transpose()?.unwrap_or_default();
    // These stay among the headers, since bindings may match them.
    for header in &headers {
        match header.key.as_str() {
            GROUP_KEY => stored.group_key = identifier(header)?,
            DEDUPLICATION_ID => stored.deduplication_id = identifier(header)?,
            _ => {}
        }
    }
    let delivered = headers.iter().find(|header| header.key == DELIVERED_ID);
    let delivered = delivered.and_then(|header| text_of(header.value.as_ref()?));
    if delivered.as_ref() == Some(&stored.deduplication_id) {
        stored.deduplication_id.clear();
    }
    Ok(v1::Message {
        body,
        headers,
        properties: (stored != v1::Properties::default()).then_some(stored),
    })
}

/// Converts a message of a work queue.
pub(crate) fn delivered(delivery: v1::Delivery, has_delivery_limit: bool) -> Outgoing {
    let earlier = i64::from(delivery.delivery_count.saturating_sub(1));
    let is_counted = has_delivery_limit && is_redelivered(&delivery);
    outgoing(
        delivery,
        is_counted.then_some(("x-delivery-count", earlier)),
    )
}

/// Converts a message of a stream.
pub(crate) fn from_stream(read: v1::PeekedMessage) -> Outgoing {
    let delivery = v1::Delivery {
        exchange: read.exchange,
        routing_key: read.routing_key,
        message: read.message,
        deaths: read.deaths,
        arrived_by: read.arrived_by.map(Box::new),
        ..v1::Delivery::default()
    };
    outgoing(delivery, Some(("x-stream-offset", read.offset as i64)))
}

fn is_redelivered(delivery: &v1::Delivery) -> bool {
    delivery.delivered_before || delivery.redelivered_to_session || delivery.delivery_count > 1
}

fn outgoing(delivery: v1::Delivery, added_header: Option<(&str, i64)>) -> Outgoing {
    let redelivered = is_redelivered(&delivery);
    let message = delivery.message.unwrap_or_default();
    let stored = message.properties.unwrap_or_default();
    let mut headers = Headers::restore(message.headers);
    for (key, text) in [
        (GROUP_KEY, &stored.group_key),
        (DEDUPLICATION_ID, &stored.deduplication_id),
    ] {
        if !text.is_empty() && headers.get(key).and_then(spelled).as_ref() != Some(text) {
            headers.set(key, headers::text(text));
        }
    }
    if !stored.deduplication_id.is_empty() {
        headers.set(DELIVERED_ID, headers::text(&stored.deduplication_id));
    }
    if let Some(extra) = &stored.extra {
        if (1..=RECORD_KEY_BYTES_MAX).contains(&extra.key.len()) {
            headers.set(RECORD_KEY, Value::Bytes(extra.key.clone()));
        }
        if extra.tombstone {
            headers.set(TOMBSTONE, Value::Bool(true));
        }
    }
    let mut properties = properties::restore(stored);
    let published = v1::Route {
        exchange: delivery.exchange,
        routing_key: delivery.routing_key,
    };
    if !delivery.deaths.is_empty() {
        let expiration = properties.expiration.take();
        deaths::record(&mut headers, &delivery.deaths, &published, expiration);
    }
    if let Some((key, number)) = added_header {
        headers.set(key, Value::I64(number));
    }
    properties.headers = headers.into_table().or(properties.headers);
    let route = delivery.arrived_by.map_or(published, |route| *route);
    Outgoing {
        exchange: short_string(route.exchange),
        routing_key: short_string(route.routing_key),
        redelivered,
        properties,
        body: message.body,
    }
}

/// A string or a number, as text.
fn spelled(value: &Value) -> Option<String> {
    text_of(&header_value(value))
}

fn text_of(value: &v1::HeaderValue) -> Option<String> {
    match value.value.as_ref()? {
        Stored::Text(text) => Some(text.clone()),
        Stored::Integer(number) => Some(number.to_string()),
        Stored::Real(number) => Some(number.to_string()),
        Stored::Boolean(_) | Stored::Bytes(_) | Stored::Time(_) => None,
    }
}

/// An ordering key or a deduplication id. Null means none.
fn identifier(header: &v1::Header) -> Result<String, Exception> {
    let text = header.value.as_ref().and_then(text_of);
    let text = text.or_else(|| headers::is_null(header).then(String::new));
    text.ok_or_else(|| wrong_type(header, "a UTF-8 string or a number"))
}

fn wrong_type(header: &v1::Header, must: &str) -> Exception {
    let text = format!("the header `{}` must be {must}", header.key);
    Exception::new(Code::PreconditionFailed, text)
}
