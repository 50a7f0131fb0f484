//! `init`

use std::path::PathBuf;

use clap::Args;

/// Write the settings of new nodes, one file each, and say what to do with them
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  ticketrail init --nodes 10.0.0.1,10.0.0.2,10.0.0.3\n  ticketrail init --join --nodes 10.0.0.4,10.0.0.5\n\nThree nodes bear the loss of one, five of two."
)]
pub(crate) struct Init {
    /// The machines, separated by commas: HOST, or HOST:PORT where clients are not to be served on port 7400. Other nodes are served on
    /// that port + 100, metrics on that port + 200. An IPv6 address stands in brackets
    #[arg(long, value_name = "LIST", required = true, value_delimiter = ',')]
    pub(crate) nodes: Vec<String>,
    /// They join the cluster that --endpoints reaches, with numbers that were never used there; else they are the first of a new one
    #[arg(long)]
    pub(crate) join: bool,
    /// Where to write the files
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) to: PathBuf,
    /// Where each node keeps its data. For another folder than this one, the commands also allow the service to write there
    #[arg(long, value_name = "DIR", default_value = "/var/lib/ticketrail")]
    pub(crate) data_dir: PathBuf,
}
