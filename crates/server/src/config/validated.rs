use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use thiserror::Error;
use ticketrail_broker::{MessageLimits, Namespace};
use ticketrail_core::NodeId;
use ticketrail_core::limits::DEFAULT_NAMESPACE;
use ticketrail_core::shard::{MAIN, SHARD_NAME, is_shard_name};
use ticketrail_gateway::cluster::is_address;
use ticketrail_gateway::listen::Proxies;
use ticketrail_raft::{ELECTION_TIMEOUT_DEFAULT, PeerAddress};
use tracing_subscriber::filter::Directive;

use super::activemq::ActiveMqConfig;
use super::amqp::AmqpConfig;
use super::flags::Flags;
use super::join_mode::{JoinMode, cluster_id};
use super::kafka::KafkaConfig;
use super::overload::{OverloadLimits, overload_limits};
use super::raw::{RawConfig, RawLimits, RawLog, RawMetrics};
use super::redis::RedisConfig;
use super::setting::{Setting, setting};
use super::snapshots::Snapshots;
use super::sqs::SqsConfig;
use super::tls::TlsConfig;
use super::users::UsersConfig;
use crate::host::runtime::default_worker_threads;
use crate::limits;

/// The default log filter. `openraft` is off, since it logs errors whenever a node stops. Our own code logs those that matter, with
/// advice.
const LOG_DEFAULT: &str = "info,openraft=off";

/// A configuration that can start a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerConfig {
    /// This node.
    pub node: NodeId,
    /// Where clients are served, `host:port`.
    pub listen: String,
    /// The load balancers that send a PROXY header to `listen`.
    pub proxy_protocol_from: Proxies,
    /// Where other nodes are served, `host:port`.
    pub peer_listen: String,
    /// Folder of everything that this node keeps.
    pub data_dir: PathBuf,
    /// The settings file, and the flags that win over it. The node watches whether it could restart with them.
    pub file: Option<(PathBuf, Flags)>,
    /// Whether server reflection is on.
    pub reflection: bool,
    /// If the disk turns out to hold an older state than it once had, the node catches up from the others.
    pub catch_up: bool,
    /// Whether to use an unverified disk without waiting for absent voters. `Some(false)` waits forever; `None` waits a limited time.
    pub trust_disk: Option<bool>,
    /// The node uses its disk even if that loses confirmed messages.
    pub accept_loss: bool,
    /// The cluster's id, if the configuration sets one.
    pub cluster_id: Option<u128>,
    /// How the node enters a cluster if its data folder is empty.
    pub join_mode: JoinMode,
    /// The name of its shard, unless that is `main`.
    pub shard: Option<String>,
    /// Where others reach this node.
    pub address: PeerAddress,
    /// How long this node waits for a silent leader before an election.
    pub election_timeout: Duration,
    /// How many threads run the node's tasks.
    pub worker_threads: usize,
    /// Overrides the log's segment size, so that tests write less. Users cannot set this: an entry must fit into one segment, so
    /// a node with smaller segments than its leader's could be sent an entry that it cannot store.
    pub test_segment_bytes: Option<u64>,
    /// The node's TLS configuration; `None` if it has no certificate.
    pub tls: Option<TlsConfig>,
    /// The settings for the first user, the admin socket and anonymous clients.
    pub users: UsersConfig,
    /// The ports for RabbitMQ's clients. The caller binds them, with their protocols.
    pub amqp: AmqpConfig,
    /// The port for Redis's clients, which the caller binds, too.
    pub redis: RedisConfig,
    /// The same for the clients of Amazon SQS and SNS, and the key behind their access keys.
    pub sqs: SqsConfig,
    /// The port for Kafka's clients.
    pub kafka: KafkaConfig,
    /// The ports for ActiveMQ's clients.
    pub activemq: ActiveMqConfig,
    /// Bounds of what clients may send.
    pub limits: MessageLimits,
    /// Maximum bytes of settled messages that stay on disk because they share a file with live ones.
    pub dead_bytes_max: u64,
    /// What is kept for nodes that lag, and how they catch up.
    pub snapshots: Snapshots,
    /// How this node reaches the store of the archive.
    pub archive: ticketrail_archive::StoreSettings,
    /// How long calls and streams have to end when the node stops.
    pub stop_timeout: Duration,
    /// The limits that protect the node from overload.
    pub overload: OverloadLimits,
    /// The settings of the metrics endpoint.
    pub metrics: MetricsConfig,
    /// The console's `host:port`, if it is on. The caller serves the console.
    pub console_listen: Option<String>,
    /// What is logged, and how; the caller sets it up.
    pub log: LogConfig,
    /// The collector that spans are sent to; none without the feature `otlp`.
    pub otlp_endpoint: Option<String>,
}

