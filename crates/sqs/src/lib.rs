//! Amazon's SQS and SNS over HTTP/1.1, in JSON and in forms with XML.
//!
//! `cli` binds its port, and `gateway` hands it the connections. It never opens a socket or reads the state directly, and keeps
//! nothing between requests: what Amazon calls an attribute is a setting or a label of a queue or an exchange.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | Amazon's bounds, and those of this crate |
//! | `error` | the errors that SDKs know, and the one for each reason of the broker |
//! | `wire` | reading parameters and writing answers in both formats, without IO |
//! | `access` | signatures and session tokens |
//! | `context` | an admitted request: its broker, its URLs and ARNs, and publishing |
//! | `message` | bodies, attributes and checksums, to and from the form that all protocols share |
//! | `queues` | the operations of SQS |
//! | `sns` | the operations of SNS, and its envelope |
//! | `server` | [`Sqs`]: connections, and the steps of a request |
//!
//! Start reading at `server/request.rs`, then `server/operations.rs`.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod access;
mod context;
mod error;
mod limits;
mod message;
mod queues;
mod server;
mod sns;
mod wire;

pub use context::Settings;
pub use server::Sqs;
