//! Azure Service Bus: its dialect of AMQP 1.0, and its administration API.
//!
//! `cli` serves [`AMQP1`] with `destinations`, and gives [`Administration`] its port. The crate `azure` says what entities mean here. This
//! crate never opens a socket, and keeps nothing that must outlive a connection.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `error` | errors, by the conditions that the SDKs know |
//! | `login` | shared access signatures |
//! | `entity` | a queue, a topic or a subscription, with a login for it |
//! | `sending` | sends, batches and scheduled messages |
//! | `settling` | lock tokens, and what becomes of a locked message |
//! | `delivery` | a message as a receiver gets it |
//! | `links` | senders, receivers, sessions and requests |
//! | `dialect` | the links and the work of one connection |
//! | `admin` | the administration API |
//!
//! Start reading at `dialect/mod.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod admin;
mod delivery;
mod dialect;
mod entity;
mod error;
mod limits;
mod links;
mod login;
mod sending;
mod settling;

pub use admin::Administration;
pub use dialect::AMQP1;
