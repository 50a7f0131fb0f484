//! For protocols whose sessions live and die with their connection: its `exclusive` queues, the wait for `dead` sessions, and the `host`
//! of its consumers.

mod dead;
mod exclusive;
mod host;

pub use exclusive::ExclusiveQueues;
pub use host::ConnectionHost;
