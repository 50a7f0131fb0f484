//! Communication between nodes.
//!
//! [`Peers`] is the client side: it is the replica's [`ticketrail_raft::Transport`] and the broker's [`ticketrail_broker::Link`].
//! [`PeerEndpoint`] is the server side. Ordered traffic (log entries, forwarded commands) uses a [`pipeline`], which is a dedicated
//! connection; all other traffic uses gRPC. Requests that are not part of Raft are in `ask`, `answer`, `workers`, `connections`,
//! `ports`, `shards` and `tls`. `dial` opens every connection. The [`JoinBarrier`] keeps a node with an empty disk out of Raft until it is admitted.

mod answer;
mod archive;
mod ask;
mod channel;
mod connections;
mod dial;
mod endpoint;
mod header;
mod join_barrier;
mod listener;
pub(crate) mod members;
mod pause;
mod peers;
mod pipeline;
mod ports;
mod reach;
mod shards;
mod tls;
mod wire;
mod workers;

pub(crate) use ask::Greeting;
pub(crate) use dial::channel_to_client_port;
pub(crate) use endpoint::PeerEndpoint;
pub(crate) use header::LocalNode;
pub(crate) use listener::{OPENING, serve};
pub(crate) use peers::Peers;
pub(crate) use reach::Occupant;
pub(crate) use tls::why_not_ready;
