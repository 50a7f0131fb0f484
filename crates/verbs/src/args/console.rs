//! The arguments of `ticketrail console`, which serves the web console.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

/// Show the cluster in a browser, with a playground for experiments
///
/// The command prints the address to open. By default the console listens on loopback, so only this machine reaches it. On any other
/// address, visitors need the token in the printed address, or must log in if the cluster requires authentication. On loopback the console
/// acts as the user that this command authenticates as. Without --tls-certificate the token and the pages cross the network unencrypted.
#[derive(Debug, Clone, Args)]
pub(crate) struct Console {
    /// The address to listen on. Port 0 picks a free port
    #[arg(long, default_value = "127.0.0.1:7490", value_name = "ADDR")]
    pub(crate) listen: SocketAddr,
    /// Serve the console over HTTPS with this certificate (PEM, with its chain). A renewed file is used without a restart
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_certificate: Option<PathBuf>,
    /// The private key of that certificate, if it is not in the same file
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    pub(crate) tls_key: Option<PathBuf>,
    /// Offer single sign-on at the providers of this file, which the nodes have as `users.oidc_file`
    #[arg(long, value_name = "FILE")]
    pub(crate) oidc_file: Option<PathBuf>,
}
