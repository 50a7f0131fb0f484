//! Why bytes are not AMQP.

use crate::limits::NESTING_MAX;

/// A violation of the encoding. It ends the connection, since the bytes after it cannot be trusted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "each variant has its message")]
pub enum WireError {
    #[error("a frame has {bytes} bytes, but this connection's `frame_max` is {bytes_max}")]
    FrameTooLarge { bytes: u64, bytes_max: u32 },
    #[error("{0} is not a frame type; check that no two threads write to this connection at once")]
    UnknownFrameType(u8),
    #[error(
        "a frame does not end where its size says; check that no two threads write to this connection at once"
    )]
    MissingFrameEnd,
    #[error("a frame or table ends in the middle of a field")]
    Truncated,
    #[error("a frame has {0} bytes after its last field")]
    TrailingBytes(usize),
    #[error("AMQP 0-9-1 has no method {method} in class {class}")]
    UnknownMethod { class: u16, method: u16 },
    #[error(
        "a content header must have class 60 and weight 0, not class {class} and weight {weight}"
    )]
    WrongContentHeader { class: u16, weight: u16 },
    #[error("a heartbeat must be sent on channel 0, not on channel {0}")]
    HeartbeatOnChannel(u16),
    #[error("`{}` is not a type of table values", .0.escape_ascii())]
    UnknownValueType(u8),
    #[error("tables and arrays are nested more than {NESTING_MAX} levels deep")]
    NestedTooDeeply,
    #[error("a name is not valid UTF-8")]
    NotUtf8,
}
