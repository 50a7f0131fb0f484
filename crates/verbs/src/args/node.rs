//! Running nodes: `dev` and `serve`.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use super::ChosenPorts;

/// Run a whole cluster on this machine, to try things out.
///
/// Each node is a separate process. Type `k 2` and Enter to kill node 2 (with SIGKILL), `r 2` to restart it, and `q` to stop everything. A
/// later start with the same data directory continues with the same data.
#[derive(Debug, Clone, Args)]
pub(crate) struct Dev {
    /// The number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub(crate) nodes: u16,
    /// The number of shards, each with that many nodes; at most 9 nodes in all. They are called main, shard-2, ...
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub(crate) shards: u16,
    /// The first port. Node i serves clients on this port + i - 1, other nodes on this port + 100 + i - 1, and metrics on this
    /// port + 200 + i - 1. The console is on this port + 90
    #[arg(long, default_value_t = Dev::BASE_PORT, value_parser = clap::value_parser!(u16).range(1024..=65_300))]
    pub(crate) base_port: u16,
    #[command(flatten)]
    pub(crate) gateway_ports: ChosenPorts<true>,
    /// The directory for the data and the logs of the nodes
    #[arg(long, value_name = "DIR", default_value = "./ticketrail-dev")]
    pub(crate) data_dir: PathBuf,
    /// Create the queues `demo.orders`, `demo.tasks` and `demo.orders.dead`, with light traffic
    #[arg(long)]
    pub(crate) demo: bool,
    /// Apply this file at the start, as `topology apply` does: a topology, or the Config.json of the Service Bus emulator
    #[arg(long, value_name = "FILE")]
    pub(crate) topology: Option<PathBuf>,
    /// Keep an archive in the folder `archive` of the data directory
    #[arg(long)]
    pub(crate) archive: bool,
    /// Require TLS and authentication, as a cluster from `init --secure` does. The data directory gets ca.pem and admin.token
    #[arg(long)]
    pub(crate) secure: bool,
}

impl Dev {
    /// The base port at which commands find the cluster without any setting.
    pub(crate) const BASE_PORT: u16 = 7400;

    /// The nodes of all shards.
    pub(crate) fn all_nodes(&self) -> u16 {
        self.nodes * self.shards
    }
}

