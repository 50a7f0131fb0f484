//! The process: gRPC services for clients, the peer transport, configuration, health, start and
//! stop. The only crate that opens sockets or reads the wall clock.
//!
//! `cli` calls [`run`] with a validated [`ServerConfig`]. A call of a client is read and answered in
//! `grpc`, checked and done by `ticketrail-broker`; this crate decides nothing about messages and keeps
//! nothing of them. What bounds a connection is in `listen`, who needs TLS in `tls`, who logs in in `access`, what nodes say to each other in `peer`, what
//! watchers are told in `metrics`, every number in `limits`.
//!
//! Start reading at [`run`], then `grpc::publisher` for the way of a call, then `grpc::consume_stream`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod access;
pub mod backup;
mod clients;
mod config;
mod data_folder;
mod grpc;
mod health;
mod host;
mod last_backup;
mod limits;
mod listen;
mod log_throttle;
mod members;
mod metrics;
mod node;
mod panics;
mod peer;
mod quorum_loss;
mod restart_check;
mod run;
mod spans;
pub mod standard_error;
mod stopping;
mod tcp_watch;
mod tls;
mod when_woken;

pub use access::new_token;
pub use config::{
    Bootstrap, ConfigError, JoinMode, LogConfig, LogFormat, MetricsConfig, OverloadLimits,
    RawConfig, RawConsole, RawLimits, RawLog, RawMetrics, RawSnapshots, RawStop, RawTls,
    RawTracing, RawUsers, ServerConfig, Snapshots, TlsConfig, UsersConfig, setting_called,
    toml_mistake, toml_syntax_mistake,
};
pub use host::files::has_files_to_spare;
pub use panics::end_at_a_panic;
pub use run::{DiskOf, Listeners, Machine, RunError, run, run_on, run_with};
pub use ticketrail_storage::disk::create_private_folder;
