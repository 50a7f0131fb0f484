//! The numbers, flags and strings that methods, properties and tables consist of.

use std::fmt;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use super::error::WireError;

/// Up to 255 bytes. Names are UTF-8, but RabbitMQ accepts any bytes in routing keys and in the keys of tables.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct ShortString(Bytes);

impl ShortString {
    const BYTES_MAX: usize = u8::MAX as usize;

    /// Returns `None` for more than 255 bytes.
    pub fn new(bytes: impl Into<Bytes>) -> Option<Self> {
        let bytes = bytes.into();
        (bytes.len() <= Self::BYTES_MAX).then_some(Self(bytes))
    }

    /// A copy of as many characters of `text` as fit.
    pub fn truncated(text: &str) -> Self {
        let ends = 0..=text.len().min(Self::BYTES_MAX);
        let end = ends.rev().find(|end| text.is_char_boundary(*end));
        Self(Bytes::copy_from_slice(&text.as_bytes()[..end.unwrap_or(0)]))
    }

    /// A copy that does not keep the read buffer alive.
    pub fn detached(&self) -> Self {
        Self(Bytes::copy_from_slice(&self.0))
    }

    /// The bytes, without their length.
    pub fn bytes(&self) -> &Bytes {
        &self.0
    }

    /// The text of a name.
    ///
    /// # Errors
    /// [`WireError::NotUtf8`].
    pub fn text(&self) -> Result<&str, WireError> {
        std::str::from_utf8(&self.0).map_err(|_| WireError::NotUtf8)
    }
}

impl fmt::Debug for ShortString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A type with an encoding.
pub(super) trait Field: Sized {
    fn read(reader: &mut Reader) -> Result<Self, WireError>;
    fn write(&self, writer: &mut Writer<'_>);
}

/// Reads fields one after another.
pub(super) struct Reader {
    rest: Bytes,
    /// Adjacent flags share a byte, from its lowest bit on.
    flags: u8,
    /// The next flag's bit in `flags`, or 0 if it begins a byte.
    next_flag: u8,
}

impl Reader {
    pub(super) fn new(rest: Bytes) -> Self {
        Self {
            rest,
            flags: 0,
            next_flag: 0,
        }
    }

    pub(super) fn read<T: Field>(&mut self) -> Result<T, WireError> {
        T::read(self)
    }

    pub(super) fn remaining(&self) -> usize {
        self.rest.len()
    }

    pub(super) fn take(&mut self, length: usize) -> Result<Bytes, WireError> {
        if length > self.rest.len() {
            return Err(WireError::Truncated);
        }
        Ok(self.rest.split_to(length))
    }

    fn take_array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let bytes = *self.rest.first_chunk().ok_or(WireError::Truncated)?;
        self.rest.advance(N);
        self.next_flag = 0;
        Ok(bytes)
    }
}

/// Appends fields to a buffer.
pub(super) struct Writer<'a> {
    out: &'a mut BytesMut,
    /// The next flag's bit in the last byte, or 0 if it begins a byte.
    next_flag: u8,
}

impl<'a> Writer<'a> {
    pub(super) fn new(out: &'a mut BytesMut) -> Self {
        Self { out, next_flag: 0 }
    }

    pub(super) fn write(&mut self, field: &impl Field) -> &mut Self {
        field.write(self);
        self
    }

    pub(super) fn put(&mut self, bytes: &[u8]) -> &mut Self {
        self.out.put_slice(bytes);
        self.next_flag = 0;
        self
    }
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl Field for $number {
            fn read(reader: &mut Reader) -> Result<Self, WireError> {
                reader.take_array().map(Self::from_be_bytes)
            }

            fn write(&self, writer: &mut Writer<'_>) {
                writer.put(&self.to_be_bytes());
            }
        }
    )*};
}

numbers!(u8, u16, u32, u64, i8, i16, i32, i64, f32, f64);

impl Field for bool {
    fn read(reader: &mut Reader) -> Result<Self, WireError> {
        if reader.next_flag == 0 {
            (reader.flags, reader.next_flag) = (reader.read()?, 1);
        }
        let is_set = reader.flags & reader.next_flag != 0;
        reader.next_flag <<= 1;
        Ok(is_set)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        if writer.next_flag == 0 {
            writer.put(&[0]).next_flag = 1;
        }
        if *self {
            *writer.out.last_mut().expect("the flags have a byte") |= writer.next_flag;
        }
        writer.next_flag <<= 1;
    }
}

impl Field for ShortString {
    fn read(reader: &mut Reader) -> Result<Self, WireError> {
        let length: u8 = reader.read()?;
        reader.take(length.into()).map(Self)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.write(&(self.0.len() as u8)).put(&self.0);
    }
}

/// A long string.
impl Field for Bytes {
    fn read(reader: &mut Reader) -> Result<Self, WireError> {
        let length: u32 = reader.read()?;
        reader.take(length as usize)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        let length = u32::try_from(self.len()).expect("no message has 4 GiB");
        writer.write(&length).put(self);
    }
}
