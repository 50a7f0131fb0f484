//! Headers. Each is stored as the nearest kind of `HeaderValue`, so that every client can read it, and bindings match numbers of any
//! width. Its label is the letter of its type, unless the kind implies that.

use bytes::Bytes;
use prost_types::Timestamp;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value as Stored;

use crate::exception::{Code, Exception};
use crate::wire::{ShortString, Table, Value};

/// The end of the year 9999. Protobuf libraries fail on later timestamps, so those are stored as integers.
const TIME_SECONDS_MAX: u64 = 253_402_300_799;

/// The headers of an outgoing message: the key, the letter in the label if there is one, and the value.
pub(super) struct Headers(Vec<(ShortString, Option<u8>, Value)>);

impl Headers {
    pub(super) fn restore(stored: Vec<v1::Header>) -> Self {
        let restore = |header: v1::Header| {
            let stored = header.value?.value?;
            let letter = match header.type_label.as_bytes() {
                &[letter] => Some(letter),
                _ => None,
            };
            let value = letter.and_then(|letter| labelled(letter, &stored));
            let value = value.unwrap_or_else(|| unlabelled(stored));
            Some((short_string(header.key), letter, value))
        };
        Self(stored.into_iter().filter_map(restore).collect())
    }

    pub(super) fn get(&self, key: &str) -> Option<&Value> {
        let mut entries = self.0.iter();
        entries.find_map(|(found, _, value)| (found.bytes() == key).then_some(value))
    }

    pub(super) fn set(&mut self, key: &str, value: Value) {
        self.0.retain(|(found, ..)| found.bytes() != key);
        self.0.push((ShortString::truncated(key), None, value));
    }

    /// `None` if there are no headers.
    pub(super) fn into_table(self) -> Option<Table> {
        (!self.0.is_empty()).then(|| Table::from_letters(self.0.into_iter()))
    }
}

pub(super) fn store(table: &Table) -> Result<Vec<v1::Header>, Exception> {
    let store = |(key, letter, value): (ShortString, u8, Value)| {
        let Ok(key) = key.text() else {
            let text = format!("the name of a header must be UTF-8, it is {key:?}");
            return Err(Exception::new(Code::PreconditionFailed, text));
        };
        let stored = nearest_kind(&value);
        let label = (letter != implied_letter(&stored)).then_some(char::from(letter));
        Ok(v1::Header {
            key: key.to_owned(),
            value: Some(stored.into()),
            type_label: label.map(String::from).unwrap_or_default(),
        })
    };
    table.with_letters().map(store).collect()
}

/// A value as it is stored, and as bindings compare it.
pub(crate) fn header_value(value: &Value) -> v1::HeaderValue {
    nearest_kind(value).into()
}

pub(super) fn is_null(header: &v1::Header) -> bool {
    header.type_label == "V"
}

pub(super) fn text(text: &str) -> Value {
    Value::String(Bytes::copy_from_slice(text.as_bytes()))
}

/// Copies nothing if the text fits, as all stored names and properties do.
pub(super) fn short_string(text: String) -> ShortString {
    match u8::try_from(text.len()) {
        Ok(_) => ShortString::new(text).expect("its length fits"),
        Err(_) => ShortString::truncated(&text),
    }
}

fn nearest_kind(value: &Value) -> Stored {
    match *value {
        Value::Bool(flag) => Stored::Boolean(flag),
        Value::I8(number) => Stored::Integer(number.into()),
        Value::U8(number) => Stored::Integer(number.into()),
        Value::I16(number) => Stored::Integer(number.into()),
        Value::U16(number) => Stored::Integer(number.into()),
        Value::I32(number) => Stored::Integer(number.into()),
        Value::U32(number) => Stored::Integer(number.into()),
        Value::I64(number) => Stored::Integer(number),
        Value::F32(number) => Stored::Real(number.into()),
        Value::F64(number) => Stored::Real(number),
        Value::String(ref bytes) => match std::str::from_utf8(bytes) {
            Ok(text) => Stored::Text(text.to_owned()),
            Err(_) => Stored::Bytes(bytes.clone()),
        },
        Value::Bytes(ref bytes) => Stored::Bytes(bytes.clone()),
        Value::Timestamp(seconds @ ..=TIME_SECONDS_MAX) => Stored::Time(Timestamp {
            seconds: seconds as i64,
            nanos: 0,
        }),
        Value::Timestamp(bits) => Stored::Integer(bits as i64),
        Value::Decimal { .. } | Value::Array(_) | Value::Table(_) | Value::Null => {
            Stored::Bytes(value.encode())
        }
    }
}

/// The letter of the type that [`unlabelled`] chooses.
fn implied_letter(stored: &Stored) -> u8 {
    match stored {
        Stored::Text(_) => b'S',
        Stored::Integer(_) => b'l',
        Stored::Real(_) => b'd',
        Stored::Boolean(_) => b't',
        Stored::Bytes(_) => b'x',
        Stored::Time(_) => b'T',
    }
}

fn unlabelled(stored: Stored) -> Value {
    match stored {
        Stored::Text(text) => Value::String(text.into()),
        Stored::Integer(number) => Value::I64(number),
        Stored::Real(number) => Value::F64(number),
        Stored::Boolean(flag) => Value::Bool(flag),
        Stored::Bytes(bytes) => Value::Bytes(bytes),
        // AMQP has no time before 1970, and its clients fail on one after 9999.
        Stored::Time(time) => match u64::try_from(time.seconds) {
            Ok(seconds @ ..=TIME_SECONDS_MAX) => Value::Timestamp(seconds),
            _ => Value::I64(time.seconds),
        },
    }
}

/// `None` if the value does not fit its label: clients of other protocols may write any label, or change a value and keep its label.
fn labelled(letter: u8, stored: &Stored) -> Option<Value> {
    match (letter, stored) {
        (b'b', &Stored::Integer(number)) => number.try_into().ok().map(Value::I8),
        (b'B', &Stored::Integer(number)) => number.try_into().ok().map(Value::U8),
        (b's', &Stored::Integer(number)) => number.try_into().ok().map(Value::I16),
        (b'u', &Stored::Integer(number)) => number.try_into().ok().map(Value::U16),
        (b'I', &Stored::Integer(number)) => number.try_into().ok().map(Value::I32),
        (b'i', &Stored::Integer(number)) => number.try_into().ok().map(Value::U32),
        (b'T', &Stored::Integer(bits)) => Some(Value::Timestamp(bits as u64)),
        (b'f', &Stored::Real(number)) => {
            let narrow = number as f32;
            (f64::from(narrow) == number || number.is_nan()).then_some(Value::F32(narrow))
        }
        (b'S', Stored::Bytes(bytes)) => Some(Value::String(bytes.clone())),
        (b'D' | b'A' | b'F' | b'V', Stored::Bytes(bytes)) => Value::decode(letter, bytes.clone()),
        _ => None,
    }
}
