//! Section `[activemq]`: the ports for ActiveMQ's clients.

use serde::Deserialize;
use ticketrail_gateway::listen::Proxies;

use super::validated::{ConfigError, addresses, namespace, proxies};

/// Section `[activemq]`, not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawActiveMq {
    /// Addresses for JMS over OpenWire: `host:port,...`. With `[tls]`, each also serves `ssl://` (default off).
    pub listen: Option<String>,
    /// Load balancers that send a [PROXY header](clusters.md#client-addresses-behind-a-load-balancer) to `listen` (default none).
    pub proxy_protocol_from: Option<String>,
    /// Addresses for STOMP, likewise (default off).
    pub stomp_listen: Option<String>,
    /// Load balancers that send a PROXY header to `stomp_listen` (default none).
    pub stomp_proxy_protocol_from: Option<String>,
    /// Addresses for MQTT, likewise (default off).
    pub mqtt_listen: Option<String>,
    /// Load balancers that send a PROXY header to `mqtt_listen` (default none).
    pub mqtt_proxy_protocol_from: Option<String>,
    /// The namespace for users without a home, also on AMQP 1.0 and Service Bus. Give all nodes the same (default `default`).
    pub namespace: Option<String>,
}

/// Section `[activemq]`, validated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActiveMqConfig {
    /// Where OpenWire is served, each as `host:port`. An empty list leaves the port closed.
    pub listen: Vec<String>,
    /// The load balancers that send a PROXY header to `listen`.
    pub proxy_protocol_from: Proxies,
    /// Where STOMP is served.
    pub stomp_listen: Vec<String>,
    /// The load balancers that send a PROXY header to `stomp_listen`.
    pub stomp_proxy_protocol_from: Proxies,
    /// Where MQTT is served.
    pub mqtt_listen: Vec<String>,
    /// The load balancers that send a PROXY header to `mqtt_listen`.
    pub mqtt_proxy_protocol_from: Proxies,
    /// The namespace of all of them. It need not exist.
    pub namespace: String,
}

impl RawActiveMq {
    pub(super) fn validate(self) -> Result<ActiveMqConfig, ConfigError> {
        Ok(ActiveMqConfig {
            listen: addresses("activemq.listen", self.listen.as_deref())?,
            proxy_protocol_from: proxies(
                "activemq.proxy_protocol_from",
                self.proxy_protocol_from.as_deref(),
            )?,
            stomp_listen: addresses("activemq.stomp_listen", self.stomp_listen.as_deref())?,
            stomp_proxy_protocol_from: proxies(
                "activemq.stomp_proxy_protocol_from",
                self.stomp_proxy_protocol_from.as_deref(),
            )?,
            mqtt_listen: addresses("activemq.mqtt_listen", self.mqtt_listen.as_deref())?,
            mqtt_proxy_protocol_from: proxies(
                "activemq.mqtt_proxy_protocol_from",
                self.mqtt_proxy_protocol_from.as_deref(),
            )?,
            namespace: namespace("activemq.namespace", self.namespace.as_deref())?,
        })
    }
}
