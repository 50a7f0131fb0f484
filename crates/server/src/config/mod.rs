//! The configuration: as written in a file or in flags ([`RawConfig`]), and as validated
//! ([`ServerConfig`]). Only the second one can start a node.

mod activemq;
mod amqp;
mod archive;
mod flags;
mod join_mode;
mod kafka;
mod mistake;
mod names;
mod overload;
mod raw;
mod redis;
mod restart;
mod setting;
mod shared;
mod snapshots;
mod sqs;
mod tls;
mod tracing;
mod users;
mod validated;

pub use activemq::{ActiveMqConfig, RawActiveMq};
pub use amqp::{AmqpConfig, RawAmqp};
pub use archive::RawArchive;
pub use flags::Flags;
pub use join_mode::{Bootstrap, JoinMode};
pub(crate) use join_mode::{member_text, members};
pub use kafka::{KafkaConfig, RawKafka};
pub use names::setting_called;
pub use overload::OverloadLimits;
pub use raw::{RawConfig, RawConsole, RawLimits, RawLog, RawMetrics, RawStop};
pub use redis::{RawRedis, RedisConfig};
pub use snapshots::{RawSnapshots, Snapshots};
pub use sqs::{RawSqs, SqsConfig, new_signing_key, signing_key_fingerprint};
pub use tls::{RawTls, TlsConfig};
pub use tracing::RawTracing;
pub use users::{RawUsers, UsersConfig, new_token};
pub(crate) use validated::is_reachable;
pub use validated::{ConfigError, LogConfig, LogFormat, MetricsConfig, ServerConfig};
