//! Decodes requests. No length or count is trusted before it is checked against the bytes that are left.

use bytes::{Buf, Bytes};

use super::{Request, Topic};
use crate::limits::ITEMS_MAX;

/// Why a request cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Malformed {
    #[error("it ends before its last field")]
    Truncated,
    #[error("a length or a count is impossible")]
    Length,
    #[error("a required field is null")]
    Null,
    #[error("a string is not UTF-8")]
    Text,
    #[error("it lists more than {ITEMS_MAX} topics, partitions or other items; split it")]
    TooManyItems,
}

/// The part of a request's header that is the same in all versions.
#[derive(Clone)]
pub(crate) struct Header {
    pub(crate) key: i16,
    pub(crate) version: i16,
    pub(crate) correlation_id: i32,
    pub(crate) client_id: Bytes,
    /// The rest of the frame.
    pub(crate) rest: Bytes,
}

impl Header {
    /// Reads the header of a frame that comes without its length.
    pub(crate) fn of(frame: Bytes) -> Result<Self, Malformed> {
        let mut reader = Reader {
            bytes: frame,
            version: 0,
            is_flexible: false,
            items_left: 0,
        };
        Ok(Self {
            key: reader.read()?,
            version: reader.read()?,
            correlation_id: reader.read()?,
            client_id: reader.string_bytes()?.unwrap_or_default(),
            rest: reader.bytes,
        })
    }

    /// Decodes the request, and counts its items. Bytes behind it are ignored, as by Kafka: librdkafka sends some.
    pub(crate) fn request<R: Request>(&self, items_max: usize) -> Result<(R, usize), Malformed> {
        let mut reader = Reader {
            bytes: self.rest.clone(),
            version: self.version,
            is_flexible: self.version >= R::API.flexible_from,
            items_left: items_max,
        };
        reader.skip_tags()?;
        Ok((reader.read()?, items_max - reader.items_left))
    }
}

pub(crate) trait Decode: Sized {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed>;
}

pub(crate) struct Reader {
    bytes: Bytes,
    pub(super) version: i16,
    is_flexible: bool,
    items_left: usize,
}

impl Reader {
    pub(super) fn read<T: Decode>(&mut self) -> Result<T, Malformed> {
        T::decode(self)
    }

    pub(super) fn skip_tags(&mut self) -> Result<(), Malformed> {
        if self.is_flexible {
            for _ in 0..self.varint()? {
                self.count_items(1)?;
                let (_tag, length) = (self.varint()?, self.varint()?);
                let length = self.fitting(length)?;
                self.bytes.advance(length);
            }
        }
        Ok(())
    }

    fn varint(&mut self) -> Result<i64, Malformed> {
        let mut value = 0;
        for shift in [0, 7, 14, 21, 28] {
            let byte: i8 = self.read()?;
            value |= i64::from(byte & 0x7f) << shift;
            if byte >= 0 {
                return Ok(value);
            }
        }
        Err(Malformed::Length)
    }

    /// A length or a count, which is a `Fixed` before the flexible versions. `None` is null.
    fn length<Fixed: Decode + Into<i64>>(&mut self) -> Result<Option<usize>, Malformed> {
        let length = match self.is_flexible {
            true => self.varint()? - 1,
            false => self.read::<Fixed>()?.into(),
        };
        (length != -1).then(|| self.fitting(length)).transpose()
    }

    fn fitting(&self, length: i64) -> Result<usize, Malformed> {
        let length = usize::try_from(length).ok();
        length
            .filter(|it| *it <= self.bytes.len())
            .ok_or(Malformed::Length)
    }

    fn count_items(&mut self, count: usize) -> Result<(), Malformed> {
        let left = self.items_left.checked_sub(count);
        self.items_left = left.ok_or(Malformed::TooManyItems)?;
        Ok(())
    }

    fn string_bytes(&mut self) -> Result<Option<Bytes>, Malformed> {
        match self.length::<i16>()? {
            // A client of an older version may be told this string, with a length of two bytes.
            Some(length) if length > i16::MAX as usize => Err(Malformed::Length),
            length => Ok(length.map(|it| self.bytes.split_to(it))),
        }
    }
}

macro_rules! decode_numbers {
    ($($type:ty: $get:ident),*) => {$(
        impl Decode for $type {
            fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
                reader.bytes.$get().map_err(|_| Malformed::Truncated)
            }
        }
    )*};
}

decode_numbers!(i8: try_get_i8, i16: try_get_i16, i32: try_get_i32, i64: try_get_i64, u128: try_get_u128);

impl Decode for bool {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
        Ok(reader.read::<i8>()? != 0)
    }
}

impl Decode for Option<String> {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
        let text = |bytes: Bytes| String::from_utf8(bytes.to_vec()).map_err(|_| Malformed::Text);
        reader.string_bytes()?.map(text).transpose()
    }
}

impl Decode for String {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
        reader.read::<Option<Self>>()?.ok_or(Malformed::Null)
    }
}

/// A slice of the frame. Null is read as empty.
impl Decode for Bytes {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
        let length = reader.length::<i32>()?.unwrap_or(0);
        Ok(reader.bytes.split_to(length))
    }
}

impl<T: Decode> Decode for Option<Vec<T>> {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
        let Some(count) = reader.length::<i32>()? else {
            return Ok(None);
        };
        reader.count_items(count)?;
        let mut items = Vec::with_capacity(count);
        for _ in 0..count {
            items.push(reader.read()?);
        }
        Ok(Some(items))
    }
}

impl<T: Decode> Decode for Vec<T> {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
        reader.read::<Option<Self>>()?.ok_or(Malformed::Null)
    }
}

impl<P: Decode> Decode for Topic<P> {
    fn decode(reader: &mut Reader) -> Result<Self, Malformed> {
        let (name, partitions) = (reader.read()?, reader.read()?);
        reader.skip_tags()?;
        Ok(Self { name, partitions })
    }
}
