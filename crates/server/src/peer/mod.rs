//! Communication between nodes.
//!
//! [`Peers`] is this node's half that asks: it is the replica's [`ticketrail_raft::Transport`] and
//! the broker's [`ticketrail_broker::Link`]. [`PeerEndpoint`] is the half that answers. What is
//! ordered (entries, forwarded commands) goes through a [`pipeline`], a connection of its own; the rest is gRPC calls. What is
//! asked besides Raft is in `ask`, `answer`, `workers` and `tls`; `dial` opens every connection; a node with an empty disk stays behind the [`JoinBarrier`].

mod answer;
mod ask;
mod dial;
mod endpoint;
mod header;
mod join_barrier;
mod listener;
pub(crate) mod members;
mod pause;
mod peers;
mod pipeline;
mod reach;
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
