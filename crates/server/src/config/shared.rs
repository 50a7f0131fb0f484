//! The settings that should be the same on all nodes. `cluster status` compares them, and `init --join` copies them to new nodes.

use serde_json::{Value, json};
use ticketrail_broker::SigningKey;
use ticketrail_proto::v1::SharedSetting;

use super::kafka::FOR_EVER;
use super::{RawConfig, ServerConfig};

impl ServerConfig {
    /// The settings that a client could tell nodes apart by, and the election timeout.
    pub(crate) fn shared_settings(&self) -> Vec<SharedSetting> {
        let least = RawConfig {
            node_id: Some(1),
            listen: Some("localhost:1".to_owned()),
            peer_listen: Some("localhost:2".to_owned()),
            data_dir: Some(self.data_dir.clone()),
            ..RawConfig::default()
        };
        let defaults = least.validate().expect("the defaults are valid");
        let both = values(self).into_iter().zip(values(&defaults));
        both.map(|((name, value), (_, default))| SharedSetting {
            name: name.to_owned(),
            value_json: value.to_string(),
            is_default: value == default,
        })
        .collect()
    }
}

/// Each value in the form of the configuration file.
#[rustfmt::skip]
fn values(config: &ServerConfig) -> Vec<(&'static str, Value)> {
    let ServerConfig { amqp, redis, sqs, kafka, activemq, limits, .. } = config;
    let list = |addresses: &[String]| json!((!addresses.is_empty()).then(|| addresses.join(",")));
    let mut anonymous_names = config.users.anonymous_names.clone();
    anonymous_names.sort();
    vec![
        ("election_timeout_ms", json!(config.election_timeout.as_millis())),
        ("proxy_protocol_from", json!(config.proxy_protocol_from.to_setting())),
        ("users.anonymous_names", json!(anonymous_names)),
        ("users.oidc_file", json!(config.users.oidc.as_ref().map(|it| it.path().to_string_lossy()))),
        ("amqp.listen", list(&amqp.listen)),
        ("amqp.proxy_protocol_from", json!(amqp.proxy_protocol_from.to_setting())),
        ("amqp.servicebus_listen", list(&amqp.servicebus_listen)),
        ("amqp.servicebus_proxy_protocol_from", json!(amqp.servicebus_proxy_protocol_from.to_setting())),
        ("amqp.management_listen", list(&amqp.management_listen)),
        ("amqp.management_proxy_protocol_from", json!(amqp.management_proxy_protocol_from.to_setting())),
        ("amqp.management_writes", json!(amqp.management_writes)),
        ("amqp.enforce_heartbeats", json!(amqp.enforce_heartbeats)),
        ("redis.listen", list(&redis.listen)),
        ("redis.proxy_protocol_from", json!(redis.proxy_protocol_from.to_setting())),
        ("redis.namespace", json!(redis.namespace)),
        ("redis.allow_flush", json!(redis.allow_flush)),
        ("sqs.listen", list(&sqs.listen)),
        ("sqs.proxy_protocol_from", json!(sqs.proxy_protocol_from.to_setting())),
        ("sqs.namespace", json!(sqs.namespace)),
        ("sqs.url", json!(sqs.url)),
        ("sqs.signing_key_file", json!(sqs.signing_key.as_ref().map(SigningKey::fingerprint))),
        ("sqs.keep_encryption_attributes", json!(sqs.keep_encryption_attributes)),
        ("kafka.listen", list(&kafka.listen)),
        ("kafka.proxy_protocol_from", json!(kafka.proxy_protocol_from.to_setting())),
        ("kafka.shared_address", json!(kafka.shared_address)),
        ("kafka.namespace", json!(kafka.namespace)),
        ("kafka.auto_create_topics", json!(kafka.auto_create_topics)),
        ("kafka.default_partitions", json!(kafka.default_partitions)),
        ("kafka.default_retention_ms", kafka.default_retention.map_or(json!(FOR_EVER), |time| json!(time.as_millis()))),
        ("kafka.initial_rebalance_delay_ms", json!(kafka.initial_rebalance_delay.as_millis())),
        ("kafka.position_retention_ms", json!(kafka.position_retention.map(|time| time.as_millis()))),
        ("activemq.listen", list(&activemq.listen)),
        ("activemq.proxy_protocol_from", json!(activemq.proxy_protocol_from.to_setting())),
        ("activemq.stomp_listen", list(&activemq.stomp_listen)),
        ("activemq.stomp_proxy_protocol_from", json!(activemq.stomp_proxy_protocol_from.to_setting())),
        ("activemq.mqtt_listen", list(&activemq.mqtt_listen)),
        ("activemq.mqtt_proxy_protocol_from", json!(activemq.mqtt_proxy_protocol_from.to_setting())),
        ("activemq.namespace", json!(activemq.namespace)),
        ("limits.body_bytes_max", json!(limits.body_bytes_max)),
        ("limits.batch_messages_max", json!(limits.batch_messages_max)),
        ("limits.batch_bytes_max", json!(limits.batch_bytes_max)),
        ("console.listen", json!(config.console_listen)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: &str = "node_id = 1\nlisten = 'a:1'\npeer_listen = 'a:2'\ndata_dir = 'data'\n";

    fn shared(more: &str) -> Vec<SharedSetting> {
        let written = RawConfig::parse(&format!("{NODE}{more}")).unwrap();
        written.validate().unwrap().shared_settings()
    }

    #[test]
    fn the_reported_values_are_valid_settings_with_the_same_meaning() {
        assert!(shared("").iter().all(|setting| setting.is_default));
        let first = shared(
            "redis.proxy_protocol_from = '10.0.1.0/24, 10.0.0.9'\nkafka.default_retention_ms = -1",
        );
        assert_eq!(first.iter().filter(|one| !one.is_default).count(), 2);
        let set = first.iter().filter(|one| one.value_json != "null");
        let lines = set.map(|one| format!("{} = {}", one.name, one.value_json));
        assert_eq!(shared(&lines.collect::<Vec<_>>().join("\n")), first);
    }

    /// A new setting of a protocol must be compared, unless it is named here.
    #[test]
    fn every_setting_of_a_protocol_is_shared() {
        let names: Vec<String> = shared("").into_iter().map(|one| one.name).collect();
        for section in ["amqp", "redis", "sqs", "kafka", "activemq"] {
            let error = toml::from_str::<RawConfig>(&format!("{section}.x = 1")).unwrap_err();
            // The parser lists the known keys after the unknown one.
            for key in error.message().split('`').skip(3).step_by(2) {
                let name = format!("{section}.{key}");
                assert!(name == "kafka.advertise" || names.contains(&name), "{name}");
            }
        }
    }
}
