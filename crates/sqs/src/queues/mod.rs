//! The operations of SQS. `queue.rs` finds the queue of a request, and `attributes.rs` says where each of its attributes is kept.

mod attributes;
pub(crate) mod configure;
pub(crate) mod listing;
pub(crate) mod moves;
mod policies;
mod queue;
pub(crate) mod receive;
mod retention;
pub(crate) mod send;
pub(crate) mod settle;
pub(crate) mod tags;
mod tls_policy;

pub(crate) use self::policies::check_policy;
pub(crate) use self::queue::{Queue, is_fifo};
pub(crate) use self::tags::check_tag;
pub(crate) use self::tls_policy::check_transport;
