//! Counters of calls and connections. The server reads them for `/metrics`.

mod calls;
mod connections;
mod full_queues;
mod transactions;

pub use calls::{Calls, OpenCall};
pub use connections::Connections;
pub(crate) use connections::OpenConnection;
pub use full_queues::FullQueues;
pub use transactions::TransactionCounts;

/// The metrics label shared by all queues that have no series of their own. No real queue can have this name.
pub const OTHERS: &str = "tr.other";
