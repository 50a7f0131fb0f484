//! The bounds of this crate.

/// The smallest frame size that peers may agree on, and the size that applies before they have agreed.
pub(crate) const FRAME_BYTES_MIN: u32 = 4_096;
/// The frame size that a node offers, as RabbitMQ does.
pub(crate) const FRAME_BYTES_MAX: u32 = 128 << 10;
/// How deeply tables and arrays may be nested. It bounds the stack that checking them takes.
pub(crate) const NESTING_MAX: usize = 64;

const _: () = assert!(FRAME_BYTES_MIN <= FRAME_BYTES_MAX);
