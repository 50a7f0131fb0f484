//! Just enough DER to read the fields of a certificate that people are shown. rustls decides whether it is trusted.

use crate::limits::ID_NUMBERS_MAX;

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const UTC_TIME: u8 = 0x17;
pub(crate) const SEQUENCE: u8 = 0x30;

#[derive(Clone, Copy)]
pub(crate) struct Value<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// The encoded value, including its tag and length.
    pub(crate) whole: &'a [u8],
}

impl<'a> Value<'a> {
    /// The values inside of this one.
    pub(crate) fn inner(self) -> impl Iterator<Item = Value<'a>> {
        values(self.content)
    }

    /// An object identifier as people write it: `2.5.29.32`.
    pub(crate) fn dotted(self) -> String {
        let add = |number: u128, digit: &u8| number << 7 | u128::from(digit & 0x7f);
        let numbers = self.content.split_inclusive(|digit| digit & 0x80 == 0);
        let mut numbers = numbers.map(|digits| digits.iter().fold(0, add));
        let both = numbers.next().unwrap_or(0);
        let first = (both / 40).min(2);
        let all = [first, both - 40 * first].into_iter().chain(numbers);
        let all = all.take(ID_NUMBERS_MAX).map(|number| number.to_string());
        all.collect::<Vec<_>>().join(".")
    }
}

/// Writes a value of up to 255 bytes.
pub(crate) fn short(tag: u8, content: &[u8]) -> Option<Vec<u8>> {
    Some(match u8::try_from(content.len()).ok()? {
        length @ ..0x80 => [&[tag, length], content].concat(),
        length => [&[tag, 0x81, length], content].concat(),
    })
}

/// The values in these bytes, up to the first that is malformed.
pub(crate) fn values(mut bytes: &[u8]) -> impl Iterator<Item = Value<'_>> {
    std::iter::from_fn(move || {
        let ([tag, first], rest) = bytes.split_first_chunk().map(|(two, rest)| (*two, rest))?;
        let (length, rest) = match first {
            0..=0x7f => (usize::from(first), rest),
            0x81..=0x83 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
                let add = |length: usize, digit: &u8| length << 8 | usize::from(*digit);
                (digits.iter().fold(0, add), rest)
            }
            _ => return None,
        };
        let (content, rest) = rest.split_at_checked(length)?;
        let whole = &bytes[..bytes.len() - rest.len()];
        bytes = rest;
        Some(Value {
            tag,
            content,
            whole,
        })
    })
}