/// What is logged, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// How a line looks.
    pub format: LogFormat,
    /// Which lines are written: directives of `tracing`'s filter.
    pub filter: String,
}

/// How a line of the log looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object a line.
    Json,
}

/// The settings of the metrics endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricsConfig {
    /// Where `/metrics`, `/healthz` and `/readyz` are served, `host:port`; nowhere if none.
    pub listen: Option<String>,
    /// Queues that have series of their own; all others are summed up.
    pub queues_max: usize,
}

/// Why a configuration cannot start a node.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// A file cannot be read, or is not what it should be.
    #[error("configuration file `{}`: {why}", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// What is wrong with the file.
        why: String,
    },
    /// A setting is missing.
    #[error("`{0}` is missing: give it as a flag or in the configuration file")]
    Missing(&'static str),
    /// A certificate, a key or a CA cannot be used.
    #[error(transparent)]
    Tls(ticketrail_tls::Error),
    /// The file of single sign-on cannot be used.
    #[error("`users.oidc_file`: {0}")]
    Oidc(String),
    /// A setting is out of its bounds.
    #[error("`{setting}` must be {must}, not `{found}`")]
    Invalid {
        /// The name of the setting.
        setting: &'static str,
        /// The values that are allowed.
        must: String,
        /// The value that was given.
        found: String,
    },
}

fn shard_name(name: String) -> Result<String, ConfigError> {
    match is_shard_name(&name) {
        true => Ok(name),
        false => Err(invalid("shard", SHARD_NAME, name)),
    }
}

impl RawConfig {
    /// The addresses that this node advertises. Those of a joining node must be reachable; those of a first member must match `bootstrap`.
    fn reached_at(
        &self,
        node: NodeId,
        listen: &str,
        peer_listen: &str,
        join_mode: &JoinMode,
    ) -> Result<PeerAddress, ConfigError> {
        let founded = match join_mode {
            JoinMode::Bootstrap(bootstrap) => bootstrap.members.get(&node),
            JoinMode::Join { .. } | JoinMode::None => None,
        };
        let joins = matches!(join_mode, JoinMode::Join { .. });
        let one = |setting, written: &Option<String>, listen: &str, founded: Option<&String>| {
            let default = founded.map_or(listen, String::as_str);
            let text = address(setting, written.as_deref().unwrap_or(default).to_owned())?;
            if joins && !is_reachable(&text) {
                return Err(invalid(
                    setting,
                    "given, at an address that others reach",
                    text,
                ));
            }
            match founded {
                Some(founded) if text != *founded => Err(invalid(
                    setting,
                    format!("left out, or `{founded}` as in `bootstrap`"),
                    text,
                )),
                _ => Ok(text),
            }
        };
        let (peer, client) = founded.map(|at| (&at.peer, &at.client)).unzip();
        Ok(PeerAddress {
            peer: one("peer_advertise", &self.peer_advertise, peer_listen, peer)?,
            client: one("advertise", &self.advertise, listen, client)?,
        })
    }

