use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::{ConfigError, RawSnapshots, RawTls, RawTracing, RawUsers};

/// The configuration as someone wrote it: nothing is checked, everything may be missing. Flags fill
/// one, a file another, and [`RawConfig::or`] lays them over each other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawConfig {
    /// Number of this node. A number is never used again once its disk is lost (required; at least 1).
    pub node_id: Option<u64>,
    /// Address for clients, `host:port` (required).
    pub listen: Option<String>,
    /// Address for the other nodes, `host:port`. Until TLS is required, whoever reaches it counts as a node
    /// (required).
    pub peer_listen: Option<String>,
    /// Folder for all data of this node (required).
    pub data_dir: Option<PathBuf>,
    /// Whether clients may ask the server for its protos, by gRPC reflection (default `true`).
    pub reflection: Option<bool>,
    /// The first members, the same on each of them: `1=PEER_HOST:PORT@CLIENT_HOST:PORT,2=...`. Only the very
    /// first start uses it (default none).
    pub bootstrap: Option<String>,
    /// Identity of the cluster, the same on all nodes. Only the very first start uses it. Give a random one if
    /// the same addresses have served another cluster before (default made from `bootstrap`; 32 hexadecimal
    /// digits, not all 0).
    pub cluster_id: Option<String>,
    /// Client addresses of members through which a node with a new number joins: `host:port,...`. It replaces
    /// `bootstrap` (default none).
    pub join: Option<String>,
    /// With `join`: the node gets the log, but never votes (default `false`).
    pub learner: Option<bool>,
    /// Accept a disk that was put back to an older state. The node fetches the missing entries from the others
    /// before it votes again (default `false`).
    pub catch_up: Option<bool>,
    /// How long the node waits for voters that are away to verify its disk, after a restart of its machine. `false`: for
    /// ever, which is safe if machines are restored from snapshots. `true`: not at all (default a wait of 30 s).
    pub trust_disk: Option<bool>,
    /// The node votes with a disk that is known to be an older state. Messages that only absent nodes have are
    /// lost (default `false`).
    pub accept_loss: Option<bool>,
    /// Address at which clients reach this node, `host:port`. For a node that joins or has moved; a first
    /// member takes it from `bootstrap` (default `listen`).
    pub advertise: Option<String>,
    /// Address at which other nodes reach this node, `host:port`. For a node that joins or has moved; a first
    /// member takes it from `bootstrap` (default `peer_listen`).
    pub peer_advertise: Option<String>,
    /// Time in milliseconds without a sign from the leader after which a node starts an election. Give all nodes
    /// at least ten times the longest round trip between them (default 450; 450 to 10,000).
    pub election_timeout_ms: Option<u64>,
    /// Encryption, and the proof that a node is one. [TLS](tls.md) explains it.
    #[serde(default)]
    pub tls: RawTls,
    /// The first user, and the way back in. [Users and rights](users.md) explains them.
    #[serde(default)]
    pub users: RawUsers,
    /// Limits on what clients may send.
    #[serde(default)]
    pub limits: RawLimits,
    /// Compaction of the disk.
    #[serde(default)]
    pub storage: RawStorage,
    /// Snapshots and log for nodes that lag.
    #[serde(default)]
    pub snapshots: RawSnapshots,
    /// Stopping the node.
    #[serde(default)]
    pub stop: RawStop,
    /// Metrics and health checks, for monitoring.
    #[serde(default)]
    pub metrics: RawMetrics,
    /// The console, which shows the cluster in a browser.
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
    /// Bytes of deleted messages that may stay on disk because they share a file with live ones. Beyond that,
    /// compaction moves the live ones and frees the files (default 1 GiB; at least 64 MiB).
    pub dead_bytes_max: Option<u64>,
}

/// Stopping the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawStop {
    /// Time in milliseconds that calls and streams get to end (default 10,000; 1,000 to 600,000).
    pub timeout_ms: Option<u64>,
}

/// The node's log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawLog {
    /// Form of a line: text for people, or one JSON object (default `text`; `text` or `json`).
    pub format: Option<String>,
    /// The lines to write: a level, or directives such as `info,ticketrail_raft=debug` (default
    /// `info,openraft=off`).
    pub filter: Option<String>,
}

/// Metrics and health checks, for monitoring.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawMetrics {
    /// Address of `/metrics`, `/healthz` and `/readyz`, `host:port`. It serves plain HTTP, and with `[tls]`
    /// also HTTPS (default off).
    pub listen: Option<String>,
    /// Number of queues that have their own series. The oldest queues get them, and all others are summed up.
    /// As many streams and as many groups get series, too (default 1,000; 0 to 20,000).
    pub queues_max: Option<usize>,
}

