//! The texts that SQS allows, and the spelling of ids and tokens.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use crate::limits::NAME_BYTES_MAX;

/// Whether XML can carry a character. SQS forbids the others in JSON, too.
pub(super) fn is_allowed(letter: char) -> bool {
    !matches!(letter, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}')
}

pub(crate) fn is_allowed_text(text: &str) -> bool {
    // Without an early exit this is vectorised. Only texts with a suspect byte are decoded.
    let is_suspect = |byte: u8| byte < b' ' && byte != b'\n' || byte == 0xef;
    let has_suspect = text
        .bytes()
        .fold(false, |found, byte| found | is_suspect(byte));
    !has_suspect || text.chars().all(is_allowed)
}

/// Whether a text may be the name of a queue, or the id of an entry.
pub(crate) fn is_plain_name(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_plain)
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = String::with_capacity(2 * bytes.len());
    for byte in bytes {
        text.push(DIGITS[usize::from(byte >> 4)].into());
        text.push(DIGITS[usize::from(byte & 15)].into());
    }
    text
}

/// A UUID that ends with `number`. Its first half looks random, because programs shorten ids and shard by them.
pub(crate) fn uuid(seed: u128, number: u64) -> String {
    // The finaliser of SplitMix64.
    let mut mixed = (seed >> 64) as u64 ^ seed as u64 ^ number;
    mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    let with_version = (mixed ^ mixed >> 31) & !0xf000 | 0x4000;
    let with_variant = number & u64::MAX >> 2 | 1 << 63;
    let all = hex(&(u128::from(with_version) << 64 | u128::from(with_variant)).to_be_bytes());
    [
        &all[..8],
        &all[8..12],
        &all[12..16],
        &all[16..20],
        &all[20..],
    ]
    .join("-")
}

/// The `NextToken` of the page that begins after a name. It has a prefix, so that other texts are not mistaken for one.
pub(crate) fn page_token(after: &str) -> String {
    URL_SAFE_NO_PAD.encode(format!("after:{after}"))
}

pub(super) fn page_start(token: &str) -> Option<String> {
    let text = String::from_utf8(URL_SAFE_NO_PAD.decode(token).ok()?).ok()?;
    text.strip_prefix("after:").map(str::to_owned)
}