    /// Checks everything and fills the defaults in.
    pub fn validate(self) -> Result<ServerConfig, ConfigError> {
        let node = NodeId(self.node_id.ok_or(ConfigError::Missing("node_id"))?);
        if node.0 == 0 {
            return Err(invalid("node_id", "1 or more", 0));
        }
        let required = |setting, written: &Option<String>| {
            optional_address(setting, written.clone())?.ok_or(ConfigError::Missing(setting))
        };
        let listen = required("listen", &self.listen)?;
        let peer_listen = required("peer_listen", &self.peer_listen)?;
        if listen == peer_listen && !listen.ends_with(":0") {
            return Err(invalid(
                "peer_listen",
                "different from `listen`",
                peer_listen,
            ));
        }
        let cluster_id = self.cluster_id.as_deref().map(cluster_id).transpose()?;
        let join_mode = JoinMode::validate(&self, node, cluster_id)?;
        let address = self.reached_at(node, &listen, &peer_listen, &join_mode)?;
        let messages = message_limits(&self.limits)?;
        let request = limits::request_bytes_max(messages.batch_bytes_max, messages.body_bytes_max);
        let storage = self.storage;
        Ok(ServerConfig {
            node,
            listen,
            proxy_protocol_from: proxies(
                "proxy_protocol_from",
                self.proxy_protocol_from.as_deref(),
            )?,
            peer_listen,
            data_dir: self.data_dir.ok_or(ConfigError::Missing("data_dir"))?,
            file: None,
            catch_up: self.catch_up.unwrap_or(false),
            trust_disk: self.trust_disk,
            accept_loss: self.accept_loss.unwrap_or(false),
            reflection: self.reflection.unwrap_or(true),
            cluster_id,
            join_mode,
            shard: self
                .shard
                .filter(|it| it != MAIN)
                .map(shard_name)
                .transpose()?,
            address,
            election_timeout: milliseconds(
                "election_timeout_ms",
                self.election_timeout_ms,
                ELECTION_TIMEOUT_DEFAULT,
                ELECTION_TIMEOUT_DEFAULT..=limits::ELECTION_TIMEOUT_HARD,
            )?,
            worker_threads: Setting {
                name: "worker_threads",
                value: self.worker_threads,
            }
            .within(1..=limits::WORKER_THREADS_HARD)?
            .unwrap_or_else(default_worker_threads),
            test_segment_bytes: None,
            tls: self.tls.validate()?,
            users: self.users.validate()?,
            amqp: self.amqp.validate()?,
            redis: self.redis.validate()?,
            sqs: self.sqs.validate()?,
            kafka: self.kafka.validate()?,
            activemq: self.activemq.validate()?,
            limits: messages,
            overload: overload_limits(&self.limits, request)?,
            dead_bytes_max: setting!(storage.dead_bytes_max)
                .at_least(limits::DEAD_BYTES_LEAST)?
                .unwrap_or(limits::DEAD_BYTES_DEFAULT),
            snapshots: Snapshots::validate(&self.snapshots)?,
            archive: self.archive.validate()?,
            stop_timeout: milliseconds(
                "stop.timeout_ms",
                self.stop.timeout_ms,
                limits::STOP_WAIT_DEFAULT,
                limits::STOP_WAIT_MIN..=limits::STOP_WAIT_HARD,
            )?,
            metrics: metrics(self.metrics)?,
            console_listen: optional_address("console.listen", self.console.listen)?,
            log: log(self.log)?,
            otlp_endpoint: self.tracing.validate()?,
        })
    }
}

pub(super) fn invalid(
    setting: &'static str,
    must: impl Into<String>,
    found: impl ToString,
) -> ConfigError {
    ConfigError::Invalid {
        setting,
        must: must.into(),
        found: found.to_string(),
    }
}

pub(super) fn address(setting: &'static str, text: String) -> Result<String, ConfigError> {
    if is_address(&text) {
        return Ok(text);
    }
    Err(invalid(setting, "`host:port`", text))
}

/// The addresses in a comma-separated list; none if the setting is missing.
pub(super) fn addresses(
    setting: &'static str,
    list: Option<&str>,
) -> Result<Vec<String>, ConfigError> {
    let each = list.into_iter().flat_map(|list| list.split(','));
    each.map(|text| address(setting, text.trim().to_owned()))
        .collect()
}

