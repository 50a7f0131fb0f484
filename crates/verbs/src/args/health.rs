//! The health of nodes.

use clap::Args;

/// Check whether nodes are ready for clients, for health checks in containers and scripts
///
/// The command asks every node in --endpoints. The exit code is 0 if all of them are ready, and 3 if not.
#[derive(Debug, Clone, Args)]
pub(crate) struct Health {
    /// Check only that the process is alive, with or without a majority
    #[arg(long)]
    pub(crate) live: bool,
    /// Wait until all nodes pass the check, up to --timeout
    #[arg(long)]
    pub(crate) wait: bool,
}
