//! RESP, the protocol of Redis: requests from bytes, and replies to bytes.

mod decoder;
mod encoder;
mod inline;
#[cfg(test)]
mod tests;

pub(crate) use decoder::{Decoder, Request};
pub(crate) use encoder::{Encoder, Version};

/// Why the rest of a connection's input cannot be read. The texts begin like those of Redis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WireError {
    #[error("invalid multibulk length")]
    Count,
    #[error("invalid multibulk length: a command may have up to {0} arguments; send several")]
    TooManyArguments(usize),
    #[error("invalid bulk length")]
    Length,
    #[error(
        "invalid bulk length: a command may have up to {0} bytes; send less, or raise `limits.body_bytes_max` on the nodes"
    )]
    TooLarge(usize),
    #[error("expected '$', got '{}'", .0.escape_ascii())]
    NoBulk(u8),
    #[error("too big inline request")]
    LongLine,
    #[error("unbalanced quotes in request")]
    Quotes,
}

/// Reads a number as strictly as Redis does: without `+`, spaces or leading zeros.
pub(crate) fn integer(text: &[u8]) -> Option<i64> {
    match text {
        b"0" | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..] => {
            str::from_utf8(text).ok()?.parse().ok()
        }
        _ => None,
    }
}
