//! Why something was refused: one stable [`Reason`], and [`Problem`], which says it as a gRPC status or
//! as the [`Refusal`](crate::v1::Refusal) of one item.

mod capacity;
mod nearest;
mod problem;
mod problems;
mod reason;
mod rejection;
mod routing;

pub use nearest::{edits, nearest_name};
pub use problem::{Problem, reason_of, retry_after_of};
pub use problems::Problems;
pub use reason::{DOMAIN, Reason};
pub use rejection::public_field;
