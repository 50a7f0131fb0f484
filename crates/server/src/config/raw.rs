use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::{
    ConfigError, RawActiveMq, RawAmqp, RawArchive, RawKafka, RawRedis, RawSnapshots, RawSqs,
    RawTls, RawTracing, RawUsers,
};

/// The configuration as someone wrote it: nothing is checked, everything may be missing. [`Flags::over_file`](super::Flags::over_file)
/// makes one of flags and a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawConfig {
    /// This node's id. Never reuse it after its disk is lost (required; at least 1).
    pub node_id: Option<u64>,
    /// Address for clients, `host:port` (required).
    pub listen: Option<String>,
    /// Load balancers that begin each connection to `listen` with a [PROXY header](clusters.md#client-addresses-behind-a-load-balancer):
    /// IP addresses and CIDR networks, separated by commas (default none).
    pub proxy_protocol_from: Option<String>,
    /// Address for other nodes. Unless TLS is required, anyone who reaches it is trusted as a node (required).
    pub peer_listen: Option<String>,
    /// Data directory (required).
    pub data_dir: Option<PathBuf>,
    /// Enables gRPC reflection (default `true`).
    pub reflection: Option<bool>,
    /// Initial members, read only on the first start: `1=PEER_HOST:PORT@CLIENT_HOST:PORT,2=...` (default none).
    pub bootstrap: Option<String>,
    /// Read only on the first start. Set a random id if another cluster has used the same addresses (default derived from
    /// `bootstrap`; 32 hexadecimal digits, not all 0).
    pub cluster_id: Option<String>,
    /// Client addresses through which a new node joins, instead of `bootstrap`: `host:port,...` (default none).
    pub join: Option<String>,
    /// With `join`, the node replicates but never votes (default `false`).
    pub learner: Option<bool>,
    /// The name of [the shard](scaling.md) that this node founds or joins, unless that is `main`. It serves no client until `shard create`
    /// has added the shard to a cluster (default none).
    pub shard: Option<String>,
    /// Accepts a rolled-back disk, and fetches the missing entries before voting (default `false`).
    pub catch_up: Option<bool>,
    /// After a reboot, the node waits for absent voters to verify its disk. `true` skips the wait. `false` waits indefinitely,
    /// which is safe with VM snapshots (default a wait of 30 s).
    pub trust_disk: Option<bool>,
    /// Votes with a rolled-back disk, losing messages that only absent nodes have (default `false`).
    pub accept_loss: Option<bool>,
    /// Address announced to clients by a node that joins or has moved. Initial members use `bootstrap` (default `listen`).
    pub advertise: Option<String>,
    /// The same for other nodes (default `peer_listen`).
    pub peer_advertise: Option<String>,
    /// Silence from the leader that triggers an election. Use at least ten times the longest round trip between nodes (default
    /// 450; 450 to 10,000).
    pub election_timeout_ms: Option<u64>,
    /// [Threads](tuning.md#worker-threads) that serve clients and other nodes (default half the cores; 1 to 1,024).
    pub worker_threads: Option<usize>,
    /// Certificates and private keys for [TLS](tls.md) are PEM text or file paths. The node reloads changes within 3 seconds.
    #[serde(default)]
    pub tls: RawTls,
    /// Initial and emergency access for [authentication](users.md).
    #[serde(default)]
    pub users: RawUsers,
    /// Ports for [RabbitMQ's clients and tools](migrating/rabbitmq.md).
    #[serde(default)]
    pub amqp: RawAmqp,
    /// The port for [Redis's clients](migrating/redis.md).
    #[serde(default)]
    pub redis: RawRedis,
    /// The port for [the clients of Amazon SQS and SNS](migrating/sqs.md).
    #[serde(default)]
    pub sqs: RawSqs,
    /// The port for [Kafka's clients](migrating/kafka.md).
    #[serde(default)]
    pub kafka: RawKafka,
    /// Ports for [ActiveMQ's clients](migrating/activemq.md).
    #[serde(default)]
    pub activemq: RawActiveMq,
    /// Limits on what clients may send.
    #[serde(default)]
    pub limits: RawLimits,
    /// Disk compaction.
    #[serde(default)]
    pub storage: RawStorage,
    /// Raft snapshots and log retention.
    #[serde(default)]
    pub snapshots: RawSnapshots,
    /// The store of the archive.
    #[serde(default)]
    pub archive: RawArchive,
    /// Graceful shutdown.
    #[serde(default)]
    pub stop: RawStop,
    /// [Metrics](metrics.md) and health checks.
    #[serde(default)]
    pub metrics: RawMetrics,
    /// The [web console](console.md).
    #[serde(default)]
    pub console: RawConsole,
    /// The node's log.
    #[serde(default)]
    pub log: RawLog,
    /// Export of spans.
    #[serde(default)]
    pub tracing: RawTracing,
}

