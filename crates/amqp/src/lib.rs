//! AMQP 0-9-1, as RabbitMQ's clients speak it, and a part of RabbitMQ's HTTP API.
//!
//! `cli` gives [`Amqp`] and [`Management`] their ports. This crate never opens a socket, and keeps nothing that must outlive a connection.
//! The crate `rabbitmq` says what declarations mean here.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `wire` | frames, methods, properties and tables as bytes, without IO |
//! | `exception` | reply codes and their sentences |
//! | `notices` | what is logged once |
//! | `message` | properties and headers, to the broker and back |
//! | `topology` | queues, exchanges and bindings |
//! | `shared` | what the channels of a connection share: the login, the output, the backlog |
//! | `consuming` | a channel's consumers, delivery tags and prefetch |
//! | `publishing` | a channel's publishes, confirms and transactions |
//! | `channel` | the order of a channel's requests |
//! | `connection` | the handshake, reading and writing, the goodbye |
//! | `management` | the HTTP API |
//!
//! Start reading at `connection/mod.rs`, then `channel/mod.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod channel;
mod connection;
mod consuming;
mod exception;
mod limits;
mod management;
mod message;
mod notices;
mod publishing;
mod shared;
mod topology;
pub mod wire;

pub use connection::Amqp;
pub use management::Management;
