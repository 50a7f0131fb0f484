//! Frames, methods, properties and tables as bytes. Where the specification and RabbitMQ differ, this follows RabbitMQ.
//!
//! Decoding copies nothing: strings, tables and bodies share the buffer that they were read into. Copy whatever outlives its request,
//! or it keeps that whole buffer alive.

mod error;
mod field;
mod frame;
pub mod method;
mod properties;
mod table;
#[cfg(test)]
mod tests;

pub use error::WireError;
pub use field::ShortString;
pub use frame::{Frame, FrameSize, PROTOCOL_HEADER, Payload, is_protocol_header};
pub use method::Method;
pub use properties::Properties;
pub use table::{Array, Table, Value};

/// Reads a table that has no length before it, as in the response of `AMQPLAIN`.
pub(crate) fn read_bare_table(entries: &[u8]) -> Result<Table, WireError> {
    let length = (entries.len() as u32).to_be_bytes();
    field::Reader::new([&length, entries].concat().into()).read()
}
