//! The arguments of `ticketrail init`.

use std::path::PathBuf;

use clap::Args;

use super::ChosenPorts;

/// Write a configuration file for each new node, and print the commands that install them
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  ticketrail init --secure --nodes 10.0.0.1,10.0.0.2,10.0.0.3\n  ticketrail init --secure --join --nodes 10.0.0.4,10.0.0.5\n\nThree nodes tolerate the loss of one node, and five nodes the loss of two."
)]
pub(crate) struct Init {
    /// The machines, separated by commas: HOST or HOST:PORT. A node serves clients on PORT (by default 7400), other nodes on PORT
    /// + 100, and metrics on PORT + 200. Put an IPv6 address in brackets
    #[arg(long, value_name = "LIST", required = true, value_delimiter = ',')]
    pub(crate) nodes: Vec<String>,
    /// Let the nodes join the cluster at --endpoints, with ids that were never used there, and with the members' ports and shared
    /// settings. By default they form a new cluster
    #[arg(long)]
    pub(crate) join: bool,
    /// The shard of the nodes, unless that is `main`. With --join they found it if the cluster has no such shard, and else join it
    #[arg(long, value_name = "NAME")]
    pub(crate) shard: Option<String>,
    /// Require TLS and authentication. Creates a certificate authority (CA), puts a certificate and a private key into each node's file,
    /// writes the token of the first user to admin.token, and the key behind SQS's access keys to ticketrail-signing.key. With --join,
    /// uses the cluster's CA, users and key
    #[arg(long)]
    pub(crate) secure: bool,
    /// The directory that contains ticketrail-ca.pem and ticketrail-ca.key. Defaults to the directory of --to. A new cluster uses an
    /// existing CA only if this names its directory
    #[arg(long, value_name = "DIR", requires = "secure")]
    pub(crate) ca_dir: Option<PathBuf>,
    /// Further host names and IP addresses for every certificate, separated by commas, such as those of a load balancer. With --join, the
    /// nodes also get the names that all members have
    #[arg(long, value_name = "LIST", value_delimiter = ',', requires = "secure")]
    pub(crate) names: Vec<String>,
    #[command(flatten)]
    pub(crate) gateway_ports: ChosenPorts<false>,
    /// The directory to write the files to
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) to: PathBuf,
    /// The data directory of each node. If it is not the default, the printed commands also allow the service to write there
    #[arg(long, value_name = "DIR", default_value = "/var/lib/ticketrail")]
    pub(crate) data_dir: PathBuf,
}
