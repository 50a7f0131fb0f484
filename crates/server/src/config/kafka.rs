//! Section `[kafka]`: the port for Kafka's clients.

use std::time::Duration;

use serde::Deserialize;
use ticketrail_core::limits::{
    AGE_MS_MAX, AGE_MS_MIN, IDLE_EXPIRY_MS_MAX, IDLE_EXPIRY_MS_MIN, PARTITIONS_MAX,
};
use ticketrail_gateway::listen::Proxies;

use super::setting::setting;
use super::validated::{
    ConfigError, address, addresses, invalid, is_reachable, namespace, proxies,
};
use crate::limits;

/// A retention without an end, as Kafka writes it.
pub(super) const FOR_EVER: i64 = -1;

/// Section `[kafka]`, not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawKafka {
    /// Addresses for Kafka's clients: `host:port,...`. With `[tls]`, each also serves TLS (default off).
    pub listen: Option<String>,
    /// Load balancers that send a [PROXY header](clusters.md#client-addresses-behind-a-load-balancer) to `listen` (default none).
    pub proxy_protocol_from: Option<String>,
    /// This node's address as clients are told it. Without it, a wildcard host is replaced by that of the node's address for gRPC,
    /// or by its peer host for clients in the nodes' subnet. Those also get the peer host instead of a loopback address (default the
    /// first of `listen`).
    pub advertise: Option<String>,
    /// One address that leads to all nodes, such as a load balancer. Clients are told no other. Give all nodes the same (default
    /// none).
    pub shared_address: Option<String>,
    /// The namespace whose streams are the topics, for users without a home. Give all nodes the same (default `default`).
    pub namespace: Option<String>,
    /// Creates a topic at its first use (default `true`).
    pub auto_create_topics: Option<bool>,
    /// Partitions of a topic whose creator names no number (default 1; 1 to 10,000).
    pub default_partitions: Option<u32>,
    /// Retention of a topic whose creator names none. -1 is for ever (default 604,800,000, which is 7 days; at least 1,000).
    pub default_retention_ms: Option<i64>,
    /// Time that a new group waits for more members (default 3,000; 0 to 300,000).
    pub initial_rebalance_delay_ms: Option<u64>,
    /// Time for which an unused group keeps its positions. It becomes a group's `idle_expiry` at its first commit, so a change affects
    /// only new groups (default for ever; 1,000 to 31,622,400,000).
    pub position_retention_ms: Option<u64>,
}

/// Section `[kafka]`, validated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KafkaConfig {
    /// Where the protocol is served, each as `host:port`. An empty list leaves the port closed.
    pub listen: Vec<String>,
    /// The load balancers that send a PROXY header to `listen`.
    pub proxy_protocol_from: Proxies,
    /// The `host:port` at which clients reach this node, if it is set.
    pub advertise: Option<String>,
    /// The `host:port` that leads to all nodes.
    pub shared_address: Option<String>,
    /// The namespace whose streams are the topics. It need not exist.
    pub namespace: String,
    /// Whether a topic is created at its first use.
    pub auto_create_topics: bool,
    /// The partitions of a topic whose creator names no number.
    pub default_partitions: u32,
    /// The retention of a topic whose creator names none. `None` is for ever.
    pub default_retention: Option<Duration>,
    /// How long a new group waits for more members.
    pub initial_rebalance_delay: Duration,
    /// How long an unused group keeps its positions. `None` is for ever.
    pub position_retention: Option<Duration>,
}

impl RawKafka {
    pub(super) fn validate(self) -> Result<KafkaConfig, ConfigError> {
        let kafka = self;
        Ok(KafkaConfig {
            listen: addresses("kafka.listen", kafka.listen.as_deref())?,
            proxy_protocol_from: proxies(
                "kafka.proxy_protocol_from",
                kafka.proxy_protocol_from.as_deref(),
            )?,
            advertise: for_clients("kafka.advertise", kafka.advertise)?,
            shared_address: for_clients("kafka.shared_address", kafka.shared_address)?,
            namespace: namespace("kafka.namespace", kafka.namespace.as_deref())?,
            auto_create_topics: kafka.auto_create_topics.unwrap_or(true),
            default_partitions: setting!(kafka.default_partitions)
                .within(1..=PARTITIONS_MAX)?
                .unwrap_or(1),
            default_retention: retention(kafka.default_retention_ms)?,
            initial_rebalance_delay: setting!(kafka.initial_rebalance_delay_ms)
                .within(0..=limits::REBALANCE_DELAY_MS_HARD)?
                .map_or(limits::REBALANCE_DELAY_DEFAULT, Duration::from_millis),
            position_retention: setting!(kafka.position_retention_ms)
                .within(IDLE_EXPIRY_MS_MIN..=IDLE_EXPIRY_MS_MAX)?
                .map(Duration::from_millis),
        })
    }
}

fn for_clients(
    setting: &'static str,
    written: Option<String>,
) -> Result<Option<String>, ConfigError> {
    match written.map(|text| address(setting, text)).transpose()? {
        Some(text) if text.starts_with(':') || text.contains(',') || !is_reachable(&text) => {
            Err(invalid(setting, "one address that clients reach", text))
        }
        checked => Ok(checked),
    }
}

fn retention(written: Option<i64>) -> Result<Option<Duration>, ConfigError> {
    match written.map(|ms| (ms, u64::try_from(ms))) {
        None => Ok(Some(limits::TOPIC_RETENTION_DEFAULT)),
        Some((FOR_EVER, _)) => Ok(None),
        Some((_, Ok(ms @ AGE_MS_MIN..=AGE_MS_MAX))) => Ok(Some(Duration::from_millis(ms))),
        Some((ms, _)) => {
            let must =
                format!("{AGE_MS_MIN}..{AGE_MS_MAX}, or {FOR_EVER} to keep records for ever");
            Err(invalid("kafka.default_retention_ms", must, ms))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_minus_one_keeps_records_for_ever() {
        assert_eq!(retention(Some(-1)), Ok(None));
        assert!(retention(Some(0)).is_err());
        assert!(retention(Some(-2_000)).is_err());
    }

    #[test]
    fn clients_are_never_told_a_wildcard() {
        for wrong in [
            "0.0.0.0:9092",
            "[::]:9092",
            ":9092",
            "a:0",
            "a",
            "a,b:9092",
            "PLAINTEXT://a:9092",
        ] {
            let error = for_clients("kafka.advertise", Some(wrong.into())).unwrap_err();
            assert!(error.to_string().starts_with("`kafka.advertise` must be"));
        }
    }
}
