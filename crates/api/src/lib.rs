//! The public interface of Ticketrail: the generated code of the package `ticketrail.v1`, and the stable [`Reason`] of each error.
//!
//! Called by `ticketrail-client`, and through `ticketrail-proto` by the crates of a node. It knows neither the state machine nor what is
//! stored, and it has no build script: a program that uses the client builds none of them.
//!
//! Start reading at [`v1::Message`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

// A folder uses only folders that stand before it in this table.
//
// | folder | subject |
// | --- | --- |
// | `v1` | the generated code |
// | `reason` | the stable reasons of errors |
// | `unary` | calls that share one copy of tonic |
// | `encoded` | the fields of a message that is not decoded |
// | `backup` | the checksums of a backup's frames |
// | `exchange_type` | the names of the exchange types |
// | `message` | `Debug` for messages, without their payload |
// | `transaction` | a transaction's refusal in the details of a status |
// | `user` | the names of rights, and `Debug` without secrets |

mod backup;
#[doc(hidden)]
pub mod encoded;
mod exchange_type;
mod message;
mod reason;
mod transaction;
pub mod unary;
mod user;

pub use reason::{DOMAIN, Reason};
pub use user::ANONYMOUS;

/// The public interface, package `ticketrail.v1`.
pub mod v1 {
    #![allow(missing_docs, unreachable_pub, clippy::all)]
    include!("generated/ticketrail.v1.rs");
}

/// The maximum stored size of the failure reason that a consumer sends with a nack or a reject.
pub const REASON_BYTES_MAX: usize = 256;

/// The metadata key with which a call about the cluster names its shard.
pub const SHARD_METADATA: &str = "ticketrail-shard";
/// The metadata key with which the leader marks its answers. Its value is [`LEADER_QUIET`] or `busy`.
pub const LEADER_METADATA: &str = "ticketrail-leader";
/// The value of [`LEADER_METADATA`] while the cluster delivers so little that the leader can serve all consumers.
pub const LEADER_QUIET: &str = "quiet";
