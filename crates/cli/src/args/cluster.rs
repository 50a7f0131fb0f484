//! The cluster: look at it, change who belongs to it.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Show the nodes: who leads, who is up, how far each one is
    Status {
        /// Show it again each second, until interrupted
        #[arg(long)]
        watch: bool,
    },
    /// Say whether a node may be stopped now: whether the others go on without it
    ///
    /// The exit code is 0 when it may, else 3.
    #[command(
        after_help = "Example, before the restart of node 2:\n  ticketrail cluster can-stop 2 --wait --timeout 10m"
    )]
    CanStop {
        /// The node
        node: u64,
        /// Wait until it may, up to --timeout
        #[arg(long)]
        wait: bool,
    },
    /// Show who is connected: where from, to which node, what they publish to and what they consume
    Clients {
        /// Only those that consume this queue
        #[arg(long)]
        queue: Option<String>,
        /// Only those that publish to the queue or exchange of this name
        #[arg(long, value_name = "NAME", conflicts_with = "queue")]
        publishes_to: Option<String>,
    },
    /// Add a running node with an empty disk, as a learner; for a member: set its addresses
    ///
    /// A node that is started with --join does this by itself. One that is started with --cluster-id alone
    /// waits for it.
    Add {
        /// The number of the node; one that was never used
        node: u64,
        /// Where other nodes reach it
        #[arg(long, value_name = "ADDR")]
        peer: String,
        /// Where clients reach it
        #[arg(long, value_name = "ADDR")]
        client: String,
        /// Wait until it has caught up, up to --timeout
        #[arg(long)]
        wait: bool,
    },
    /// Make a learner a voter
    Promote {
        /// The node
        node: u64,
        /// Wait until it has caught up, up to --timeout
        #[arg(long)]
        wait: bool,
    },
    /// Make a voter a learner: it follows and has no vote
    Demote {
        /// The node
        node: u64,
    },
    /// Remove a node for good, up or down; its number is never used again
    #[command(alias = "rm")]
    Remove {
        /// The node
        node: u64,
    },
    /// Make another voter the leader
    Transfer {
        /// The node [default: the most complete of the others]
        node: Option<u64>,
    },
}
