//! gRPC, as clients speak it: each service of the protos has its name here. A request passes `call`, `convert`
//! reads it, the broker does what it asks for, and `convert` writes the answer.
//!
//! Another protocol would be a folder beside this one. It would get its connections from `listen`, and use the same
//! API that `ticketrail_broker` offers to protocols.

mod call;
mod cluster;
mod consume_stream;
mod consumer;
mod consumer_list;
mod convert;
mod dead_letters;
mod health;
mod leases;
mod messages;
mod peek;
mod publish_stream;
mod publisher;
mod queue_admin;
mod removal;
mod server;
mod stream;
mod stream_service;
mod topology;
mod transaction;
mod unary;
mod users;

pub(crate) use health::{health, watch as watch_health};
pub(crate) use server::{only_nodes, peer_server, routes};
