//! ActiveMQ's queues and topics, and the life of a connection to them, for all of ActiveMQ's protocols.
//!
//! A protocol is a [`Codec`]: it turns frames into [`Request`]s, and answers and deliveries into frames. [`ActiveMq`] serves it on a port.
//! This crate never opens a socket, and keeps nothing that must outlive a connection.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `refusal` | errors, by the kinds that JMS tells apart |
//! | `destination` | the names of queues and topics, and what they are here |
//! | `message` | a message of JMS, to and from the form that all protocols share |
//! | `port` | where a client has arrived |
//! | `link` | a client that has logged in, and the queues and bindings that it needs |
//! | `codec` | what a protocol implements, and what its clients may ask |
//! | `consuming` | subscriptions, selectors, browsers and acks |
//! | `publishing` | sends and transactions |
//! | `connection` | reading, writing, and the order of requests |
//!
//! Start reading at `codec.rs`, then `connection/mod.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod codec;
mod connection;
mod consuming;
mod destination;
mod limits;
mod link;
mod message;
mod port;
mod publishing;
mod refusal;

pub use codec::*;
pub use connection::ActiveMq;
pub use destination::{Destination, DestinationKind, TOPICS, subscription_queue};
pub use link::{Connect, Link, patiently};
pub use message::{BodyKind, Content, Message, now_ms, property};
pub use port::Port;
pub use publishing::with_room;
pub use refusal::{Refusal, RefusalKind};
pub use ticketrail_filters::Dialect;
