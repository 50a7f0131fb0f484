//! The arguments of `ticketrail cluster`, which inspects the cluster and changes its members.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Show the nodes: which one leads, which are up, and how far each has replicated
    Status {
        /// Refresh every second, until interrupted
        #[arg(long)]
        watch: bool,
    },
    /// Check whether the cluster keeps working if a node is stopped now
    ///
    /// It also checks that the node would come back with its settings file and certificates as they are now. The exit code is 0 if
    /// the node can be stopped, and 3 if not.
    #[command(
        after_help = "Example, before the restart of node 2:\n  ticketrail cluster can-stop 2 --wait --timeout 10m"
    )]
    CanStop {
        /// The node
        node: u64,
        /// Wait until the node can be stopped, up to --timeout
        #[arg(long)]
        wait: bool,
        /// Do not check the node's files: it stops for good, their change is meant, or they are for a newer release
        #[arg(long)]
        ignore_files: bool,
    },
    /// List the connected clients: their address, their node, and what they publish to and consume
    Clients {
        /// List only clients that consume this queue
        #[arg(long)]
        queue: Option<String>,
        /// List only clients that publish to the queue or exchange with this name
        #[arg(long, value_name = "NAME", conflicts_with = "queue")]
        publishes_to: Option<String>,
    },
    /// Show each node's TLS, the clients without TLS and the next step; or require TLS
    Tls {
        #[command(subcommand)]
        change: Option<TlsChange>,
    },
    /// Add a running node with an empty disk as a learner, or change the addresses of a member
    ///
    /// A node that is started with --join adds itself. A node that is started with only --cluster-id waits for this command.
    Add {
        /// The id of the node. A new node needs an id that was never used
        node: u64,
        /// The address at which other nodes reach the node
        #[arg(long, value_name = "ADDR")]
        peer: String,
        /// The address at which clients reach the node
        #[arg(long, value_name = "ADDR")]
        client: String,
        /// Wait until the node has caught up, up to --timeout
        #[arg(long)]
        wait: bool,
    },
    /// Make a learner a voter
    Promote {
        /// The node
        node: u64,
        /// Wait until the node has caught up, up to --timeout
        #[arg(long)]
        wait: bool,
    },
    /// Make a voter a learner, which replicates but does not vote
    Demote {
        /// The node
        node: u64,
    },
    /// Remove a node permanently, whether it is up or down. Its id can never be used again
    #[command(alias = "rm")]
    Remove {
        /// The node
        node: u64,
    },
    /// Make another voter the leader
    Transfer {
        /// The new leader [default: the other voter with the most complete log]
        node: Option<u64>,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum TlsChange {
    /// The same as without a verb
    #[command(hide = true)]
    Status,
    /// Refuse connections without TLS, and end those that are open
    ///
    /// Every node must be up and have a certificate. The command is refused if clients came without TLS in the last 10 minutes.
    /// Health checks may still come without TLS. So may clients on loopback, unless `tls.plain_loopback` is false.
    ///
    /// TLS encrypts, and tells nodes from strangers. It logs nobody in: each client may still do everything.
    Require {
        /// Require TLS only of clients, and not between nodes
        #[arg(long)]
        clients_only: bool,
        /// Require TLS although clients still come without it
        #[arg(long)]
        force: bool,
    },
    /// Accept connections without TLS again. Those with TLS go on
    AllowPlain,
}
