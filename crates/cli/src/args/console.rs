//! `console`: pages for a browser.

use std::net::SocketAddr;

use clap::Args;

/// Show the cluster in a browser, with a playground for experiments
///
/// The command prints the address to open. By default the console listens on loopback, so only this machine reaches it. On any
/// other address, visitors need the token in the printed address. Anybody with the token can do everything that the console
/// offers, so use it only in a network that you trust.
#[derive(Debug, Clone, Args)]
pub(crate) struct Console {
    /// The address to listen on. Port 0 picks a free port
    #[arg(long, default_value = "127.0.0.1:7490", value_name = "ADDR")]
    pub(crate) listen: SocketAddr,
}
