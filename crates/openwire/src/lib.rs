//! OpenWire, the protocol of ActiveMQ's Java client, in its versions 10 to 12.
//!
//! `cli` serves [`OPENWIRE`] with `destinations`, which has all rules. This crate only translates frames: it uses no IO, and never
//! deserializes a Java object. It asks clients for the loose encoding without a cache, and knows no other.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `text` | Java's modified UTF-8 |
//! | `fields` | reading and writing the fields of a command |
//! | `properties` | the typed maps of messages and of the greeting |
//! | `ids` | destinations, and the ids of consumers, messages and transactions |
//! | `message` | the six classes of messages |
//! | `commands` | what each command of a client asks |
//! | `codec` | frames, the greeting, and answers |
//!
//! Start reading at `codec.rs`, then `commands.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod codec;
mod commands;
mod fields;
mod ids;
mod message;
mod properties;
#[cfg(test)]
mod tests;
mod text;

pub use codec::OPENWIRE;
