//! Tables and arrays, with the value types of RabbitMQ's errata to the specification.
//!
//! Both stay encoded, and are checked once when they are read. So they take no more memory than their frame, and keep their exact bytes.

use std::{fmt, iter};

use bytes::{Bytes, BytesMut};

use super::error::WireError;
use super::field::{Field, Reader, ShortString, Writer};
use crate::limits::NESTING_MAX;

/// Keys and values, in the sender's order. A key may occur more than once. Tables are equal if their bytes are.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Table(Bytes);

/// Values, which may differ in type.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Array(Bytes);

/// A value in a table or an array.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "most variants are named after their type")]
pub enum Value {
    Bool(bool),
    I8(i8),
    U8(u8),
    I16(i16),
    U16(u16),
    I32(i32),
    U32(u32),
    I64(i64),
    F32(f32),
    F64(f64),
    /// `digits`, of which `scale` follow the decimal point.
    Decimal {
        scale: u8,
        digits: i32,
    },
    /// Usually UTF-8, but some clients send any bytes this way.
    String(Bytes),
    Bytes(Bytes),
    /// Seconds since 1970.
    Timestamp(u64),
    Array(Array),
    Table(Table),
    Null,
}

const CHECKED: &str = "it was checked when it was read";

impl Table {
    /// The entries, in order.
    pub fn iter(&self) -> impl Iterator<Item = (ShortString, Value)> + use<> {
        self.with_letters().map(|(key, _, value)| (key, value))
    }

    /// Like [`Self::iter`], with the letter of each value's type. `l` and `L` are the same [`Value`], but py-amqp reads only `L` as signed.
    pub(crate) fn with_letters(&self) -> impl Iterator<Item = (ShortString, u8, Value)> + use<> {
        items(self.0.clone(), read_entry).map(|entry| entry.expect(CHECKED))
    }

    /// The reverse of [`Self::with_letters`]. The letter only chooses between `l` and `L`.
    pub(crate) fn from_letters(
        entries: impl Iterator<Item = (ShortString, Option<u8>, Value)>,
    ) -> Self {
        let mut out = BytesMut::new();
        let mut writer = Writer::new(&mut out);
        for (key, letter, value) in entries {
            writer.write(&key);
            match (letter, value) {
                (Some(b'L'), Value::I64(number)) => _ = writer.put(b"L").write(&number),
                (_, value) => value.write(&mut writer),
            }
        }
        Self(out.freeze())
    }

    /// The value of the first entry with this key.
    pub fn get(&self, key: &str) -> Option<Value> {
        let mut entries = self.iter();
        entries.find_map(|(found, value)| (found.bytes() == key).then_some(value))
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn check(&self, depth: usize) -> Result<(), WireError> {
        items(self.0.clone(), read_entry).try_for_each(|entry| entry?.2.check(depth))
    }
}

impl Array {
    /// The values, in order.
    pub fn iter(&self) -> impl Iterator<Item = Value> + use<> {
        items(self.0.clone(), Value::read_unchecked).map(|value| value.expect(CHECKED))
    }

    fn check(&self, depth: usize) -> Result<(), WireError> {
        items(self.0.clone(), Value::read_unchecked).try_for_each(|value| value?.check(depth))
    }
}

fn items<T>(bytes: Bytes, read: fn(&mut Reader) -> T) -> impl Iterator<Item = T> {
    let mut reader = Reader::new(bytes);
    iter::from_fn(move || (reader.remaining() > 0).then(|| read(&mut reader)))
}

fn read_entry(reader: &mut Reader) -> Result<(ShortString, u8, Value), WireError> {
    let (key, letter) = (reader.read()?, reader.read()?);
    Ok((key, letter, Value::read_as(letter, reader)?))
}

impl Value {
    /// The encoding that follows the letter of the value's type.
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        self.write(&mut Writer::new(&mut out));
        out.freeze().slice(1..)
    }

