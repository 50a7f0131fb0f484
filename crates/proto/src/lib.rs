//! Ticketrail's wire and disk formats: the generated code of `proto/`, the conversions
//! between the stored form and `ticketrail-core`, and the errors that a node sends. The public types come from `ticketrail-api`.
//!
//! Called by every crate that reads or writes bytes: `raft` and `broker` (log entries, checkpoint rows,
//! peer messages), the protocols (the public services). It never decides anything: no limits, no
//! defaults that the core acts on, no IO.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `store` | the generated records on disk |
//! | `peer` | the generated messages between nodes |
//! | `failure` | the reasons of failed deliveries, and their patterns |
//! | `receipt` | the signed name of a lease |
//! | `access_key` | the id of an access key, and what the state keeps of it |
//! | `password` | what the state keeps of a password |
//! | `scram` | what the state keeps of a token or password for SCRAM |
//! | `settings` | the table that joins the public, the stored and the core's form of each setting of a queue |
//! | `batch` | Kafka's record batches, which are stored as they came, and their records as messages |
//! | `stored` | commands, entries and rows as bytes, and back |
//! | `public` | values of the core in the form that clients get |
//! | `error` | refusals, in a client's words |
//! | `checklist` | support for the tests that find a forgotten setting or type of exchange |
//!
//! Start reading at `proto/ticketrail/v1/message.proto`, then [`error`] and, for what is on disk,
//! `proto/ticketrail/store/v1` and [`stored`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access_key;
pub mod batch;
#[doc(hidden)]
pub mod checklist;
pub mod error;
pub mod failure;
pub mod password;
pub mod peer;
pub mod public;
pub mod receipt;
pub mod scram;
pub mod settings;
pub mod store;
pub mod stored;

pub use public::PUBLIC_DESCRIPTORS;
pub use ticketrail_api::{LEADER_METADATA, LEADER_QUIET, SHARD_METADATA, encoded, unary, v1};
