//! What the verbs need of the server. The program passes it in, so that this crate is built without the server.

use std::io;
use std::path::Path;

use futures::future::LocalBoxFuture;

use crate::args::{Backup, Restore};
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::Show;

/// The functions that need a node's code: its configuration, or its files.
#[derive(Debug, Clone, Copy)]
pub struct Server {
    /// `ticketrail backup`.
    pub backup: fn(&Context, Backup) -> LocalBoxFuture<'_, Result>,
    /// `ticketrail restore`.
    pub restore: fn(Show, Restore) -> LocalBoxFuture<'static, Result>,
    /// Validates the text of a configuration file as a node does.
    pub check_config: fn(&str) -> Result,
    /// Makes the token of a cluster's first user.
    pub new_token: NewToken,
    /// Makes the key behind access keys.
    pub new_signing_key: NewSigningKey,
    /// The fingerprint that a node reports for the text of a signing key file; `None` if the text is no key.
    pub signing_key_fingerprint: fn(&str) -> Option<String>,
    /// Creates a folder with the permissions of a node's data folder.
    pub create_data_folder: fn(&Path) -> io::Result<()>,
}

/// Returns a new token, and its value for `users.first_admin_token_sha256`.
pub(crate) type NewToken = fn() -> (String, String);

/// Returns the text of a new file for `sqs.signing_key_file`.
pub(crate) type NewSigningKey = fn() -> String;
