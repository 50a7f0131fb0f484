//! Section `[redis]`: the port for Redis's clients.

use serde::Deserialize;
use ticketrail_gateway::listen::Proxies;

use super::validated::{ConfigError, addresses, namespace, proxies};

/// Section `[redis]`, not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawRedis {
    /// Addresses for Redis's lists and streams: `host:port,...`. With `[tls]`, each also serves `rediss://` (default off).
    pub listen: Option<String>,
    /// Load balancers that send a [PROXY header](clusters.md#client-addresses-behind-a-load-balancer) to `listen` (default none).
    pub proxy_protocol_from: Option<String>,
    /// The namespace of database 0, for users without a home. Any other database N is `dbN`. Give all nodes the same (default `default`).
    pub namespace: Option<String>,
    /// Lets `FLUSHDB` and `FLUSHALL` delete the lists and streams that Redis's clients created (default `false`).
    pub allow_flush: Option<bool>,
}

/// Section `[redis]`, validated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedisConfig {
    /// Where the protocol is served, each as `host:port`. An empty list leaves the port closed.
    pub listen: Vec<String>,
    /// The load balancers that send a PROXY header to `listen`.
    pub proxy_protocol_from: Proxies,
    /// The namespace of database 0. It need not exist.
    pub namespace: String,
    /// Whether `FLUSHDB` and `FLUSHALL` are allowed.
    pub allow_flush: bool,
}

impl RawRedis {
    pub(super) fn validate(self) -> Result<RedisConfig, ConfigError> {
        Ok(RedisConfig {
            listen: addresses("redis.listen", self.listen.as_deref())?,
            proxy_protocol_from: proxies(
                "redis.proxy_protocol_from",
                self.proxy_protocol_from.as_deref(),
            )?,
            namespace: namespace("redis.namespace", self.namespace.as_deref())?,
            allow_flush: self.allow_flush.unwrap_or(false),
        })
    }
}
