//! Section `[amqp]`: the ports for the clients and tools of RabbitMQ and Service Bus.

use serde::Deserialize;
use ticketrail_gateway::listen::Proxies;

use super::validated::{ConfigError, addresses, proxies};

/// Section `[amqp]`, not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawAmqp {
    /// Addresses for AMQP 0-9-1 and 1.0: `host:port,...`. With `[tls]`, each also serves `amqps://` (default off).
    pub listen: Option<String>,
    /// Load balancers that send a [PROXY header](clusters.md#client-addresses-behind-a-load-balancer) to `listen` (default none).
    pub proxy_protocol_from: Option<String>,
    /// Addresses for a part of RabbitMQ's HTTP API (default off).
    pub management_listen: Option<String>,
    /// Load balancers that send a [PROXY header](clusters.md#client-addresses-behind-a-load-balancer) to `management_listen` (default
    /// none).
    pub management_proxy_protocol_from: Option<String>,
    /// Lets [the HTTP API](migrating/rabbitmq.md#the-http-api) create, delete, purge, publish and get (default `false`).
    pub management_writes: Option<bool>,
    /// Ends a connection whose client has been silent for two of its heartbeats. Set it behind a proxy, which hides a dead machine (default `false`).
    pub enforce_heartbeats: Option<bool>,
    /// Addresses for [the administration API of Service Bus](migrating/service-bus.md#create-entities) (default off).
    pub servicebus_listen: Option<String>,
    /// Load balancers that send a PROXY header to `servicebus_listen` (default none).
    pub servicebus_proxy_protocol_from: Option<String>,
}

/// Section `[amqp]`, validated. An empty list leaves its port closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmqpConfig {
    /// Where AMQP is served, each as `host:port`.
    pub listen: Vec<String>,
    /// The load balancers that send a PROXY header to `listen`.
    pub proxy_protocol_from: Proxies,
    /// Where RabbitMQ's HTTP API is served, each as `host:port`.
    pub management_listen: Vec<String>,
    /// The load balancers that send a PROXY header to `management_listen`.
    pub management_proxy_protocol_from: Proxies,
    /// Whether the HTTP API makes changes.
    pub management_writes: bool,
    /// Whether missed heartbeats end a connection.
    pub enforce_heartbeats: bool,
    /// Where the administration API of Service Bus is served, each as `host:port`.
    pub servicebus_listen: Vec<String>,
    /// The load balancers that send a PROXY header to `servicebus_listen`.
    pub servicebus_proxy_protocol_from: Proxies,
}

impl RawAmqp {
    pub(super) fn validate(self) -> Result<AmqpConfig, ConfigError> {
        Ok(AmqpConfig {
            listen: addresses("amqp.listen", self.listen.as_deref())?,
            proxy_protocol_from: proxies(
                "amqp.proxy_protocol_from",
                self.proxy_protocol_from.as_deref(),
            )?,
            management_listen: addresses(
                "amqp.management_listen",
                self.management_listen.as_deref(),
            )?,
            management_proxy_protocol_from: proxies(
                "amqp.management_proxy_protocol_from",
                self.management_proxy_protocol_from.as_deref(),
            )?,
            management_writes: self.management_writes.unwrap_or(false),
            enforce_heartbeats: self.enforce_heartbeats.unwrap_or(false),
            servicebus_listen: addresses(
                "amqp.servicebus_listen",
                self.servicebus_listen.as_deref(),
            )?,
            servicebus_proxy_protocol_from: proxies(
                "amqp.servicebus_proxy_protocol_from",
                self.servicebus_proxy_protocol_from.as_deref(),
            )?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_closed_until_it_has_addresses() {
        let written = RawAmqp {
            listen: Some("127.0.0.1:5672, [::1]:5672".to_owned()),
            ..RawAmqp::default()
        };
        let config = written.validate().unwrap();
        assert_eq!(config.listen, ["127.0.0.1:5672", "[::1]:5672"]);
        assert!(config.management_listen.is_empty());
    }
}
