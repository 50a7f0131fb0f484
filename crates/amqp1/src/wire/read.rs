//! Reads values. No length is believed before its bytes are there.

use bytes::{Buf as _, Bytes};

use super::{Map, Value};
use crate::limits::{AMQP1_NESTING_MAX, AMQP1_VALUES_MAX};

/// What is wrong with the bytes.
pub(crate) type Result<T> = std::result::Result<T, &'static str>;

const SHORT: &str = "a value is longer than what contains it";

pub(crate) struct Reader {
    pub(crate) bytes: Bytes,
    values_left: usize,
}

impl Reader {
    pub(crate) fn new(bytes: Bytes) -> Self {
        // The elements of an array may take no bytes, and each takes memory.
        let values_left = AMQP1_VALUES_MAX.min(bytes.len() + 256);
        Self { bytes, values_left }
    }

    pub(crate) fn value(&mut self) -> Result<Value> {
        self.nested(0)
    }

    /// Reads the descriptor of the next value, and leaves what it describes.
    pub(crate) fn descriptor(&mut self) -> Result<u64> {
        if let [0, 0x53, code, ..] = self.bytes[..] {
            self.bytes.advance(3);
            return Ok(code.into());
        }
        let code = match self.fixed()? {
            [0] => self.value()?.as_code(),
            _ => None,
        };
        code.ok_or("a frame or a section has no known descriptor")
    }

    /// The bytes of the next value, without its constructor and its size. What is inside is not looked at.
    pub(crate) fn skip(&mut self) -> Result<(u8, Bytes)> {
        let [mut constructor] = self.fixed()?;
        let is_described = constructor == 0;
        while constructor == 0 {
            self.value()?;
            [constructor] = self.fixed()?;
        }
        let content = self.content(constructor)?;
        Ok((if is_described { 0 } else { constructor }, content))
    }

    fn nested(&mut self, depth: usize) -> Result<Value> {
        let (descriptor, constructor) = self.constructor(depth)?;
        self.described(descriptor, constructor, depth)
    }

    fn constructor(&mut self, depth: usize) -> Result<(Option<Value>, u8)> {
        if depth > AMQP1_NESTING_MAX {
            return Err("values are nested more than 32 deep");
        }
        match self.fixed()? {
            [0] => Ok((Some(self.nested(depth + 1)?), self.fixed::<1>()?[0])),
            [constructor] => Ok((None, constructor)),
        }
    }

    fn described(
        &mut self,
        descriptor: Option<Value>,
        constructor: u8,
        depth: usize,
    ) -> Result<Value> {
        self.values_left = (self.values_left.checked_sub(1))
            .ok_or("there are more values than bytes, or more than 20,000")?;
        let value = self.plain(constructor, depth)?;
        Ok(match descriptor {
            Some(descriptor) => Value::Described(Box::new((descriptor, value))),
            None => value,
        })
    }