/// Run one node of a cluster.
///
/// Each setting can also come from the environment or from the file of --config. A flag overrides the environment, and the
/// environment overrides the file.
///
/// The key in the file is the name of the flag with underscores, such as `node_id`. Some flags have their keys in sections:
/// --tls-ca is `ca` in `[tls]`, and likewise for `[amqp]`, `[redis]`, `[sqs]`, `[kafka]`, `[activemq]`, `[console]` and `[metrics]`. --log-format and
/// --log-level are `format` and `filter` in `[log]`.
// A node finds the setting of a field by its serialised name. A `bool` is left out unless it is set, so that the file decides.
#[derive(Debug, Clone, Args, Serialize)]
pub struct Serve {
    /// The id of this node, from 1. Never use an id again after its data is lost
    #[arg(long, env = "TICKETRAIL_NODE_ID", value_name = "N")]
    pub node_id: Option<u64>,
    /// The address to serve clients on
    #[arg(long, env = "TICKETRAIL_LISTEN", value_name = "ADDR")]
    pub listen: Option<String>,
    /// The load balancers that send a PROXY header to --listen: IP addresses and CIDR networks, separated by commas [default: none]
    #[arg(long, env = "TICKETRAIL_PROXY_PROTOCOL_FROM", value_name = "LIST")]
    pub proxy_protocol_from: Option<String>,
    /// The address to serve other nodes on. Until TLS is required, anyone who can reach it is trusted as a node
    #[arg(long, env = "TICKETRAIL_PEER_LISTEN", value_name = "ADDR")]
    pub peer_listen: Option<String>,
    /// The directory for the log and the state
    #[arg(long, env = "TICKETRAIL_DATA_DIR", value_name = "DIR")]
    #[serde(skip)]
    pub data_dir: Option<PathBuf>,
    /// The initial members: 1=peer-host:port@client-host:port,2=... Give each of them the same list. Only the very first start uses it
    #[arg(long, env = "TICKETRAIL_BOOTSTRAP", value_name = "LIST")]
    pub bootstrap: Option<String>,
    /// Join a cluster through these members, given by their client addresses: host:port,... The node needs an empty disk and an
    /// id that was never used. It becomes a voter when it has caught up
    #[arg(
        long,
        env = "TICKETRAIL_JOIN",
        value_name = "LIST",
        conflicts_with = "bootstrap"
    )]
    pub join: Option<String>,
    /// Join as a learner, which replicates but never votes. Needs --join, or `join` in the file
    #[arg(long, env = "TICKETRAIL_LEARNER")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub learner: bool,
    /// The name of the shard that this node founds or joins, for `shard create` [default: main]
    #[arg(long, env = "TICKETRAIL_SHARD", value_name = "NAME")]
    pub shard: Option<String>,
    /// If the disk was rolled back to an older state, fetch the missing data from the other nodes
    #[arg(long, env = "TICKETRAIL_CATCH_UP")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub catch_up: bool,
    /// Do not wait for unreachable voters to confirm that the disk is current. If the disk was rolled back, messages can be lost. With
    /// `=false`, wait for them forever [default: wait 30 s]
    #[arg(long, env = "TICKETRAIL_TRUST_DISK", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub trust_disk: Option<bool>,
    /// Vote even though the disk is known to be rolled back. Data that only absent nodes have is lost
    #[arg(long, env = "TICKETRAIL_ACCEPT_LOSS")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accept_loss: bool,
    /// The address at which clients reach this node [default: as in --bootstrap, else --listen]
    #[arg(long, env = "TICKETRAIL_ADVERTISE", value_name = "ADDR")]
    pub advertise: Option<String>,
    /// The address at which other nodes reach this node [default: as in --bootstrap, else --peer-listen]
    #[arg(long, env = "TICKETRAIL_PEER_ADVERTISE", value_name = "ADDR")]
    pub peer_advertise: Option<String>,
    /// The id of the cluster: 32 hexadecimal digits, the same on all nodes. Only the very first start uses it. With an empty disk
    /// and neither --bootstrap nor --join, the node waits until it is added [default: derived from --bootstrap, or fetched by
    /// --join]
    #[arg(long, env = "TICKETRAIL_CLUSTER_ID", value_name = "HEX")]
    pub cluster_id: Option<String>,
    /// How long the leader may be silent before an election, in milliseconds. Give all nodes at least ten times the longest round
    /// trip between them [default: 450]
    #[arg(long, env = "TICKETRAIL_ELECTION_TIMEOUT_MS", value_name = "MS")]
    pub election_timeout_ms: Option<u64>,
    /// How many threads serve clients and other nodes [default: half the cores]
    #[arg(long, env = "TICKETRAIL_WORKER_THREADS", value_name = "N")]
    pub worker_threads: Option<usize>,
    /// For testing only: the size of the log's segments
    #[arg(long, env = "TICKETRAIL_TEST_SEGMENT_BYTES", hide = true)]
    #[serde(skip)]
    pub test_segment_bytes: Option<u64>,
    /// Whether clients may fetch the protos by gRPC reflection [default: true]
    #[arg(long, env = "TICKETRAIL_REFLECTION", value_name = "BOOL")]
    pub reflection: Option<bool>,
    /// A TOML file with these settings and further ones, in the sections `[tls]`, `[users]`, `[limits]`, `[storage]`, `[snapshots]`, `[stop]`,
    /// `[amqp]`, `[redis]`, `[sqs]`, `[kafka]`, `[activemq]`, `[metrics]`, `[console]`, `[log]` and `[tracing]`
    #[arg(long, env = "TICKETRAIL_CONFIG", value_name = "FILE")]
    #[serde(skip)]
    pub config: Option<PathBuf>,
    /// A PEM file with this node's certificate, which turns TLS on. The node notices when the file changes [default: off]
    #[arg(
        long,
        env = "TICKETRAIL_TLS_CERTIFICATE",
        value_name = "FILE",
        hide_env_values = true
    )]
    pub tls_certificate: Option<String>,
    /// A PEM file with its private key [default: the file of --tls-certificate]
    #[arg(
        long,
        env = "TICKETRAIL_TLS_KEY",
        value_name = "FILE",
        hide_env_values = true
    )]
    pub tls_key: Option<String>,
    /// A PEM file with the certificate authorities that issue the certificates of nodes
    #[arg(
        long,
        env = "TICKETRAIL_TLS_CA",
        value_name = "FILE",
        hide_env_values = true
    )]
    pub tls_ca: Option<String>,
    /// Refuse plaintext connections, until `ticketrail cluster tls` sets a policy
    #[arg(long, env = "TICKETRAIL_TLS_REQUIRE")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tls_require: bool,
    /// The addresses to serve AMQP 0-9-1 and 1.0 on, for the clients of RabbitMQ and Service Bus, separated by commas [default: off]
    #[arg(long, env = "TICKETRAIL_AMQP_LISTEN", value_name = "LIST")]
    pub amqp_listen: Option<String>,
    /// The load balancers that send a PROXY header to --amqp-listen [default: none]
    #[arg(long, env = "TICKETRAIL_AMQP_PROXY_PROTOCOL_FROM", value_name = "LIST")]
    pub amqp_proxy_protocol_from: Option<String>,
    /// The addresses to serve a part of RabbitMQ's HTTP API on [default: off]
    #[arg(long, env = "TICKETRAIL_AMQP_MANAGEMENT_LISTEN", value_name = "LIST")]
    pub amqp_management_listen: Option<String>,
    /// The load balancers that send a PROXY header to --amqp-management-listen [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_AMQP_MANAGEMENT_PROXY_PROTOCOL_FROM",
        value_name = "LIST"
    )]
    pub amqp_management_proxy_protocol_from: Option<String>,
    /// Let RabbitMQ's HTTP API create, delete, purge, publish and get
    #[arg(long, env = "TICKETRAIL_AMQP_MANAGEMENT_WRITES", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub amqp_management_writes: Option<bool>,
    /// End an AMQP connection whose client has been silent for two of its heartbeats
    #[arg(long, env = "TICKETRAIL_AMQP_ENFORCE_HEARTBEATS", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub amqp_enforce_heartbeats: Option<bool>,
    /// The addresses to serve the administration API of Service Bus on [default: off]
    #[arg(long, env = "TICKETRAIL_AMQP_SERVICEBUS_LISTEN", value_name = "LIST")]
    pub amqp_servicebus_listen: Option<String>,
    /// The load balancers that send a PROXY header to --amqp-servicebus-listen [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_AMQP_SERVICEBUS_PROXY_PROTOCOL_FROM",
        value_name = "LIST"
    )]
    pub amqp_servicebus_proxy_protocol_from: Option<String>,
    /// The addresses to serve Redis's lists and streams on, separated by commas [default: off]
    #[arg(long, env = "TICKETRAIL_REDIS_LISTEN", value_name = "LIST")]
    pub redis_listen: Option<String>,
    /// The load balancers that send a PROXY header to --redis-listen [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_REDIS_PROXY_PROTOCOL_FROM",
        value_name = "LIST"
    )]
    pub redis_proxy_protocol_from: Option<String>,
    /// The namespace of Redis's database 0, for users without a home [default: default]
    #[arg(long, env = "TICKETRAIL_REDIS_NAMESPACE", value_name = "NAME")]
    pub redis_namespace: Option<String>,
    /// Let FLUSHDB and FLUSHALL delete the lists and streams that Redis's clients created
    #[arg(long, env = "TICKETRAIL_REDIS_ALLOW_FLUSH", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub redis_allow_flush: Option<bool>,
    /// The addresses to serve the clients of Amazon SQS and SNS on, separated by commas [default: off]
    #[arg(long, env = "TICKETRAIL_SQS_LISTEN", value_name = "LIST")]
    pub sqs_listen: Option<String>,
    /// The load balancers that send a PROXY header to --sqs-listen [default: none]
    #[arg(long, env = "TICKETRAIL_SQS_PROXY_PROTOCOL_FROM", value_name = "LIST")]
    pub sqs_proxy_protocol_from: Option<String>,
    /// The namespace of SQS's requests whose access key names none, for users without a home [default: default]
    #[arg(long, env = "TICKETRAIL_SQS_NAMESPACE", value_name = "NAME")]
    pub sqs_namespace: Option<String>,
    /// The beginning of SQS's queue URLs, if a proxy changes the host or scheme [default: as in the request]
    #[arg(long, env = "TICKETRAIL_SQS_URL", value_name = "URL")]
    pub sqs_url: Option<String>,
    /// The secret file from which SQS's access keys are derived. Give all nodes the same [default: no access keys]
    #[arg(
        long,
        env = "TICKETRAIL_SQS_SIGNING_KEY_FILE",
        value_name = "FILE",
        hide_env_values = true
    )]
    #[serde(skip)]
    pub sqs_signing_key_file: Option<PathBuf>,
    /// Accept SQS's attributes for encryption and return them, although nothing is encrypted on disk
    #[arg(long, env = "TICKETRAIL_SQS_KEEP_ENCRYPTION_ATTRIBUTES", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub sqs_keep_encryption_attributes: Option<bool>,
    /// The addresses to serve Kafka's clients on, separated by commas [default: off]
    #[arg(long, env = "TICKETRAIL_KAFKA_LISTEN", value_name = "LIST")]
    pub kafka_listen: Option<String>,
    /// The load balancers that send a PROXY header to --kafka-listen [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_KAFKA_PROXY_PROTOCOL_FROM",
        value_name = "LIST"
    )]
    pub kafka_proxy_protocol_from: Option<String>,
    /// This node's address as Kafka's clients are told it [default: the first of --kafka-listen]
    #[arg(long, env = "TICKETRAIL_KAFKA_ADVERTISE", value_name = "HOST:PORT")]
    pub kafka_advertise: Option<String>,
    /// One address that leads Kafka's clients to all nodes, such as a load balancer [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_KAFKA_SHARED_ADDRESS",
        value_name = "HOST:PORT"
    )]
    pub kafka_shared_address: Option<String>,
    /// The namespace whose streams are Kafka's topics, for users without a home [default: default]
    #[arg(long, env = "TICKETRAIL_KAFKA_NAMESPACE", value_name = "NAME")]
    pub kafka_namespace: Option<String>,
    /// Whether a Kafka topic is created at its first use [default: true]
    #[arg(long, env = "TICKETRAIL_KAFKA_AUTO_CREATE_TOPICS", value_name = "BOOL")]
    pub kafka_auto_create_topics: Option<bool>,
    /// The partitions of a Kafka topic whose creator names no number [default: 1]
    #[arg(long, env = "TICKETRAIL_KAFKA_DEFAULT_PARTITIONS", value_name = "N")]
    pub kafka_default_partitions: Option<u32>,
    /// The retention of a Kafka topic whose creator names none. -1 is for ever [default: 7 days]
    #[arg(
        long,
        env = "TICKETRAIL_KAFKA_DEFAULT_RETENTION_MS",
        value_name = "MS",
        allow_negative_numbers = true
    )]
    pub kafka_default_retention_ms: Option<i64>,
    /// How long a new Kafka group waits for more members [default: 3000]
    #[arg(
        long,
        env = "TICKETRAIL_KAFKA_INITIAL_REBALANCE_DELAY_MS",
        value_name = "MS"
    )]
    pub kafka_initial_rebalance_delay_ms: Option<u64>,
    /// How long an unused Kafka group keeps its positions [default: for ever]
    #[arg(
        long,
        env = "TICKETRAIL_KAFKA_POSITION_RETENTION_MS",
        value_name = "MS"
    )]
    pub kafka_position_retention_ms: Option<u64>,
    /// The addresses to serve ActiveMQ's Java client on (OpenWire), separated by commas [default: off]
    #[arg(long, env = "TICKETRAIL_ACTIVEMQ_LISTEN", value_name = "LIST")]
    pub activemq_listen: Option<String>,
    /// The load balancers that send a PROXY header to --activemq-listen [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_ACTIVEMQ_PROXY_PROTOCOL_FROM",
        value_name = "LIST"
    )]
    pub activemq_proxy_protocol_from: Option<String>,
    /// The addresses to serve STOMP on, separated by commas [default: off]
    #[arg(long, env = "TICKETRAIL_ACTIVEMQ_STOMP_LISTEN", value_name = "LIST")]
    pub activemq_stomp_listen: Option<String>,
    /// The load balancers that send a PROXY header to --activemq-stomp-listen [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_ACTIVEMQ_STOMP_PROXY_PROTOCOL_FROM",
        value_name = "LIST"
    )]
    pub activemq_stomp_proxy_protocol_from: Option<String>,
    /// The addresses to serve MQTT on, separated by commas [default: off]
    #[arg(long, env = "TICKETRAIL_ACTIVEMQ_MQTT_LISTEN", value_name = "LIST")]
    pub activemq_mqtt_listen: Option<String>,
    /// The load balancers that send a PROXY header to --activemq-mqtt-listen [default: none]
    #[arg(
        long,
        env = "TICKETRAIL_ACTIVEMQ_MQTT_PROXY_PROTOCOL_FROM",
        value_name = "LIST"
    )]
    pub activemq_mqtt_proxy_protocol_from: Option<String>,
    /// The namespace of the queues and topics of OpenWire, STOMP, MQTT, AMQP 1.0 and Service Bus, for users without a home [default: default]
    #[arg(long, env = "TICKETRAIL_ACTIVEMQ_NAMESPACE", value_name = "NAME")]
    pub activemq_namespace: Option<String>,
    /// The file with the providers and rules of single sign-on [default: none]
    #[arg(long, env = "TICKETRAIL_USERS_OIDC_FILE", value_name = "FILE")]
    pub users_oidc_file: Option<String>,
    /// The address to serve the console on. Visitors log in if the cluster requires authentication. Otherwise, if other machines can reach
    /// it, they need the token from the log [default: off]
    #[arg(long, env = "TICKETRAIL_CONSOLE_LISTEN", value_name = "ADDR")]
    pub console_listen: Option<String>,
    /// The address to serve metrics and health on, over HTTP and, with a certificate, HTTPS [default: off]
    #[arg(long, env = "TICKETRAIL_METRICS_LISTEN", value_name = "ADDR")]
    pub metrics_listen: Option<String>,
    /// The format of log lines [default: text]
    #[arg(long, env = "TICKETRAIL_LOG_FORMAT", value_name = "FORMAT", value_parser = ["text", "json"])]
    pub log_format: Option<String>,
    /// The log filter: a level, or directives such as `info,ticketrail_raft=debug` [default: info,openraft=off]
    #[arg(
        long = "log-level",
        alias = "log",
        env = "TICKETRAIL_LOG",
        value_name = "FILTER"
    )]
    #[serde(rename = "log_filter")]
    pub log: Option<String>,
}
