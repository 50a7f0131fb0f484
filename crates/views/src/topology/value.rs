//! The values of settings in a file: the same as on the command line.

use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use crate::settings::{
    MaxDeliveries, OrNone, Wait, parse_duration_or_none, parse_max_bytes, parse_max_deliveries,
    parse_max_messages, parse_rate, parse_wait,
};
use crate::text::units::parse_duration;

pub(super) fn duration<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    typed(from, parse_duration)
}

pub(super) fn max_deliveries<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<MaxDeliveries>, D::Error> {
    typed(from, parse_max_deliveries)
}

pub(super) fn duration_or_none<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<OrNone<Duration>>, D::Error> {
    typed(from, parse_duration_or_none)
}

pub(super) fn max_messages<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<OrNone<u64>>, D::Error> {
    typed(from, parse_max_messages)
}

pub(super) fn max_bytes<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<OrNone<u64>>, D::Error> {
    typed(from, parse_max_bytes)
}

pub(super) fn messages_per_second<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<OrNone<f64>>, D::Error> {
    typed(from, parse_rate)
}

pub(super) fn wait<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Wait>, D::Error> {
    typed(from, parse_wait)
}

/// A value as it is typed on the command line, where a number needs no quotes.
pub(super) fn typed<'de, D: Deserializer<'de>, T>(
    from: D,
    parse: fn(&str) -> Result<T, String>,
) -> Result<Option<T>, D::Error> {
    let text = match Value::deserialize(from)? {
        Value::String(text) => text,
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        _ => return Err(D::Error::custom("this must be text in quotes, or a number")),
    };
    parse(&text).map(Some).map_err(D::Error::custom)
}
