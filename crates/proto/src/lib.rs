//! Ticketrail's wire and disk formats: the generated code of `proto/`, the conversions
//! between the stored form and `ticketrail-core`, and the errors that a node sends. The public types come from `ticketrail-api`.
//!
//! Called by every crate that reads or writes bytes: `raft` and `broker` (log entries, checkpoint rows,
//! peer messages), `server` (the public services). It never decides anything: no limits, no
//! defaults that the core acts on, no IO.
//!
//! Start reading at `proto/ticketrail/v1/message.proto`, then [`error`] and, for what is on disk,
//! `proto/ticketrail/store/v1` and [`stored`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

#[doc(hidden)]
pub mod checklist;
pub mod error;
pub mod failure;
mod peer_header;
pub mod public;
pub mod receipt;
pub mod stored;

pub use ticketrail_api::{unary, v1};

/// Node to node, package `ticketrail.peer.v1`.
pub mod peer {
    #![allow(missing_docs, unreachable_pub, clippy::all)]
    tonic::include_proto!("ticketrail.peer.v1");
}

/// On disk, package `ticketrail.store.v1`.
pub mod store {
    #![allow(missing_docs, unreachable_pub, clippy::all)]
    tonic::include_proto!("ticketrail.store.v1");
}

/// The encoded descriptor set of `ticketrail.v1` with its imports, for server reflection. The peer and
/// store packages are left out on purpose.
pub const PUBLIC_DESCRIPTORS: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/ticketrail_v1.fds"));
