//! The health of nodes.

use clap::Args;

/// Check whether nodes are ready for clients, for health checks in containers and scripts
///
/// The command asks every node in --endpoints. The exit code is 0 if all of them are ready, and 3 if not. If the cluster has several shards, each
/// of them must be ready, too.
#[derive(Debug, Clone, Args)]
pub(crate) struct Health {
    /// Check only that the process is alive, with or without a majority
    #[arg(long)]
    pub(crate) live: bool,
    /// Check only the nodes in --endpoints, and no other shard. Use it for a container's own health
    #[arg(long)]
    pub(crate) endpoints_only: bool,
    /// Wait until all nodes pass the check, up to --timeout
    #[arg(long)]
    pub(crate) wait: bool,
}
