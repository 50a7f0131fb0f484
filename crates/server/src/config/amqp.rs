//! Section `[amqp]`: the ports for RabbitMQ's clients and tools.

use serde::Deserialize;

use super::validated::{ConfigError, addresses};

/// Section `[amqp]`, not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawAmqp {
    /// Addresses for AMQP 0-9-1: `host:port,...`. With `[tls]`, each also serves `amqps://` (default off).
    pub listen: Option<String>,
    /// Addresses for the read-only part of RabbitMQ's HTTP API (default off).
    pub management_listen: Option<String>,
}

/// Section `[amqp]`, validated. An empty list leaves its port closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmqpConfig {
    /// Where AMQP is served, each as `host:port`.
    pub listen: Vec<String>,
    /// Where RabbitMQ's HTTP API is served, each as `host:port`.
    pub management_listen: Vec<String>,
}

impl RawAmqp {
    pub(super) fn validate(self) -> Result<AmqpConfig, ConfigError> {
        Ok(AmqpConfig {
            listen: addresses("amqp.listen", self.listen.as_deref())?,
            management_listen: addresses(
                "amqp.management_listen",
                self.management_listen.as_deref(),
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
            management_listen: None,
        };
        let config = written.validate().unwrap();
        assert_eq!(config.listen, ["127.0.0.1:5672", "[::1]:5672"]);
        assert!(config.management_listen.is_empty());
    }
}
