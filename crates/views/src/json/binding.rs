//! Bindings as JSON.

use serde_json::{Value, json};
use ticketrail_client::HeaderValue;
use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::{Binding, HeaderMatch, HeadersMatch};

use super::message::{header_json, header_text};

/// The `type` of a header condition that matches any value.
pub const ANY_VALUE: &str = "any";

/// A binding as JSON: what it matches, and its destination.
pub fn json(binding: &Binding) -> Value {
    let (queue, to_exchange) = destination(binding);
    let wanted = binding.headers.iter().map(|header| {
        let value = value(header);
        json!({
            "key": header.key,
            "any_value": value.is_none(),
            "value": value.as_ref().map(header_json),
        })
    });
    json!({
        "exchange": binding.exchange,
        "queue": queue,
        "to_exchange": to_exchange,
        "routing_key": binding.routing_key,
        "headers": wanted.collect::<Vec<_>>(),
        "match": match_word(binding),
        "filter": super::text(&binding.filter),
    })
}

/// Like `json`, with the binding's labels, for calls that return them.
pub fn with_labels(binding: &Binding) -> Value {
    let mut object = json(binding);
    object["labels"] = json!(binding.labels);
    object
}

/// A binding as JSON for the web console: with its labels, and each header value also as `text` with its `type`. Browsers round large
/// numbers, but the console needs the exact values to refer to the binding later.
pub fn exact(binding: &Binding) -> Value {
    let mut object = with_labels(binding);
    for (place, header) in binding.headers.iter().enumerate() {
        let value = value(header);
        let told = &mut object["headers"][place];
        told["type"] = value.as_ref().map_or(ANY_VALUE, type_word).into();
        told["text"] = value.as_ref().map(header_text).unwrap_or_default().into();
    }
    object
}

/// The name of a header value's type, as the web console uses it.
pub fn type_word(value: &HeaderValue) -> &'static str {
    match value {
        HeaderValue::Text(_) => "text",
        HeaderValue::Integer(_) => "integer",
        HeaderValue::Real(_) => "real",
        HeaderValue::Boolean(_) => "boolean",
        HeaderValue::Bytes(_) => "bytes",
        HeaderValue::Time(_) => "time",
    }
}

/// The value that a header must have; `None` if any value matches.
pub fn value(header: &HeaderMatch) -> Option<HeaderValue> {
    let value = header.value.clone()?.value?;
    Some(value.into())
}

/// `all` or `any`: how many of the binding's headers a message must have.
pub fn match_word(binding: &Binding) -> &'static str {
    match binding.r#match() {
        HeadersMatch::Unspecified | HeadersMatch::All => "all",
        HeadersMatch::Any => "any",
    }
}

/// A binding's destination, as (queue, exchange). At most one of the two is set.
pub(crate) fn destination(binding: &Binding) -> (Option<&str>, Option<&str>) {
    match &binding.destination {
        Some(Destination::Queue(queue)) => (Some(queue), None),
        Some(Destination::ToExchange(exchange)) => (None, Some(exchange)),
        None => (None, None),
    }
}