/// The console, which shows the cluster in a browser.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawConsole {
    /// Address of the console, `host:port`. On any address except loopback, users need the token from the
    /// node's log (default off).
    pub listen: Option<String>,
}

/// Limits on what clients may send.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawLimits {
    /// Largest message body, in bytes (default 1 MiB; 1 B to 16 MiB).
    pub body_bytes_max: Option<usize>,
    /// Most messages in a batch (default 100; 100 to 1,000).
    pub batch_messages_max: Option<usize>,
    /// Most bytes in a batch (default 4 MiB; 1 MiB to 16 MiB, never less than `body_bytes_max`, and from
    /// 256 KiB if `body_bytes_max` allows it).
    pub batch_bytes_max: Option<usize>,
    /// Bytes of publishes under way. A quarter is reserved for unary calls (default 64 MiB; at least 24 MiB,
    /// four of the largest requests).
    pub publish_bytes_max: Option<u32>,
    /// Bytes of publishes under way on one connection (default 32 MiB; at least 24 MiB, four of the largest
    /// requests).
    pub connection_bytes_max: Option<u32>,
    /// Bytes of all other requests under way (default 32 MiB; at least 6 MiB, the largest request).
    pub reserved_bytes_max: Option<u32>,
    /// Resident memory in bytes at which the node refuses publishes. Messages in answers may take an eighth of
    /// it (default 60 % of the machine's or its control group's; at least 256 MiB).
    pub memory_bytes_max: Option<u64>,
    /// Free bytes on the disk below which the node refuses publishes (default 512 MiB; at least 0 B).
    pub disk_free_bytes_min: Option<u64>,
    /// The same in percent of the disk. The larger of the two counts (default 1; 0 to 90).
    pub disk_free_percent_min: Option<u8>,
    /// The node refuses publishes when so many entries are committed but not yet applied (default 4,096; at
    /// least 1).
    pub apply_lag_entries_max: Option<u32>,
    /// Connections of clients, on all their ports together. The process needs an open file for each (default 16,384; at least 1).
    pub connections_max: Option<u32>,
    /// Open publish streams (default 8,192, or as many as the memory allows; at least 1, at most 512 per GiB
    /// of `memory_bytes_max`).
    pub publish_streams_max: Option<u32>,
    /// Open consume streams (default 16,384, or as many as the memory allows; at least 1, at most 512 per GiB
    /// of `memory_bytes_max`).
    pub consumers_max: Option<u32>,
    /// Calls that wait for messages (default 16,384; at least 1).
    pub long_polls_max: Option<u32>,
    /// Rate at which backlogs are delivered from the disk while anything is published. Each backlog gets twice
    /// the rate of the publishes on top (default full speed for about a third of the time; at least 1 MiB).
    pub backlog_bytes_per_second: Option<u64>,
}

impl RawConfig {
    /// Reads a TOML file; a key that is not known is an error.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let unreadable = |why: String| ConfigError::File {
            path: path.to_owned(),
            why,
        };
        let text = std::fs::File::open(path)
            .and_then(|file| ticketrail_tls::text::read(file, crate::limits::SETTINGS_MIB_MAX))
            .map_err(|e| unreadable(e.to_string()))?;
        Self::parse(&text).map_err(unreadable)
    }

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error| super::mistake::in_settings(text, &error))
    }

    /// Merges the flags in `self` with a file. Flags win; settings that have no flag come from the file alone.
    #[must_use]
    pub fn over_file(self, file: Self) -> Self {
        Self {
            node_id: self.node_id.or(file.node_id),
            listen: self.listen.or(file.listen),
            peer_listen: self.peer_listen.or(file.peer_listen),
            data_dir: self.data_dir.or(file.data_dir),
            reflection: self.reflection.or(file.reflection),
            bootstrap: self.bootstrap.or(file.bootstrap),
            cluster_id: self.cluster_id.or(file.cluster_id),
            join: self.join.or(file.join),
            learner: self.learner.or(file.learner),
            catch_up: self.catch_up.or(file.catch_up),
            trust_disk: self.trust_disk.or(file.trust_disk),
            accept_loss: self.accept_loss.or(file.accept_loss),
            advertise: self.advertise.or(file.advertise),
            peer_advertise: self.peer_advertise.or(file.peer_advertise),
            election_timeout_ms: self.election_timeout_ms.or(file.election_timeout_ms),
            tls: self.tls.or(file.tls),
            log: RawLog {
                format: self.log.format.or(file.log.format),
                filter: self.log.filter.or(file.log.filter),
            },
            console: RawConsole {
                listen: self.console.listen.or(file.console.listen),
            },
            metrics: RawMetrics {
                listen: self.metrics.listen.or(file.metrics.listen),
                ..file.metrics
            },
            ..file
        }
    }
}
