//! The configuration: as written in a file or in flags ([`WrittenConfig`]), and as validated
//! ([`ServerConfig`]). Only the second one can start a node.

mod entrance;
mod mistake;
mod names;
mod overload;
mod snapshots;
mod tls;
mod tracing;
mod users;
mod validated;
mod written;

pub use entrance::{Bootstrap, Entrance};
pub(crate) use entrance::{member_text, members};
pub use mistake::{toml_mistake, toml_syntax_mistake};
pub use names::setting_called;
pub use overload::OverloadLimits;
pub use snapshots::{Snapshots, WrittenSnapshots};
pub use tls::{TlsConfig, WrittenTls};
pub use tracing::WrittenTracing;
pub use users::{UsersConfig, WrittenUsers};
pub use validated::{ConfigError, LogConfig, LogFormat, MetricsConfig, ServerConfig};
pub(crate) use validated::{is_address, is_reachable};
pub use written::{
    WrittenConfig, WrittenConsole, WrittenLimits, WrittenLog, WrittenMetrics, WrittenStop,
};
