//! Redis's lists and streams, in RESP2 and RESP3.
//!
//! `cli` gives [`Redis`] its port. This crate never opens a socket, and keeps nothing that must outlive a connection. It turns each command
//! into the broker's [`ticketrail_broker::Operation`]s, and their answers into the reply of Redis 7.0.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `wire` | requests and replies as bytes, without IO |
//! | `error` | the words with which errors begin, and their sentences |
//! | `entry` | the fields of a stream's entry, to a message and back |
//! | `reply` | a reply whose bodies are not read yet |
//! | `session` | the settings, and what a client has chosen for its connection |
//! | `commands` | the table of commands, and what each asks of the broker, without IO |
//! | `connection` | reading and writing, pipelines, transactions, blocked calls |
//!
//! Start reading at `commands/table.rs` and `commands/plan.rs`, then `connection/mod.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod commands;
mod connection;
mod entry;
mod error;
mod limits;
mod reply;
mod session;
mod wire;

pub use connection::Redis;
pub use session::RedisSettings;
