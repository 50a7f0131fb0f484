//! Counters of calls and connections. The server reads them for `/metrics`. The broker counts messages.

mod calls;
mod connections;

pub use calls::{Calls, KnownMethod, OpenCall};
pub use connections::Connections;
pub(crate) use connections::OpenConnection;
