//! STOMP 1.0 to 1.2, as ActiveMQ speaks it.
//!
//! `cli` serves [`STOMP`] with `destinations`, which has all rules. This crate only translates frames, and uses no IO.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `frame` | frames as bytes |
//! | `names` | the names of destinations |
//! | `message` | `SEND` and `MESSAGE` |
//! | `codec` | the other commands, and their answers |
//!
//! Start reading at `codec.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod codec;
mod frame;
mod message;
mod names;
#[cfg(test)]
mod tests;

pub use codec::STOMP;