    /// The reverse of [`Self::encode`], for a value of a top-level table. `None` unless `bytes` is exactly one valid value.
    pub(crate) fn decode(letter: u8, bytes: Bytes) -> Option<Self> {
        let mut reader = Reader::new(bytes);
        let value = Self::read_as(letter, &mut reader).ok()?;
        (reader.remaining() == 0 && value.check(1).is_ok()).then_some(value)
    }

    /// Reads a value, without looking into a table or an array.
    fn read_unchecked(reader: &mut Reader) -> Result<Self, WireError> {
        Self::read_as(reader.read()?, reader)
    }

    fn read_as(letter: u8, reader: &mut Reader) -> Result<Self, WireError> {
        Ok(match letter {
            b't' => Self::Bool(reader.read::<u8>()? != 0),
            b'b' => Self::I8(reader.read()?),
            b'B' => Self::U8(reader.read()?),
            b's' => Self::I16(reader.read()?),
            b'u' => Self::U16(reader.read()?),
            b'I' => Self::I32(reader.read()?),
            b'i' => Self::U32(reader.read()?),
            // The errata have only `l`, but RabbitMQ also accepts the specification's `L`.
            b'l' | b'L' => Self::I64(reader.read()?),
            b'f' => Self::F32(reader.read()?),
            b'd' => Self::F64(reader.read()?),
            b'D' => Self::Decimal {
                scale: reader.read()?,
                digits: reader.read()?,
            },
            b'S' => Self::String(reader.read()?),
            b'x' => Self::Bytes(reader.read()?),
            b'T' => Self::Timestamp(reader.read()?),
            b'A' => Self::Array(Array(reader.read()?)),
            b'F' => Self::Table(Table(reader.read()?)),
            b'V' => Self::Null,
            other => return Err(WireError::UnknownValueType(other)),
        })
    }

    /// Checks the contents of a value that is inside `depth` tables and arrays.
    fn check(&self, depth: usize) -> Result<(), WireError> {
        match self {
            Self::Table(_) | Self::Array(_) if depth == NESTING_MAX => {
                Err(WireError::NestedTooDeeply)
            }
            Self::Table(table) => table.check(depth + 1),
            Self::Array(array) => array.check(depth + 1),
            _ => Ok(()),
        }
    }

    fn write(&self, writer: &mut Writer<'_>) {
        match self {
            Self::Bool(value) => writer.put(b"t").write(value),
            Self::I8(value) => writer.put(b"b").write(value),
            Self::U8(value) => writer.put(b"B").write(value),
            Self::I16(value) => writer.put(b"s").write(value),
            Self::U16(value) => writer.put(b"u").write(value),
            Self::I32(value) => writer.put(b"I").write(value),
            Self::U32(value) => writer.put(b"i").write(value),
            Self::I64(value) => writer.put(b"l").write(value),
            Self::F32(value) => writer.put(b"f").write(value),
            Self::F64(value) => writer.put(b"d").write(value),
            Self::Decimal { scale, digits } => writer.put(b"D").write(scale).write(digits),
            Self::String(value) => writer.put(b"S").write(value),
            Self::Bytes(value) => writer.put(b"x").write(value),
            Self::Timestamp(value) => writer.put(b"T").write(value),
            Self::Array(array) => writer.put(b"A").write(&array.0),
            Self::Table(table) => writer.put(b"F").write(table),
            Self::Null => writer.put(b"V"),
        };
    }
}

impl Field for Table {
    fn read(reader: &mut Reader) -> Result<Self, WireError> {
        let table = Self(reader.read()?);
        table.check(1)?;
        Ok(table)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.write(&self.0);
    }
}

impl FromIterator<(ShortString, Value)> for Table {
    fn from_iter<I: IntoIterator<Item = (ShortString, Value)>>(entries: I) -> Self {
        let mut out = BytesMut::new();
        for (key, value) in entries {
            value.write(Writer::new(&mut out).write(&key));
        }
        Self(out.freeze())
    }
}

impl FromIterator<Value> for Array {
    fn from_iter<I: IntoIterator<Item = Value>>(values: I) -> Self {
        let mut out = BytesMut::new();
        for value in values {
            value.write(&mut Writer::new(&mut out));
        }
        Self(out.freeze())
    }
}

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl fmt::Debug for Array {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}
