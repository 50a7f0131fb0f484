//! The process of a node: configuration, the connections between nodes, the metrics endpoint, start and stop.
//!
//! The program calls [`run_on`] with a validated [`ServerConfig`] and a protocol for each port for clients. This crate knows no such protocol:
//! `ticketrail-gateway` serves their ports. It decides nothing about messages and keeps nothing of them.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `host` | memory, the threads that run tasks, the data folder, standard error, panics |
//! | `config` | the settings, raw and validated |
//! | `backup` | checking and restoring backups on this machine |
//! | `tls` | reloading certificates, and storing the TLS policy |
//! | `peer` | what nodes say to each other, and changes of the members |
//! | `node` | the status of this node, and what it does for the gateway |
//! | `metrics` | `/metrics`, `/healthz` and `/readyz` |
//! | `run` | start, joining a cluster, and stop |
//!
//! Start reading at [`run`], then `run/running.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod backup;
mod config;
mod host;
mod limits;
mod metrics;
mod node;
mod peer;
mod run;
mod tls;

pub use config::{
    ActiveMqConfig, AmqpConfig, Bootstrap, ConfigError, Flags, JoinMode, KafkaConfig, LogConfig,
    LogFormat, MetricsConfig, OverloadLimits, RawActiveMq, RawAmqp, RawArchive, RawConfig,
    RawConsole, RawKafka, RawLimits, RawLog, RawMetrics, RawRedis, RawSnapshots, RawSqs, RawStop,
    RawTls, RawTracing, RawUsers, RedisConfig, ServerConfig, Snapshots, SqsConfig, TlsConfig,
    UsersConfig, new_signing_key, new_token, setting_called, signing_key_fingerprint,
};
pub use host::panics::end_at_a_panic;
pub use host::{runtime, standard_error};
pub use run::{DiskOf, Listeners, Machine, RunError, run, run_on, run_with, wall_ms};
pub use ticketrail_storage::disk::create_private_folder;
