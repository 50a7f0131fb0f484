//! The current state of a cluster, for `top`, `cluster status` and the console.
//!
//! The code that polls the cluster is in the Rust client library, because it is part of that library's public API.

use std::time::Duration;

use ticketrail_client::proto::{Shard, TlsPolicy};
use ticketrail_client::{Client, ClientOptions, Error, Reason};

pub use ticketrail_client::overview::*;

/// The name of a cluster's first shard.
pub const MAIN: &str = "main";
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A client of the node at `endpoint` alone, with the TLS and the login of `like`. It does not wait for a node that is down.
pub fn client_of(like: &Client, endpoint: &str, timeout: Duration) -> Result<Client, Error> {
    let options = ClientOptions::new().tls_of(like).login_of(like);
    options
        .timeout(timeout)
        .unreachable_max(Duration::ZERO)
        .connect_lazy(endpoint)
}

/// The shards of the cluster, `main` first. Empty if it has only one, as all clusters of older releases do.
pub async fn several_shards(client: &Client) -> Result<Vec<Shard>, Error> {
    match client.shards().await {
        Ok(shards) if shards.len() > 1 => Ok(shards),
        Err(error) if !error.is(Reason::NotYet) => Err(error),
        _ => Ok(Vec::new()),
    }
}

/// `node 2`, or `node 2 of shard events`: ids count within a shard. `shard` is empty if the cluster has only one.
pub fn node_name(shard: &str, id: u64) -> String {
    match shard {
        "" => format!("node {id}"),
        shard => format!("node {id} of shard {shard}"),
    }
}

/// The word for a node's TLS policy.
pub fn tls_policy(policy: TlsPolicy) -> &'static str {
    match policy {
        TlsPolicy::AllowPlain => "allow-plain",
        TlsPolicy::RequireForClients => "require-for-clients",
        TlsPolicy::Require => "require",
        TlsPolicy::Unspecified => "unknown",
    }
}

/// How long before expiry to start warning about a certificate with this lifetime.
///
/// cert-manager and certbot renew when a third of the lifetime is left. `deploy/prometheus/alerts.yml` uses the same thresholds as this code.
pub fn expiry_warning(lifetime: Duration) -> Duration {
    (30 * DAY).min(lifetime / 4)
}

/// How long before its end the warning about a certificate with this lifetime becomes urgent.
pub fn urgent_expiry_warning(lifetime: Duration) -> Duration {
    (7 * DAY).min(lifetime / 10)
}
