//! The arguments of `ticketrail login`.

use std::path::PathBuf;

use clap::Args;

/// Log in, and store the credentials in the context
///
/// The password is prompted for at a terminal, or else read as one line of standard input. It is not stored: the cluster issues a token for
/// it, which expires after 30 days.
///
/// Commands use the first credentials that they find, in this order: --token-file, environment variables, the context. The variables are
/// TICKETRAIL_TOKEN, TICKETRAIL_TOKEN_FILE, TICKETRAIL_USER with TICKETRAIL_PASSWORD or TICKETRAIL_PASSWORD_FILE, and
/// TICKETRAIL_CERTIFICATE with TICKETRAIL_KEY. A context's credentials are sent only to that context's nodes.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  ticketrail login ada\n  ticketrail login --token --context prod"
)]
pub(crate) struct LogIn {
    /// The user [default: the one who last logged in to the context]
    pub(crate) user: Option<String>,
    /// Read a token instead of a password, and store it
    #[arg(long, conflicts_with_all = ["user", "write_token"])]
    pub(crate) token: bool,
    /// Write the token to this file instead of a context
    #[arg(long, value_name = "FILE")]
    pub(crate) write_token: Option<PathBuf>,
}
