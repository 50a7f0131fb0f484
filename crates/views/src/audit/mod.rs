//! The audit log and the logins of the whole cluster. Each shard keeps its own, and they are joined here.

mod log;
mod logins;

pub use log::{Entry, Log, Page};
pub use logins::Logins;
