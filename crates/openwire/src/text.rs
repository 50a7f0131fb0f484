//! Java's modified UTF-8 writes NUL as `C0 80`, and a character beyond U+FFFF as two surrogates of three bytes each.
//!
//! Both conversions leave all other bytes as they are, so half a surrogate pair comes back unchanged.

use std::borrow::Cow;

pub(crate) fn from_java(java: &[u8]) -> Cow<'_, [u8]> {
    if !java.iter().any(|byte| matches!(byte, 0xC0 | 0xED)) {
        return java.into();
    }
    let (mut text, mut rest) = (Vec::with_capacity(java.len()), java);
    loop {
        let taken = match *rest {
            [] => return text.into(),
            [0xC0, 0x80, ..] => {
                text.push(0);
                2
            }
            [
                0xED,
                a @ 0xA0..=0xAF,
                b @ 0x80..=0xBF,
                0xED,
                c @ 0xB0..=0xBF,
                d @ 0x80..=0xBF,
                ..,
            ] => {
                let half = |high: u8, low: u8| u32::from(high & 0x0F) << 6 | u32::from(low & 0x3F);
                let code = 0x1_0000 + (half(a, b) << 10 | half(c, d));
                let letter = char::from_u32(code).expect("two surrogates make a character");
                text.extend(letter.encode_utf8(&mut [0; 4]).as_bytes());
                6
            }
            [byte, ..] => {
                text.push(byte);
                1
            }
        };
        rest = &rest[taken..];
    }
}

pub(crate) fn to_java(text: &[u8]) -> Cow<'_, [u8]> {
    if !text.iter().any(|byte| matches!(byte, 0 | 0xF0..)) {
        return text.into();
    }
    let mut java = Vec::with_capacity(text.len() + text.len() / 2);
    for chunk in text.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter.encode_utf16(&mut [0; 2]) {
                [0] => java.extend([0xC0, 0x80]),
                [_] => java.extend(letter.encode_utf8(&mut [0; 4]).as_bytes()),
                halves => halves.iter().for_each(|half| {
                    java.extend([
                        0xED,
                        0x80 | (half >> 6) as u8 & 0x3F,
                        0x80 | *half as u8 & 0x3F,
                    ]);
                }),
            }
        }
        java.extend(chunk.invalid());
    }
    java.into()
}
