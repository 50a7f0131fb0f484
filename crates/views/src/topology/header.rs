//! Header values in a topology file: plain TOML values, or an inline table for those that TOML cannot express.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use ticketrail_client::HeaderValue;
use toml::{Table, Value};

const MUST: &str = "the value of a header is text in quotes, a number, true or false; or { exists = true } for any value, \
                    { time = \"2026-01-31T12:00:00Z\" }, or { base64 = \"/wA=\" } for bytes";

/// The value that a header must have; `None` if any value matches.
#[derive(Debug)]
pub(super) struct HeaderCondition(pub(super) Option<HeaderValue>);

impl<'de> Deserialize<'de> for HeaderCondition {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let value = match Value::deserialize(from)? {
            Value::String(text) => Some(HeaderValue::Text(text)),
            Value::Integer(number) => Some(HeaderValue::Integer(number)),
            Value::Float(number) => Some(HeaderValue::Real(number)),
            Value::Boolean(boolean) => Some(HeaderValue::Boolean(boolean)),
            Value::Datetime(time) => time.to_string().parse().ok().map(HeaderValue::Time),
            Value::Table(table) if is_any(&table) => return Ok(Self(None)),
            Value::Table(table) => time_or_bytes(&table),
            Value::Array(_) => None,
        };
        Ok(Self(Some(value.ok_or_else(|| D::Error::custom(MUST))?)))
    }
}

fn is_any(table: &Table) -> bool {
    table.len() == 1 && table.get("exists") == Some(&Value::Boolean(true))
}

fn time_or_bytes(table: &Table) -> Option<HeaderValue> {
    let (name, value) = table.iter().next().filter(|_| table.len() == 1)?;
    let text = value.as_str()?;
    match name.as_str() {
        "time" => text.parse().ok().map(HeaderValue::Time),
        "base64" => {
            let bytes = STANDARD.decode(text).ok()?;
            Some(HeaderValue::Bytes(bytes.into()))
        }
        _ => None,
    }
}

/// A header value as it is written in a file.
pub(super) fn written(value: Option<HeaderValue>) -> Value {
    let table_of = |name: &str, value| Value::Table(Table::from_iter([(name.to_owned(), value)]));
    match value {
        None => table_of("exists", Value::Boolean(true)),
        Some(HeaderValue::Text(text)) => Value::String(text),
        Some(HeaderValue::Integer(number)) => Value::Integer(number),
        Some(HeaderValue::Real(number)) => Value::Float(number),
        Some(HeaderValue::Boolean(boolean)) => Value::Boolean(boolean),
        Some(HeaderValue::Time(time)) => table_of("time", Value::String(time.to_string())),
        Some(HeaderValue::Bytes(bytes)) => table_of("base64", STANDARD.encode(bytes).into()),
    }
}
