//! Applies a user's corrections to a dead letter before it is sent again.

use std::collections::BTreeSet;
use std::mem::{Discriminant, discriminant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ticketrail_client::{Bytes, HeaderValue, Message, proto};

/// Returns the message with the new body and headers. A text for an existing header gets that header's type, if it parses.
///
/// The TTL and the delay are cleared: the cluster copies them from the original, and a node of release 0.2.0 would restart them.
/// A tombstone that gets a body becomes an ordinary message.
///
/// # Errors
/// The name of a header that should be removed but does not exist.
pub fn changed(
    mut message: proto::Message,
    body: Option<Bytes>,
    headers: impl IntoIterator<Item = (String, HeaderValue)>,
    removed: &BTreeSet<String>,
) -> Result<proto::Message, String> {
    message.body = body.unwrap_or(message.body);
    if let Some(properties) = &mut message.properties {
        (properties.ttl, properties.delay, properties.deliver_at) = (None, None, None);
        if let Some(extra) = &mut properties.extra {
            extra.tombstone &= message.body.is_empty();
        }
    }
    for key in removed {
        let before = message.headers.len();
        message.headers.retain(|header| header.key != *key);
        if message.headers.len() == before {
            return Err(key.clone());
        }
    }
    let before = Message::from(message.clone());
    let new = headers.into_iter();
    let new = new.fold(Message::default(), |new, (key, value)| {
        let old = before.headers().find(|(known, _)| *known == key);
        let kept = match (&old, &value) {
            (Some((_, old)), HeaderValue::Text(text)) => of_type(old, text),
            _ => None,
        };
        new.header(key, kept.unwrap_or(value))
    });
    for header in proto::Message::from(new).headers {
        let mut known = message.headers.iter_mut();
        match known.find(|known| known.key == header.key) {
            Some(known) if kind_of(known) == kind_of(&header) => known.value = header.value,
            // A type label does not apply to another kind of value.
            Some(known) => *known = header,
            None => message.headers.push(header),
        }
    }
    Ok(message)
}

fn kind_of(header: &proto::Header) -> Option<Discriminant<proto::header_value::Value>> {
    header.value.as_ref()?.value.as_ref().map(discriminant)
}

/// Parses a text as a value of the same type as `old`; `None` if it is not such a value.
pub fn of_type(old: &HeaderValue, text: &str) -> Option<HeaderValue> {
    match old {
        HeaderValue::Text(_) => Some(HeaderValue::Text(text.to_owned())),
        // Accept only text that round-trips: as an integer, `007` would lose its leading zeros.
        HeaderValue::Integer(_) => {
            let number = text.parse().ok();
            let number = number.filter(|number: &i64| number.to_string() == text);
            number.map(HeaderValue::Integer)
        }
        HeaderValue::Real(_) => text.parse().ok().map(HeaderValue::Real),
        HeaderValue::Boolean(_) => {
            let word = text.to_ascii_lowercase();
            word.parse().ok().map(HeaderValue::Boolean)
        }
        HeaderValue::Bytes(_) => {
            let bytes = STANDARD.decode(text).ok();
            bytes.map(|bytes| HeaderValue::Bytes(bytes.into()))
        }
        HeaderValue::Time(_) => text.parse().ok().map(HeaderValue::Time),
    }
}

/// The type of a header's value, for people.
pub fn type_name(value: &HeaderValue) -> &'static str {
    match value {
        HeaderValue::Text(_) => "text",
        HeaderValue::Integer(_) => "a whole number",
        HeaderValue::Real(_) => "a number",
        HeaderValue::Boolean(_) => "true or false",
        HeaderValue::Bytes(_) => "bytes in base64",
        HeaderValue::Time(_) => "a time",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::message::header_text;

    #[test]
    fn a_value_keeps_its_type_where_it_fits() {
        for (value, unfit) in [
            (HeaderValue::Integer(i64::MAX), "007"),
            (HeaderValue::Real(10.0), "ten"),
            (HeaderValue::Boolean(false), "no"),
            (HeaderValue::Bytes(vec![0, 255].into()), "no base64"),
            (HeaderValue::Time(prost_types::Timestamp::default()), "noon"),
        ] {
            assert_eq!(of_type(&value, unfit), None);
            assert_eq!(of_type(&value, &header_text(&value)), Some(value));
        }
        assert_eq!(of_type(&"12".into(), "13"), Some("13".into()));
    }
}