/// Compaction of the disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawStorage {
    /// Space that deleted messages may occupy before compaction frees it (default 1 GiB; at least 64 MiB).
    pub dead_bytes_max: Option<u64>,
}

/// Stopping the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawStop {
    /// Time that open calls get to finish (default 10,000; 1,000 to 600,000).
    pub timeout_ms: Option<u64>,
}

/// The node's log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawLog {
    /// Format of log lines (default `text`; `text` or `json`).
    pub format: Option<String>,
    /// A level, or directives such as `info,ticketrail_raft=debug` (default `info,openraft=off`).
    pub filter: Option<String>,
}

/// Metrics and health checks, for monitoring.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawMetrics {
    /// Address of `/metrics`, `/targets`, `/healthz` and `/readyz`. It serves HTTP, and with `[tls]` also HTTPS (default off).
    pub listen: Option<String>,
    /// Number of queues, of streams and of groups with their own series (default 1,000; 0 to 20,000).
    pub queues_max: Option<usize>,
}

/// The console, which shows the cluster in a browser.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawConsole {
    /// Address of the console. Beyond loopback, anonymous access needs the token from the node's log (default off).
    pub listen: Option<String>,
}

/// Limits on what clients may send.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawLimits {
    /// Largest message body (default 1 MiB; 1 B to 16 MiB).
    pub body_bytes_max: Option<usize>,
    /// Messages per batch (default 100; 100 to 1,000).
    pub batch_messages_max: Option<usize>,
    /// Bytes per batch (default 4 MiB; 1 MiB to 16 MiB, never less than `body_bytes_max`, and from 256 KiB if `body_bytes_max`
    /// allows it).
    pub batch_bytes_max: Option<usize>,
    /// Publishes in flight. A quarter is reserved for unary calls (default 64 MiB; at least 24 MiB, four of the largest
    /// requests).
    pub publish_bytes_max: Option<u32>,
    /// Publishes in flight per connection (default 32 MiB; at least 24 MiB, four of the largest requests).
    pub connection_bytes_max: Option<u32>,
    /// All other requests in flight (default 32 MiB; at least 6 MiB, the largest request).
    pub reserved_bytes_max: Option<u32>,
    /// Resident memory at which publishes are refused. [Clients' requests and answers](limits.md#memory-for-clients) may use
    /// fixed parts of it (default 60 % of machine or cgroup memory; at least 256 MiB).
    pub memory_bytes_max: Option<u64>,
    /// Free disk space below which publishes are refused (default 512 MiB; at least 0 B).
    pub disk_free_bytes_min: Option<u64>,
    /// The same as a percentage. The larger applies (default 1; 0 to 90).
    pub disk_free_percent_min: Option<u8>,
    /// Committed but unapplied entries at which publishes are refused (default 4,096; at least 1).
    pub apply_lag_entries_max: Option<u32>,
    /// Client connections on all ports. Each needs an open file (default 16,384; at least 1).
    pub connections_max: Option<u32>,
    /// Streaming publishers (default 8,192, memory permitting; at least 1, at most 512 per GiB of `memory_bytes_max`).
    pub publish_streams_max: Option<u32>,
    /// Streaming consumers on all ports. Those of gRPC may number 512 per GiB of `memory_bytes_max` (default 16,384, memory
    /// permitting; at least 1, at most 16,384 per GiB of `memory_bytes_max`).
    pub consumers_max: Option<u32>,
    /// Calls that wait for messages (default 16,384; at least 1).
    pub long_polls_max: Option<u32>,
    /// Rate at which backlogs are read from disk while clients publish. Each backlog may also be read at twice the publish rate
    /// (default full speed, or for a third of the time while that delays publishes; at least 1 MiB).
    pub backlog_bytes_per_second: Option<u64>,
}

impl RawConfig {
    /// Reads a TOML file; a key that is not known is an error.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        read_file(path, Self::parse)
    }

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error| super::mistake::in_settings(text, &error))
    }
}

/// Reads a settings file once, since it may be a pipe, and names it in any error.
pub(super) fn read_file(
    path: &Path,
    parse: impl FnOnce(&str) -> Result<RawConfig, String>,
) -> Result<RawConfig, ConfigError> {
    let unreadable = |why: String| ConfigError::File {
        path: path.to_owned(),
        why,
    };
    let text = std::fs::File::open(path)
        .and_then(|file| ticketrail_tls::text::read(file, crate::limits::SETTINGS_MIB_MAX))
        .map_err(|e| unreadable(e.to_string()))?;
    parse(&text).map_err(unreadable)
}