/// The load balancers in a comma-separated list; none if the setting is missing.
pub(super) fn proxies(setting: &'static str, list: Option<&str>) -> Result<Proxies, ConfigError> {
    let must = "a comma-separated list of IP addresses and CIDR networks";
    let parsed = list.unwrap_or_default().parse::<Proxies>();
    parsed.map_err(|entry| invalid(setting, must, entry))
}

/// The name of a namespace, which need not exist; the default one if the setting is missing.
pub(super) fn namespace(setting: &'static str, name: Option<&str>) -> Result<String, ConfigError> {
    let name = name.unwrap_or(DEFAULT_NAMESPACE);
    Namespace::required(name, "namespace")
        .map_err(|_| invalid(setting, "the name of a namespace", name))?;
    Ok(name.to_owned())
}

/// Whether others could connect to this address: neither its host nor its port is a wildcard.
pub(crate) fn is_reachable(address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':') else {
        return false;
    };
    !["0.0.0.0", "[::]", "*"].contains(&host) && port != "0"
}

fn log(written: RawLog) -> Result<LogConfig, ConfigError> {
    let format = match written.format.as_deref() {
        None | Some("text") => LogFormat::Text,
        Some("json") => LogFormat::Json,
        Some(other) => return Err(invalid("log.format", "`text` or `json`", other)),
    };
    let filter = written.filter.unwrap_or_else(|| LOG_DEFAULT.to_owned());
    let is_wrong = |one: &&str| !one.is_empty() && one.parse::<Directive>().is_err();
    if let Some(wrong) = filter.split(',').find(is_wrong) {
        let must = "a level, or directives such as `info,ticketrail_raft=debug`";
        return Err(invalid("log.filter", must, wrong));
    }
    Ok(LogConfig { format, filter })
}

fn optional_address(
    name: &'static str,
    text: Option<String>,
) -> Result<Option<String>, ConfigError> {
    text.map(|text| address(name, text)).transpose()
}

fn metrics(metrics: RawMetrics) -> Result<MetricsConfig, ConfigError> {
    let queues_max = setting!(metrics.queues_max).within(0..=limits::METRICS_QUEUES_HARD)?;
    Ok(MetricsConfig {
        listen: optional_address("metrics.listen", metrics.listen)?,
        queues_max: queues_max.unwrap_or(limits::METRICS_QUEUES_DEFAULT),
    })
}

fn message_limits(limits: &RawLimits) -> Result<MessageLimits, ConfigError> {
    let default = MessageLimits::default();
    let body_bytes_max = setting!(limits.body_bytes_max)
        .within(1..=limits::BODY_BYTES_HARD)?
        .unwrap_or(default.body_bytes_max);
    let batch_messages_max = setting!(limits.batch_messages_max)
        .within(limits::BATCH_MESSAGES_MIN..=limits::BATCH_MESSAGES_HARD)?
        .unwrap_or(default.batch_messages_max);
    let batch_bytes_max = setting!(limits.batch_bytes_max)
        .within(limits::BATCH_BYTES_MIN..=limits::BATCH_BYTES_HARD)?
        .unwrap_or(default.batch_bytes_max.max(body_bytes_max));
    if batch_bytes_max < body_bytes_max {
        let must = format!("at least `limits.body_bytes_max`, {body_bytes_max}");
        return Err(invalid("limits.batch_bytes_max", must, batch_bytes_max));
    }
    Ok(MessageLimits {
        body_bytes_max,
        batch_messages_max,
        batch_bytes_max,
    })
}

