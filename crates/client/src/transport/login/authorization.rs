//! The `authorization` header that a client sends with its calls.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tokio::time::{Instant, sleep};
use tonic::metadata::AsciiMetadataValue;

use super::{Login, invalid, secret_file};
use crate::error::Result;

/// How long to wait for a new token in the file after the old one has ended, and how often to read the file meanwhile.
const ROTATION_MAX: Duration = Duration::from_secs(5);
const READ_EVERY: Duration = Duration::from_millis(100);

/// A value of `authorization`. It is marked as sensitive, so `Debug` does not show it.
pub(crate) type Header = AsciiMetadataValue;

#[derive(Debug)]
pub(crate) struct Authorization {
    header: RwLock<Header>,
    token_file: Option<PathBuf>,
    /// The cluster has accepted a call since the last unsuccessful wait for a new token.
    has_worked: AtomicBool,
}

impl Authorization {
    /// Builds the authorization for `login`. Returns `None` for a client certificate, which is presented in the TLS handshake instead.
    pub(crate) fn of(login: &Login) -> Result<Option<Self>> {
        let (header, token_file) = match login {
            Login::Token(token) => (bearer(token, "the token")?, None),
            Login::TokenFile(path) => {
                // Store an absolute path, because the program may change its working directory before the file is read again.
                let full = std::path::absolute(path).unwrap_or_else(|_| path.clone());
                (bearer_in(path)?, Some(full))
            }
            Login::Password { user, password } => (basic(user, password)?, None),
            Login::Certificate { .. } => return Ok(None),
        };
        let header = RwLock::new(header);
        Ok(Some(Self {
            header,
            token_file,
            has_worked: AtomicBool::new(false),
        }))
    }

    pub(crate) fn header(&self) -> Header {
        let header = self.header.read();
        header.unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_token(&self, token: &str) -> Result<()> {
        self.set(bearer(token, "the token")?);
        Ok(())
    }

    fn set(&self, header: Header) {
        *self.header.write().unwrap_or_else(PoisonError::into_inner) = header;
    }

    pub(crate) fn accepted(&self) {
        self.has_worked.store(true, Relaxed);
    }

    /// Reads the token file again. Returns whether the token now differs from `refused`.
    ///
    /// A rotation may revoke the old token before it writes the new one. So if the old token used to work, this waits for the file to change.
    pub(crate) async fn renew(&self, refused: &Header) -> bool {
        let Some(path) = &self.token_file else {
            return self.header() != *refused;
        };
        let deadline = Instant::now() + ROTATION_MAX;
        loop {
            let read = bearer_in(path).map(|new| self.set(new));
            if self.header() != *refused {
                return true;
            }
            if !self.has_worked.load(Relaxed) || Instant::now() >= deadline {
                self.has_worked.store(false, Relaxed);
                if let Err(error) = read {
                    tracing::warn!(%error, "the token was refused, and there is no new one");
                }
                return false;
            }
            sleep(READ_EVERY).await;
        }
    }
}

fn bearer_in(path: &Path) -> Result<Header> {
    let token = secret_file::read(path, "the token file")?;
    bearer(&token, &format!("the token in `{}`", path.display()))
}

fn bearer(token: &str, what: &str) -> Result<Header> {
    let token = token.trim_start_matches('\u{feff}').trim();
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(invalid(format!(
            "{what} is empty, or has a space or another character that no token has: copy it again"
        )));
    }
    Ok(sensitive(format!("Bearer {token}")))
}

/// Builds the header for Basic authentication (RFC 7617).
fn basic(user: &str, password: &str) -> Result<Header> {
    if user.is_empty() || user.contains(':') {
        return Err(invalid(
            "the user's name is empty or contains `:`: give the name and the password separately",
        ));
    }
    let pair = STANDARD.encode(format!("{user}:{password}"));
    Ok(sensitive(format!("Basic {pair}")))
}

fn sensitive(text: String) -> Header {
    let mut header = Header::try_from(text).expect("it is made of visible ASCII");
    header.set_sensitive(true);
    header
}
