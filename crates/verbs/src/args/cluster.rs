//! The arguments of `ticketrail cluster`, which inspects the cluster and changes its members.

use std::net::SocketAddr;

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
pub(crate) struct InShard {
    /// Only this shard. If the cluster has several, a command about one node needs it
    #[arg(long, global = true, value_name = "NAME")]
    pub(crate) shard: Option<String>,
    #[command(subcommand)]
    pub(crate) verb: Cluster,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Cluster {
    /// Show the nodes: which one is the leader, which are up, and how far each has replicated
    Status {
        /// Refresh every second, until interrupted
        #[arg(long)]
        watch: bool,
    },
    /// Check whether the cluster keeps working if a node is stopped now
    ///
    /// It also checks that the node would restart with its current configuration file and certificates. The exit code is 0 if the node can
    /// be stopped, and 3 if not.
    #[command(
        after_help = "Example, before the restart of node 2:\n  ticketrail cluster can-stop 2 --wait --timeout 10m"
    )]
    CanStop {
        /// The node
        node: u64,
        /// Wait until the node can be stopped, up to --timeout
        #[arg(long)]
        wait: bool,
        /// Do not check the node's files. Use this if the node is being retired, the change is intended, or the files are for a newer
        /// release
        #[arg(long)]
        ignore_files: bool,
    },
    /// Show how much of each cap that all namespaces share is used, and who holds the most
    Caps,
    /// List the connected clients: their address, their node, and what they publish to and consume
    Clients {
        /// List only clients that consume this queue
        #[arg(long)]
        queue: Option<String>,
        /// List only clients that publish to the queue or exchange with this name
        #[arg(long, value_name = "NAME", conflicts_with = "queue")]
        publishes_to: Option<String>,
    },
    /// Close a client's connection
    ///
    /// The client may connect again: to keep it out, revoke its login. An AMQP client's unacknowledged messages are requeued at once.
    #[command(after_help = "Example:\n  ticketrail cluster disconnect 10.0.0.7:51234")]
    Disconnect {
        /// The client's address, `host:port`, as `cluster clients` shows it
        address: SocketAddr,
        /// Ask only this node. Without it, every node closes its connections from that address
        #[arg(long, value_name = "ID")]
        node: Option<u64>,
    },
    /// Show each node's TLS status, the plaintext clients and the next step, or change the TLS policy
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
    /// Promote a learner to a voter
    Promote {
        /// The node
        node: u64,
        /// Wait until the node has caught up, up to --timeout
        #[arg(long)]
        wait: bool,
    },
    /// Demote a voter to a learner, which replicates but does not vote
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
    /// Transfer leadership to another voter
    Transfer {
        /// The new leader [default: the other voter with the most complete log]
        node: Option<u64>,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum TlsChange {
    /// Show the TLS status (the default)
    #[command(hide = true)]
    Status,
    /// Refuse plaintext connections, and close those that are open
    ///
    /// Every node must be up and have a certificate. The command is refused if clients connected without TLS in the last 10 minutes. Health
    /// checks may still connect without TLS. So may clients on loopback, unless `tls.plain_loopback` is false.
    ///
    /// TLS encrypts traffic and authenticates nodes to each other. Requiring it does not authenticate clients or change their permissions:
    /// see `ticketrail user`.
    Require {
        /// Require TLS only for clients, and not between nodes
        #[arg(long)]
        clients_only: bool,
        /// Require TLS even if plaintext clients still connect
        #[arg(long)]
        force: bool,
    },
    /// Accept plaintext connections again. TLS connections are not affected
    AllowPlain,
}
