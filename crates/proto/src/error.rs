//! Why something was refused: one stable [`Reason`], and [`Problem`], which reports it as a gRPC status or
//! as the [`Refusal`](crate::v1::Refusal) of one item.

mod access;
mod capacity;
mod commands;
mod problem;
mod problems;
mod rejection;
mod routing;
mod schedules;
mod statuses;
mod streams;
mod transaction;
mod transactional;
mod users;

pub use access::RequiredRight;
pub use problem::{Problem, reason_of, retry_after_of, without_nodes};
pub use problems::Problems;
pub use rejection::public_field;
pub use streams::GROUPS_NAMED_MAX;
pub use ticketrail_api::{DOMAIN, Reason};
