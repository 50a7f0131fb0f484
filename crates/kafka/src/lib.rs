//! Kafka's protocol: streams as topics, and groups with positions.
//!
//! `cli` gives [`Kafka`] its port. This crate never opens a socket, and keeps no record, position or member: any node serves any call
//! from the replicated state.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `settings` | the settings of the port |
//! | `error` | Kafka's error codes, and which one a problem gets |
//! | `wire` | requests and responses as bytes, without IO |
//! | `addresses` | the brokers that a client is told |
//! | `login` | the SASL exchange |
//! | `call` | what the handler of a request has at hand |
//! | `topics` | topics as streams, and the table of their settings |
//! | `calls` | the handler of each call |
//! | `connection` | frames, the gate, the table of calls, and the order of answers |
//!
//! Start reading at `connection/table.rs`, then `connection/mod.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod addresses;
mod call;
mod calls;
mod connection;
mod error;
mod limits;
mod login;
mod settings;
mod topics;
mod wire;

pub use connection::Kafka;
pub use settings::Settings;
