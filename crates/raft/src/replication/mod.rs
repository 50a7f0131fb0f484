//! openraft's requests to peers: votes, and the leader's stream of appends.

mod append_stream;
mod batching;
pub(crate) mod network;