fn milliseconds(
    setting: &'static str,
    written: Option<u64>,
    default: Duration,
    bounds: RangeInclusive<Duration>,
) -> Result<Duration, ConfigError> {
    let time = written.map_or(default, Duration::from_millis);
    if !bounds.contains(&time) {
        let (min, max) = (bounds.start().as_millis(), bounds.end().as_millis());
        let must = format!("{min}..{max} (milliseconds)");
        return Err(invalid(setting, must, time.as_millis()));
    }
    Ok(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: &str = r#"
        node_id = 2
        listen = "127.0.0.1:7401"
        peer_listen = "127.0.0.1:7501"
        data_dir = "data"
        reflection = false
        bootstrap = "2=b:7501@b:7401, 1=a:7500@a:7400,3=c:7502@c:7402"
        cluster_id = "0123456789abcdef0123456789abcdef"
        [limits]
        body_bytes_max = 2097152
    "#;

    fn parse(text: &str) -> RawConfig {
        RawConfig::parse(text).unwrap()
    }

    #[test]
    fn a_full_file_is_understood() {
        let config = parse(FULL).validate().unwrap();
        assert_eq!(config.node, NodeId(2));
        assert!(!config.reflection);
        assert_eq!(config.limits.body_bytes_max, 2 << 20);
        assert_eq!(config.limits.batch_bytes_max, 4 << 20);
        let JoinMode::Bootstrap(bootstrap) = config.join_mode else {
            panic!("{:?}", config.join_mode)
        };
        assert_eq!(
            bootstrap.cluster_id,
            0x0123_4567_89ab_cdef_0123_4567_89ab_cdef
        );
        assert_eq!(config.cluster_id, Some(bootstrap.cluster_id));
        assert_eq!(bootstrap.members[&NodeId(1)].peer, "a:7500");
    }

    #[test]
    fn an_unknown_key_is_an_error_and_named() {
        for text in [
            "nodeid = 1",
            "[limits]\nbody = 1",
            "[storage]\ndead = 1",
            "[metrics]\nport = 1",
        ] {
            let why = RawConfig::parse(text).unwrap_err();
            assert!(why.contains("unknown field"), "{why}");
        }
    }

    #[test]
    fn each_wrong_setting_is_named() {
        let change = |change: fn(&mut RawConfig)| {
            let mut written = parse(FULL);
            change(&mut written);
            written.validate().unwrap_err().to_string()
        };
        type Change = fn(&mut RawConfig);
        let table: &[(Change, &str)] = &[
            (|w| w.node_id = None, "`node_id` is missing"),
            (
                |w| w.storage.dead_bytes_max = Some(1),
                "`storage.dead_bytes_max` must be at least 67108864",
            ),
            (|w| w.node_id = Some(0), "`node_id` must be 1 or more"),
            (
                |w| w.node_id = Some(9),
                "`bootstrap` must be a list with this node, 9",
            ),
            (|w| w.listen = None, "`listen` is missing"),
            (
                |w| w.listen = Some("7400".into()),
                "`listen` must be `host:port`",
            ),
            (
                |w| w.listen = Some("a:70000".into()),
                "`listen` must be `host:port`",
            ),
            (
                |w| w.peer_listen = w.listen.clone(),
                "`peer_listen` must be different from `listen`",
            ),
            (|w| w.data_dir = None, "`data_dir` is missing"),
            (
                |w| w.limits.body_bytes_max = Some(17 << 20),
                "`limits.body_bytes_max` must be 1..16777216",
            ),
            (
                |w| w.limits.batch_messages_max = Some(1_001),
                "`limits.batch_messages_max` must be 100..1000",
            ),
            (
                |w| w.limits.batch_bytes_max = Some((256 << 10) - 1),
                "`limits.batch_bytes_max` must be 262144..16777216",
            ),
            (
                |w| w.limits.batch_bytes_max = Some(1 << 20),
                "`limits.batch_bytes_max` must be at least",
            ),
            (
                |w| w.join = Some("a:1".into()),
                "`join` must be without `bootstrap`",
            ),
            (
                |w| {
                    w.bootstrap = None;
                    w.join = Some("a".into());
                },
                "`join` must be a comma-separated list of `host:port`",
            ),
            (
                |w| {
                    w.bootstrap = None;
                    w.join = Some("a:1".into());
                    w.listen = Some("0.0.0.0:7400".into());
                },
                "`advertise` must be given",
            ),
            (
                |w| w.advertise = Some("elsewhere:7400".into()),
                "`advertise` must be left out, or `b:7401` as in `bootstrap`",
            ),
            (
                |w| w.peer_advertise = Some("b:7401".into()),
                "`peer_advertise` must be left out, or `b:7501` as in `bootstrap`",
            ),
            (
                |w| w.stop.timeout_ms = Some(999),
                "`stop.timeout_ms` must be 1000..600000",
            ),
            (
                |w| w.election_timeout_ms = Some(449),
                "`election_timeout_ms` must be 450..10000",
            ),
            (
                |w| w.worker_threads = Some(0),
                "`worker_threads` must be 1..1024",
            ),
            (
                |w| w.amqp.listen = Some("a:5672,5673".into()),
                "`amqp.listen` must be `host:port`, not `5673`",
            ),
            (
                |w| w.amqp.management_listen = Some(String::new()),
                "`amqp.management_listen` must be `host:port`",
            ),
            (
                |w| w.redis.listen = Some("6379".into()),
                "`redis.listen` must be `host:port`",
            ),
            (
                |w| w.redis.namespace = Some(String::new()),
                "`redis.namespace` must be the name of a namespace",
            ),
            (
                |w| w.kafka.listen = Some("9092".into()),
                "`kafka.listen` must be `host:port`",
            ),
            (
                |w| w.sqs.listen = Some("9324".into()),
                "`sqs.listen` must be `host:port`",
            ),
            (
                |w| w.sqs.namespace = Some(String::new()),
                "`sqs.namespace` must be the name of a namespace",
            ),
            (
                |w| w.proxy_protocol_from = Some("10.0.0.0/8,balancer".into()),
                "`proxy_protocol_from` must be a comma-separated list of IP addresses and CIDR networks, not `balancer`",
            ),
            (
                |w| w.amqp.proxy_protocol_from = Some("a".into()),
                "`amqp.proxy_protocol_from` must be",
            ),
            (
                |w| w.amqp.management_proxy_protocol_from = Some("a".into()),
                "`amqp.management_proxy_protocol_from` must be",
            ),
            (
                |w| w.redis.proxy_protocol_from = Some("a".into()),
                "`redis.proxy_protocol_from` must be",
            ),
            (
                |w| w.sqs.proxy_protocol_from = Some("a".into()),
                "`sqs.proxy_protocol_from` must be",
            ),
            (
                |w| w.kafka.proxy_protocol_from = Some("a".into()),
                "`kafka.proxy_protocol_from` must be",
            ),
            (|w| w.learner = Some(true), "`join` is missing"),
            (|w| w.shard = Some(String::new()), "`shard` must be"),
            (
                |w| w.log.format = Some("xml".into()),
                "`log.format` must be `text` or `json`",
            ),
            (
                |w| w.console.listen = Some("7490".into()),
                "`console.listen` must be `host:port`",
            ),
            (
                |w| w.metrics.listen = Some("7600".into()),
                "`metrics.listen` must be `host:port`",
            ),
            (
                |w| w.metrics.queues_max = Some(20_001),
                "`metrics.queues_max` must be 0..20000",
            ),
            (
                |w| w.cluster_id = Some("ab".into()),
                "`cluster_id` must be 32",
            ),
            (
                |w| w.cluster_id = Some("0".repeat(32)),
                "`cluster_id` must be 32",
            ),
            (
                |w| w.bootstrap = Some("2=b:1".into()),
                "`bootstrap` must be a comma-separated list of `ID=PEER",
            ),
            (
                |w| w.bootstrap = Some("0=b:1@b:2".into()),
                "`bootstrap` must be a comma-separated list of `ID=PEER",
            ),
            (
                |w| w.bootstrap = Some("2=b:1@b:2,2=a:1@a:2".into()),
                "each id once",
            ),
        ];
        for (wrong, expected) in table {
            let found = change(*wrong);
            assert!(
                found.contains(expected),
                "expected `{expected}`, found `{found}`"
            );
        }
    }
}
