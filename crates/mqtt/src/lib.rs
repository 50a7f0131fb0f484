//! MQTT 3.1 and 3.1.1, on ActiveMQ's topics.
//!
//! `cli` serves [`MQTT`] with `destinations`. This crate never opens a socket, and keeps nothing that must outlive a connection.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `packet` | packets as bytes |
//! | `topics` | topics and filters, as routing keys and patterns |
//! | `publication` | a message, to and from the form that all protocols share |
//! | `session` | the queue and the bindings of a client, and retained messages |
//! | `wills` | the message that is published when a client is lost |
//! | `codec` | what each packet asks for, and its answer |
//!
//! Start reading at `codec.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod codec;
mod limits;
mod packet;
mod publication;
mod session;
#[cfg(test)]
mod tests;
mod topics;
mod wills;

pub use codec::MQTT;
