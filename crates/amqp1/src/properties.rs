//! Application properties. Each is stored as the nearest kind of header, so that every client can read it and filters can compare it.
//! Its label is the letter of AMQP 0-9-1 for the type, where that has one.

use bytes::Bytes;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value as Stored;

use crate::wire::{Reader, Value};

/// The label of a value that is stored in its encoding.
const ENCODED: &str = "amqp1";
/// The years 1 to 9999, beyond which protobuf has no timestamps.
const TIMES_MS: std::ops::Range<i64> = -62_135_596_800_000..253_402_300_800_000;

pub(crate) fn store(key: String, value: Value) -> v1::Header {
    let (stored, label) = match value {
        Value::Null => (Stored::Bytes(Bytes::new()), "V"),
        Value::Bool(flag) => (Stored::Boolean(flag), ""),
        Value::Ubyte(it) => (Stored::Integer(it.into()), "B"),
        Value::Ushort(it) => (Stored::Integer(it.into()), "u"),
        Value::Uint(it) => (Stored::Integer(it.into()), "i"),
        Value::Ulong(it) if it <= i64::MAX as u64 => (Stored::Integer(it as i64), "ulong"),
        Value::Byte(it) => (Stored::Integer(it.into()), "b"),
        Value::Short(it) => (Stored::Integer(it.into()), "s"),
        Value::Int(it) => (Stored::Integer(it.into()), "I"),
        Value::Long(it) => (Stored::Integer(it), ""),
        Value::Float(it) => (Stored::Real(it.into()), "f"),
        Value::Double(it) => (Stored::Real(it), ""),
        Value::Timestamp(ms) if TIMES_MS.contains(&ms) => (Stored::Time(timestamp(ms)), ""),
        Value::Uuid(it) => (Stored::Text(uuid_text(it)), "uuid"),
        Value::Binary(bytes) => (Stored::Bytes(bytes), ""),
        Value::String(text) => (Stored::Text(text), ""),
        Value::Symbol(text) => (Stored::Text(text), "symbol"),
        other => (Stored::Bytes(other.encode()), ENCODED),
    };
    v1::Header {
        key,
        value: Some(stored.into()),
        type_label: label.to_owned(),
    }
}

/// A label counts only if the value fits it, since any client may have written it.
pub(crate) fn restore(stored: Stored, label: &str) -> Value {
    let labelled = match (&stored, label) {
        (_, "") => None,
        (Stored::Bytes(_), "V") => Some(Value::Null),
        (Stored::Bytes(bytes), ENCODED) => Reader::new(bytes.clone()).value().ok(),
        (&Stored::Integer(it), "B") => it.try_into().ok().map(Value::Ubyte),
        (&Stored::Integer(it), "u") => it.try_into().ok().map(Value::Ushort),
        (&Stored::Integer(it), "i") => it.try_into().ok().map(Value::Uint),
        (&Stored::Integer(it), "ulong") => it.try_into().ok().map(Value::Ulong),
        (&Stored::Integer(it), "b") => it.try_into().ok().map(Value::Byte),
        (&Stored::Integer(it), "s") => it.try_into().ok().map(Value::Short),
        (&Stored::Integer(it), "I") => it.try_into().ok().map(Value::Int),
        (&Stored::Real(it), "f") => Some(Value::Float(it as f32)),
        (Stored::Text(text), "uuid") => u128::from_str_radix(&text.replace('-', ""), 16)
            .ok()
            .map(Value::Uuid),
        (Stored::Text(text), "symbol") => Some(Value::symbol(text)),
        _ => None,
    };
    labelled.unwrap_or_else(|| match stored {
        Stored::Text(text) => Value::String(text),
        Stored::Integer(it) => Value::Long(it),
        Stored::Real(it) => Value::Double(it),
        Stored::Boolean(flag) => Value::Bool(flag),
        Stored::Bytes(bytes) => Value::Binary(bytes),
        Stored::Time(time) => Value::Timestamp(milliseconds(time)),
    })
}

/// The protobuf form of milliseconds since 1970.
#[must_use]
pub fn timestamp(ms: i64) -> prost_types::Timestamp {
    prost_types::Timestamp {
        seconds: ms.div_euclid(1_000),
        nanos: ms.rem_euclid(1_000) as i32 * 1_000_000,
    }
}

/// The reverse of [`timestamp`].
#[must_use]
pub fn milliseconds(time: prost_types::Timestamp) -> i64 {
    (time.seconds.saturating_mul(1_000)).saturating_add(i64::from(time.nanos) / 1_000_000)
}

pub(crate) fn uuid_text(uuid: u128) -> String {
    let digits = format!("{uuid:032x}");
    [0..8, 8..12, 12..16, 16..20, 20..32]
        .map(|part| &digits[part])
        .join("-")
}
