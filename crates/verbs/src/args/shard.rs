//! The arguments of `ticketrail shard`.

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum Shard {
    /// Add a group of new nodes to the cluster, to own namespaces
    ///
    /// Start those nodes first, like a cluster of their own, and with `serve --shard NAME`. After a restore of that shard or of `main`, this
    /// attaches the shard again.
    #[command(after_help = "Example:\n  ticketrail shard create events --peer 10.0.0.4:7500")]
    Create {
        /// The name
        name: String,
        /// The address at which other nodes reach any of its nodes
        #[arg(long, value_name = "ADDR")]
        peer: String,
    },
    /// List the shards, with their nodes and namespaces
    #[command(alias = "ls")]
    List,
    /// Remove a shard that owns no namespace. Its nodes then stop
    #[command(alias = "rm")]
    Remove {
        /// The name
        name: String,
        /// Its nodes are gone for good, and there is no backup: give up its namespaces with all their messages
        #[arg(long)]
        lost: bool,
    },
}
