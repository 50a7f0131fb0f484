//! Reads the fields of an encoded message without decoding them, so that a batch can be taken apart without a struct for each item.

use prost::DecodeError;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

/// Iterates over the fields of an encoded message. It ends after an error.
#[derive(Clone, Debug)]
pub struct Fields<'a>(pub &'a [u8]);

/// One field of an encoded message.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Field<'a> {
    /// Its number in the proto file.
    pub number: u32,
    /// Its value.
    pub value: Value<'a>,
    /// The whole field, with its key. That is an encoded message, too, which prost can merge.
    pub encoded: &'a [u8],
}

/// The value of a [`Field`], as far as its wire type tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Value<'a> {
    /// A whole number, a boolean or an enum.
    Varint(u64),
    /// Bytes, text or a message.
    Bytes(&'a [u8]),
    /// A number of fixed size, or a group.
    Other,
}

impl<'a> Iterator for Fields<'a> {
    type Item = Result<Field<'a>, DecodeError>;

    // A call for each field would cost more than reading it.
    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let field = first_field(self.0);
        self.0 = match &field {
            Ok(field) => &self.0[field.encoded.len()..],
            Err(_) => &[],
        };
        Some(field)
    }
}

#[inline(always)]
fn first_field(message: &[u8]) -> Result<Field<'_>, DecodeError> {
    let mut rest = message;
    let (number, wire_type) = decode_key(&mut rest)?;
    let value = if wire_type == WireType::Varint {
        Value::Varint(decode_varint(&mut rest)?)
    } else if wire_type == WireType::LengthDelimited
        && let Some((bytes, after)) = length_delimited(rest)
    {
        rest = after;
        Value::Bytes(bytes)
    } else {
        // For a length that is wrong, this returns prost's error.
        skip_field(wire_type, number, &mut rest, DecodeContext::default())?;
        Value::Other
    };
    Ok(Field {
        number,
        value,
        encoded: &message[..message.len() - rest.len()],
    })
}

#[inline]
fn length_delimited(mut bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let length = decode_varint(&mut bytes).ok()?;
    bytes.split_at_checked(usize::try_from(length).ok()?)
}
