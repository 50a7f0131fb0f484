//! The arguments of `ticketrail certificate`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum, value_parser};

#[derive(Debug, Subcommand)]
pub(crate) enum Certificate {
    Create(CreateCertificates),
    Client(ClientCertificate),
    /// Renew the certificates and private keys in files, with the same names and the same CA
    ///
    /// The files are changed in place, and everything else in them stays as it is. If a setting names a file, that file is changed. A
    /// running node uses its new file within 3 seconds. Mount a directory into a container, not a single file: a mounted file never
    /// changes.
    ///
    /// If the cluster answers, a file of another cluster or of a removed node is refused.
    #[command(
        after_help = "Examples:\n  ticketrail certificate renew ticketrail-1.toml ticketrail-2.toml ticketrail-3.toml\n  ticketrail certificate renew ticketrail-1.pem --days 90\n  ticketrail certificate renew ticketrail-1.toml --names queues.example.com"
    )]
    Renew(RenewCertificates),
    /// Show the certificates in files: subject, names, issuer and validity. Private keys are never shown
    #[command(
        after_help = "Example:\n  ticketrail certificate show ticketrail-ca.pem ticketrail-1.toml"
    )]
    Show {
        /// Configuration files (.toml), or PEM files
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
    /// Replace the CA in three steps, without an outage
    ///
    /// Each step changes the files in place, and prints the commands that install them. Install them on all nodes before the next step.
    /// Until `finish`, repeating `trust` undoes `issue`.
    #[command(
        after_help = "Example:\n  ticketrail certificate replace-ca trust ticketrail-1.toml ticketrail-2.toml ticketrail-3.toml"
    )]
    ReplaceCa {
        /// The step
        step: CaStep,
        #[command(flatten)]
        nodes: NodeFiles,
        /// Do not check that the files belong to members, and that each member uses the file from the previous step. Nodes refuse each
        /// other if one does not
        #[arg(long)]
        offline: bool,
    },
}

/// Create a certificate for each node of a cluster that has none yet, and a CA if there is none
///
/// Each node gets one file with its private key and its certificate. For a new cluster, use `ticketrail init --secure`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  ticketrail certificate create\n  ticketrail certificate create --nodes 10.0.0.1,10.0.0.2,5=10.0.0.3"
)]
pub(crate) struct CreateCertificates {
    /// The nodes, separated by commas: HOST, HOST:PORT or ID=HOST. A node without an id gets the previous node's id plus one. Defaults to
    /// the members of the cluster at --endpoints
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub(crate) nodes: Vec<String>,
    /// Further host names and IP addresses for every certificate, separated by commas, such as those of a load balancer
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub(crate) names: Vec<String>,
    /// The directory to write the files to
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) to: PathBuf,
    /// The directory that contains ticketrail-ca.pem and ticketrail-ca.key. Defaults to the directory of --to
    #[arg(long, value_name = "DIR")]
    pub(crate) ca_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) validity: Validity,
}

/// Create a client certificate for authentication, issued by the cluster's own CA
///
/// It writes NAME.pem and NAME.key. The certificate authenticates as the user that has its name as a credential: see `ticketrail user
/// create --certificate`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  ticketrail certificate client billing --to billing")]
pub(crate) struct ClientCertificate {
    /// The name in the certificate
    pub(crate) name: String,
    /// The directory to write the files to
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) to: PathBuf,
    /// The directory that contains ticketrail-ca.pem and ticketrail-ca.key
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(crate) ca_dir: PathBuf,
    /// The number of days for which the certificate is valid
    #[arg(long, value_name = "N", default_value_t = 730, value_parser = value_parser!(u32).range(1..=36_500))]
    pub(crate) days: u32,
}

/// The arguments of `renew`.
#[derive(Debug, Args)]
pub(crate) struct RenewCertificates {
    #[command(flatten)]
    pub(crate) nodes: NodeFiles,
    /// Host names and IP addresses to add to every certificate, separated by commas, such as those of a load balancer
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    pub(crate) names: Vec<String>,
    /// Do not ask the cluster whether the files belong to its members
    #[arg(long)]
    pub(crate) offline: bool,
}

/// The files of nodes, and the CA that issued their certificates.
#[derive(Debug, Args)]
pub(crate) struct NodeFiles {
    /// The files of the nodes: configuration (.toml), or a private key with its certificate (.pem)
    #[arg(value_name = "FILE", required = true)]
    pub(crate) files: Vec<PathBuf>,
    /// The directory that contains ticketrail-ca.pem and ticketrail-ca.key. Defaults to the directory of the first file
    #[arg(long, value_name = "DIR")]
    pub(crate) ca_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) validity: Validity,
}

/// How long new certificates are valid.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Validity {
    /// The number of days for which the certificates are valid. By default 730 for the first node, and 7 more for each further one
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=36_500))]
    pub(crate) days: Option<u32>,
}

/// A step of `replace-ca`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum CaStep {
    /// Create the new CA. Nodes and clients trust both. The old key is not needed
    Trust,
    /// Issue node certificates from the new CA
    Issue,
    /// Stop trusting the old CA, and delete its key
    Finish,
}
