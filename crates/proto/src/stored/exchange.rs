//! The stored form of exchanges and bindings, and access to the message headers that bindings match on.

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::exchange::Headers;
use ticketrail_core::filter::{self, FieldValues};
use ticketrail_core::row::{BindingRow, ExchangeRow, RouteTarget};
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeType, HeaderMatch, MessageHeaders,
};

use super::bodies::Bodies;
use super::command::StoredCommand;
use super::field::{Decoded, Field, convert};
use super::filter::field_values;
use super::message::{content_digest, decode_message};
use crate::{store, v1};

convert! {
    enum ExchangeType => store::ExchangeType as "ExchangeType" { Direct, Fanout, Topic, Headers }
}
convert! {
    struct Binding => store::Binding { exchange, to, rule }
    struct BindingRule => store::BindingRule { key, headers, any, filter }
    struct HeaderMatch => store::HeaderMatch { name, value }

    struct ExchangeRow => store::ExchangeRow {
        namespace, name, kind => r#type, alternate => alternate_id, alternate_name, auto_delete,
        rabbitmq_rules, next_binding, unroutable, created_at => created_at_ms,
    }
    struct BindingRow => store::BindingRow { to, rule }
}
convert! {
    oneof Destination => store::binding::To { Queue, Exchange => ToExchange }
    oneof Destination => store::replace_bindings::To { Queue, Exchange => ToExchange }
    oneof RouteTarget => store::binding_row::To { Queue => QueueId, Exchange => ExchangeId }
}

/// The bytes by which a header's value is compared: equal values of one type have equal bytes. None for a value without a kind,
/// and for NaN, which equals nothing.
#[must_use]
pub fn header_value_bytes(value: &v1::HeaderValue) -> Option<Vec<u8>> {
    use v1::header_value::Value;
    match value.value.as_ref()? {
        Value::Real(real) if real.is_nan() => None,
        // `0.0` and `-0.0` are equal but encode differently, so encode both as `0.0`.
        Value::Real(0.0) => Some(v1::HeaderValue::from(Value::Real(0.0)).encode_to_vec()),
        _ => Some(value.encode_to_vec()),
    }
}

/// Decodes the bytes that `header_value_bytes` returned.
#[must_use]
pub fn header_value_of(bytes: &[u8]) -> Option<v1::HeaderValue> {
    v1::HeaderValue::decode(bytes).ok()
}

/// Provides the headers of an entry's messages. An undecodable message is treated as having none. That should not happen, since a node
/// encoded it, and the error surfaces when the message is read for a consumer.
impl MessageHeaders for Bodies {
    fn headers(&self, place: u32, item: u32) -> Headers {
        headers_of(self.get(place, item).map(|stored| stored.message.clone()))
    }

    fn field(&self, place: u32, item: u32, field: &filter::Field) -> FieldValues {
        field_of(self.get(place, item).map(|it| it.message.clone()), field)
    }

    fn content(&self, place: u32, item: u32) -> u64 {
        let stored = self.get(place, item);
        let message = stored.and_then(|stored| decode_message(stored.message.clone()).ok());
        content_digest(&message.unwrap_or_default())
    }
}

/// The headers of the messages of a command that is in no entry yet.
impl MessageHeaders for StoredCommand {
    fn headers(&self, _: u32, item: u32) -> Headers {
        headers_of(self.messages.get(item as usize).cloned())
    }

    fn field(&self, _: u32, item: u32, field: &filter::Field) -> FieldValues {
        field_of(self.messages.get(item as usize).cloned(), field)
    }
}

fn field_of(message: Option<Bytes>, field: &filter::Field) -> FieldValues {
    let message = message.and_then(|message| decode_message(message).ok());
    field_values(&message.unwrap_or_default(), field)
}

fn headers_of(message: Option<Bytes>) -> Headers {
    let message = message.and_then(|message| decode_message(message).ok());
    let headers = message.map(|message| message.headers).unwrap_or_default();
    // Empty bytes stand for a value without a type, and equal nothing that a binding can ask for.
    let header = |header: v1::Header| {
        let value = header.value.as_ref().and_then(header_value_bytes);
        (header.key, value.unwrap_or_default())
    };
    headers.into_iter().map(header).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use v1::header_value::Value;

    fn bytes(value: Value) -> Option<Vec<u8>> {
        header_value_bytes(&value.into())
    }

    #[test]
    fn equal_values_have_equal_bytes_and_types_differ() {
        assert_eq!(bytes(Value::Real(0.0)), bytes(Value::Real(-0.0)));
        assert_ne!(
            bytes(Value::Text("5".into())),
            bytes(Value::Bytes(Bytes::from_static(b"5")))
        );
        assert_ne!(bytes(Value::Integer(1)), bytes(Value::Boolean(true)));
        assert_eq!(bytes(Value::Real(f64::NAN)), None);
        let text = Value::Text("größe".into());
        let stored = bytes(text.clone()).unwrap();
        assert_eq!(header_value_of(&stored), Some(text.into()));
    }
}
