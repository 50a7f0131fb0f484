//! The fields of a command, in the loose encoding. Whatever may be null begins with a boolean that says whether it is there.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::Refusal;

use crate::text::{from_java, to_java};

pub(crate) type Result<T> = std::result::Result<T, Refusal>;

pub(crate) const BROKER_ID: u8 = 124;

/// The rest of a frame.
#[derive(Clone)]
pub(crate) struct Fields(pub(crate) Bytes);

pub(crate) fn malformed(why: &str) -> Refusal {
    Refusal::other(format!("malformed OpenWire frame: {why}"))
}

/// A text in either form of UTF-8.
pub(crate) fn utf8(java: &[u8]) -> Result<String> {
    let text = String::from_utf8(from_java(java).into_owned());
    text.map_err(|_| {
        Refusal::other(
            "a name or a property is not valid Unicode; it may end in half a surrogate pair",
        )
    })
}

impl Fields {
    pub(crate) fn take(&mut self, count: usize) -> Result<Bytes> {
        match count <= self.0.len() {
            true => Ok(self.0.split_to(count)),
            false => Err(malformed("it ends too early")),
        }
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let bytes = self.0.first_chunk().copied();
        let bytes = bytes.ok_or_else(|| malformed("it ends too early"))?;
        self.0.advance(N);
        Ok(bytes)
    }

    pub(crate) fn byte(&mut self) -> Result<u8> {
        self.array().map(u8::from_be_bytes)
    }

    pub(crate) fn flag(&mut self) -> Result<bool> {
        Ok(self.byte()? != 0)
    }

    pub(crate) fn int(&mut self) -> Result<i32> {
        self.array().map(i32::from_be_bytes)
    }

    pub(crate) fn long(&mut self) -> Result<i64> {
        self.array().map(i64::from_be_bytes)
    }

    /// Bytes behind a length of 16 bits.
    pub(crate) fn short_bytes(&mut self) -> Result<Bytes> {
        let length = self.array().map(u16::from_be_bytes)?;
        self.take(length.into())
    }

    /// Bytes behind a length of 32 bits.
    pub(crate) fn long_bytes(&mut self) -> Result<Bytes> {
        let length = self.array().map(u32::from_be_bytes)?;
        self.take(length as usize)
    }

    pub(crate) fn nullable<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<Option<T>> {
        if self.flag()? {
            read(self).map(Some)
        } else {
            Ok(None)
        }
    }

    /// A string that is not checked yet. Null is empty.
    pub(crate) fn raw_text(&mut self) -> Result<Bytes> {
        Ok(self.nullable(Self::short_bytes)?.unwrap_or_default())
    }

    pub(crate) fn text(&mut self) -> Result<String> {
        utf8(&self.raw_text()?)
    }

    /// The type of a nested object, whose fields follow; `None` for null.
    pub(crate) fn object(&mut self) -> Result<Option<u8>> {
        self.nullable(Self::byte)
    }

    /// Skips the list of brokers that a command has passed.
    pub(crate) fn skip_brokers(&mut self) -> Result<()> {
        let count = self.nullable(Self::array)?.map_or(0, u16::from_be_bytes);
        for _ in 0..count {
            match self.object()? {
                Some(BROKER_ID) => drop(self.raw_text()?),
                _ => return Err(malformed("a broker's id is missing")),
            }
        }
        Ok(())
    }
}

/// Appends fields.
pub(crate) trait PutFields {
    /// Bytes behind a length of 16 bits. What does not fit is cut off at a character.
    fn put_short(&mut self, text: &str);
    /// Null if it is empty.
    fn put_text(&mut self, text: &str);
    fn put_object(&mut self, kind: u8);
    /// Writes fields that are null, false or a zero byte.
    fn put_nulls(&mut self, count: usize);
    /// What `write` appends, behind its length of 32 bits.
    fn put_sized(&mut self, write: impl FnOnce(&mut Self));
}

impl PutFields for BytesMut {
    fn put_short(&mut self, text: &str) {
        let java = to_java(text.as_bytes());
        let is_start = |at: &usize| java.get(*at).is_none_or(|byte| byte & 0xC0 != 0x80);
        let length = (0..=java.len().min(u16::MAX.into())).rfind(is_start);
        let length = length.unwrap_or(0);
        self.put_u16(length as u16);
        self.put_slice(&java[..length]);
    }

    fn put_text(&mut self, text: &str) {
        self.put_u8((!text.is_empty()).into());
        if !text.is_empty() {
            self.put_short(text);
        }
    }

    fn put_object(&mut self, kind: u8) {
        self.put_slice(&[1, kind]);
    }

    fn put_nulls(&mut self, count: usize) {
        self.put_bytes(0, count);
    }

    fn put_sized(&mut self, write: impl FnOnce(&mut Self)) {
        let start = self.len() + 4;
        self.put_u32(0);
        write(self);
        let length = (self.len() - start) as u32;
        self[start - 4..start].copy_from_slice(&length.to_be_bytes());
    }
}
