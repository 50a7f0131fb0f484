//! All that is below any protocol: listening, TLS and the policy for plain connections, logins, admission, the list of clients, the
//! metrics of calls, and the stop.
//!
//! `server` builds the [`Gateway`] and serves its ports; each protocol is a crate that calls it. It never speaks a protocol, reads no
//! settings and writes no data.
//!
//! A protocol implements [`Protocol`], and gets its connections with TLS already handled. It reads and writes through
//! [`connection::split`], or lets [`http::serve`] do that. For each request it:
//!
//! 1. counts the call with [`metrics::Calls::begin`];
//! 2. describes it as a [`Call`] to [`Gateway::admit`], which returns the broker for the call's user;
//! 3. takes the share of its bytes from [`ticketrail_broker::CallBudgets`];
//! 4. calls the broker. Work that lasts runs in [`Streams`], and watches [`Stopping`] and [`QuorumLoss`]. The broker's consumers
//!    and publishers watch these themselves, with the gateway as their [`ticketrail_broker::Host`].
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate, and those that protocols and server share |
//! | `runtime` | small tools for tasks and streams |
//! | `tls` | who may connect without TLS |
//! | `metrics` | counters of calls and connections |
//! | `access` | the login of a connection, and who may make a call |
//! | `clients` | who is connected |
//! | `listen` | accepting connections, and their limits |
//! | `connection` | reading and writing within the node's memory, and the orderly close |
//! | `cluster` | what the gateway needs of the server |
//! | `gateway` | [`Gateway`]: the gate, health, the phases of a stop, calls about the cluster, relaying to other shards |
//! | `sessions` | exclusive queues and other sessions that end with their connection |
//! | `http` | the server of HTTP/1.1 |
//! | `protocol` | [`Protocol`], and serving its ports |
//! | `shared_port` | two protocols on one port |
//!
//! Start reading at `protocol.rs`, then `gateway/gate.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod clients;
pub mod cluster;
pub mod connection;
mod gateway;
pub mod http;
pub mod limits;
pub mod listen;
pub mod metrics;
mod protocol;
pub mod runtime;
pub mod sessions;
mod shared_port;
pub mod tls;

pub use gateway::{
    Admitted, Call, Gateway, GatewayParts, LiveNode, LiveNodes, MemberHealth, QuorumLoss,
    Readiness, Route, Served, Stopping, Streams, WorkerReports,
};
pub use protocol::{Port, Protocol, Serving};
pub use shared_port::SharedPort;