    fn plain(&mut self, constructor: u8, depth: usize) -> Result<Value> {
        Ok(match constructor {
            0x00 => {
                let descriptor = self.nested(depth + 1)?;
                Value::Described(Box::new((descriptor, self.nested(depth + 1)?)))
            }
            0x40 => Value::Null,
            0x41 | 0x42 => Value::Bool(constructor == 0x41),
            0x43 => Value::Uint(0),
            0x44 => Value::Ulong(0),
            0x45 => Value::List(Vec::new()),
            0x50 => Value::Ubyte(u8::from_be_bytes(self.fixed()?)),
            0x51 => Value::Byte(i8::from_be_bytes(self.fixed()?)),
            0x52 => Value::Uint(u8::from_be_bytes(self.fixed()?).into()),
            0x53 => Value::Ulong(u8::from_be_bytes(self.fixed()?).into()),
            0x54 => Value::Int(i8::from_be_bytes(self.fixed()?).into()),
            0x55 => Value::Long(i8::from_be_bytes(self.fixed()?).into()),
            0x56 => Value::Bool(self.fixed()? != [0]),
            0x60 => Value::Ushort(u16::from_be_bytes(self.fixed()?)),
            0x61 => Value::Short(i16::from_be_bytes(self.fixed()?)),
            0x70 => Value::Uint(u32::from_be_bytes(self.fixed()?)),
            0x71 => Value::Int(i32::from_be_bytes(self.fixed()?)),
            0x72 => Value::Float(f32::from_be_bytes(self.fixed()?)),
            0x80 => Value::Ulong(u64::from_be_bytes(self.fixed()?)),
            0x81 => Value::Long(i64::from_be_bytes(self.fixed()?)),
            0x82 => Value::Double(f64::from_be_bytes(self.fixed()?)),
            0x83 => Value::Timestamp(i64::from_be_bytes(self.fixed()?)),
            0x98 => Value::Uuid(u128::from_be_bytes(self.fixed()?)),
            0x73 | 0x74 | 0x84 | 0x94 => Value::Other(constructor, self.content(constructor)?),
            0xa0 | 0xb0 => Value::Binary(self.content(constructor)?),
            0xa1 | 0xb1 => Value::String(self.text(constructor)?),
            0xa3 | 0xb3 => Value::Symbol(self.text(constructor)?),
            0xc0 | 0xd0 | 0xc1 | 0xd1 | 0xe0 | 0xf0 => {
                let content = self.content(constructor)?;
                let rest = std::mem::replace(&mut self.bytes, content);
                let compound = self.compound(constructor, depth + 1);
                self.bytes = rest;
                compound?
            }
            _ => return Err("a value has an unknown type"),
        })
    }

    fn compound(&mut self, constructor: u8, depth: usize) -> Result<Value> {
        let count = self.size(constructor)?;
        let mut all = Vec::with_capacity(count.min(16));
        if constructor >= 0xe0 {
            // An empty array may lack the constructor of its elements.
            if count > 0 {
                let (descriptor, of_all) = self.constructor(depth)?;
                // Each element gets a copy, so that must be small.
                let is_small = |it: &Value| {
                    it.integer().is_some() || it.text().is_some_and(|it| it.len() < 256)
                };
                if !descriptor.as_ref().is_none_or(is_small) {
                    return Err("an array has a descriptor that is no number or symbol");
                }
                let copied = descriptor
                    .as_ref()
                    .and_then(Value::text)
                    .map_or(0, |it| it.len() / 8);
                for _ in 0..count {
                    self.values_left = self.values_left.saturating_sub(copied);
                    all.push(self.described(descriptor.clone(), of_all, depth)?);
                }
            }
            return Ok(Value::Array(all));
        }
        for _ in 0..count {
            all.push(self.nested(depth)?);
        }
        if constructor & 1 == 0 {
            return Ok(Value::List(all));
        }
        if count % 2 == 1 {
            return Err("a map has a key without a value");
        }
        let mut all = all.into_iter();
        let entries = std::iter::from_fn(|| all.next().zip(all.next()));
        Ok(Value::Map(Map(entries.collect())))
    }

    fn text(&mut self, constructor: u8) -> Result<String> {
        let bytes = self.content(constructor)?;
        let text = str::from_utf8(&bytes).map_err(|_| "a string is not UTF-8")?;
        Ok(text.to_owned())
    }

    /// The upper half of a constructor says how many bytes follow.
    fn content(&mut self, constructor: u8) -> Result<Bytes> {
        let size = match constructor >> 4 {
            0x4 => 0,
            width @ 0x5..=0x9 => 1 << (width - 0x5),
            0xa..=0xf => self.size(constructor)?,
            _ => return Err("a value has an unknown type"),
        };
        match size <= self.bytes.len() {
            true => Ok(self.bytes.split_to(size)),
            false => Err(SHORT),
        }
    }

    fn size(&mut self, constructor: u8) -> Result<usize> {
        Ok(match constructor & 0x10 {
            0 => u8::from_be_bytes(self.fixed()?).into(),
            _ => u32::from_be_bytes(self.fixed()?) as usize,
        })
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        let bytes = *self.bytes.first_chunk().ok_or(SHORT)?;
        self.bytes.advance(N);
        Ok(bytes)
    }
}
