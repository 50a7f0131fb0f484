//! gRPC, as clients speak it: the services of the public protos, health checks and reflection.
//!
//! The program hands [`Grpc`] to the server, and the gateway gives it connections. It never opens a socket, knows nothing of the other
//! nodes, and keeps nothing beyond a call or stream.
//!
//! A request passes `call`, `convert` reads it, the broker does what it asks for, and `convert` writes the answer. A folder uses only
//! folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `convert` | the messages of the protos as the broker's types, and back |
//! | `call` | what every call and stream passes: the gateway's gate, budgets, deadlines, statuses |
//! | `services` | the services of the protos |
//! | `server` | [`Grpc`]: the routes and the settings of HTTP/2 |
//!
//! Start reading at `server.rs`, then `services/publisher.rs` for the way of a call.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod call;
mod convert;
mod limits;
mod server;
mod services;

pub use server::Grpc;
