//! AMQP 1.0: one engine, and ActiveMQ's dialect of it.
//!
//! `cli` serves it with `destinations`, on the port of AMQP 0-9-1. Another dialect can claim links: see [`Dialect`]. This crate uses no IO.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `wire` | values as bytes |
//! | `error` | errors, and their conditions |
//! | `message` | the sections of a message |
//! | `properties` | application properties, to and from headers |
//! | `stored` | a message, to and from the form that all protocols share |
//! | `endpoint` | SASL, sessions, links and flow control |
//! | `activemq` | what links mean on ActiveMQ |
//! | `codec` | the login, and which dialect serves a link |
//!
//! Start reading at `endpoint/events.rs`, then `codec.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod activemq;
mod codec;
mod endpoint;
mod error;
mod limits;
mod message;
mod properties;
mod stored;
#[cfg(test)]
mod tests;
mod wire;

pub use codec::{AMQP1, Dialect, codec, is_amqp1};
pub use endpoint::{
    Attach, Endpoint, Event, LinkId, Outcome, Reply, Settlement, Terminus, Ticket, Transfer,
};
pub use error::Error;
pub use message::{Body, Message, Properties};
pub use properties::{milliseconds, timestamp};
pub use wire::{Map, Value};
