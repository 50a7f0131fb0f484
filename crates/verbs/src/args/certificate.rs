//! The arguments of `ticketrail certificate`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum, value_parser};

#[derive(Debug, Subcommand)]
pub(crate) enum Certificate {
    Create(CreateCertificates),
    Client(ClientCertificate),
    /// Give files a new certificate and a new key, with the same names and from the same CA
    ///
    /// The files are changed in place, and everything else in them stays as it is. If a setting names a file, that file is changed.
    /// A running node uses its new file within 3 seconds. Mount a folder into a container, not a single file: a mounted file never
    /// changes.
    #[command(
        after_help = "Examples:\n  ticketrail certificate renew ticketrail-1.toml ticketrail-2.toml ticketrail-3.toml\n  ticketrail certificate renew ticketrail-1.pem --days 90"
    )]
    Renew(NodeFiles),
    /// Show the certificates in files: subject, names, issuer and validity. Keys are never shown
    #[command(
        after_help = "Example:\n  ticketrail certificate show ticketrail-ca.pem ticketrail-1.toml"
    )]
    Show {
        /// Files of settings (.toml), or PEM files
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
    /// Replace the CA in three steps, without an outage
    ///
    /// Each step changes the files in place, and prints the commands that install them. Install them on all nodes before the next
    /// step. Until `finish`, repeating `trust` takes `issue` back.
    #[command(
        after_help = "Example:\n  ticketrail certificate replace-ca trust ticketrail-1.toml ticketrail-2.toml ticketrail-3.toml"
    )]
    ReplaceCa {
        /// The step
        step: CaStep,
        #[command(flatten)]
        nodes: NodeFiles,
        /// Do not ask the cluster whether each member uses the file of the step before. Nodes refuse each other if one does not
        #[arg(long)]
        offline: bool,
    },
}

/// Make a certificate for each node of a cluster that has none yet, and a CA if there is none
///
/// Each node gets one file with its key and its certificate. For a new cluster, use `ticketrail init --secure`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  ticketrail certificate create\n  ticketrail certificate create --nodes 10.0.0.1,10.0.0.2,5=10.0.0.3"
)]
pub(crate) struct CreateCertificates {
    /// The nodes, separated by commas: HOST, HOST:PORT or ID=HOST. Without an id a node has the one after that of the node before it.
    /// By default the members of the cluster at --endpoints
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub(crate) nodes: Vec<String>,
    /// The folder to write the files to
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) to: PathBuf,
    /// The folder of ticketrail-ca.pem and ticketrail-ca.key. By default that of --to
    #[arg(long, value_name = "DIR")]
    pub(crate) ca_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) validity: Validity,
}

/// Make a certificate with which a program logs in, from the cluster's own CA
///
/// It writes NAME.pem and NAME.key. The certificate logs in as the user that has its name as a secret: see `ticketrail user create
/// --certificate`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  ticketrail certificate client billing --to billing")]
pub(crate) struct ClientCertificate {
    /// The name in the certificate
    pub(crate) name: String,
    /// The folder to write the files to
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) to: PathBuf,
    /// The folder of ticketrail-ca.pem and ticketrail-ca.key
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) ca_dir: PathBuf,
    /// The days for which the certificate is valid
    #[arg(long, value_name = "N", default_value_t = 730, value_parser = value_parser!(u32).range(1..=36_500))]
    pub(crate) days: u32,
}

/// The files of nodes, and the CA that issued their certificates.
#[derive(Debug, Args)]
pub(crate) struct NodeFiles {
    /// The files of the nodes: settings (.toml), or a key with its certificate (.pem)
    #[arg(value_name = "FILE", required = true)]
    pub(crate) files: Vec<PathBuf>,
    /// The folder of ticketrail-ca.pem and ticketrail-ca.key. By default that of the first file
    #[arg(long, value_name = "DIR")]
    pub(crate) ca_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) validity: Validity,
}

/// How long new certificates are valid.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Validity {
    /// The days for which the certificates are valid. By default 730 for the first node, and 7 more for each further one
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=36_500))]
    pub(crate) days: Option<u32>,
}

/// A step of `replace-ca`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum CaStep {
    /// Make the new CA. Nodes and clients trust both. The old key is not needed
    Trust,
    /// Give the nodes certificates of the new CA
    Issue,
    /// Stop trusting the old CA, and delete its key
    Finish,
}
