//! Closed clusters: the login that the test shows to the nodes.

use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::{Request, Status};

use super::Cluster;

/// The metadata `authorization` of each call. The default is none.
#[derive(Clone, Debug, Default)]
pub struct Authorization(Option<AsciiMetadataValue>);

impl Authorization {
    /// Logs in with a token.
    #[must_use]
    pub fn token(token: &str) -> Self {
        Self::of(&format!("Bearer {token}"))
    }

    /// Logs in with a password.
    #[must_use]
    pub fn password(user: &str, password: &str) -> Self {
        let both = STANDARD.encode(format!("{user}:{password}"));
        Self::of(&format!("Basic {both}"))
    }

    fn of(value: &str) -> Self {
        Self(Some(value.parse().expect("a login is ASCII")))
    }
}

impl Interceptor for Authorization {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(value) = self.0.clone() {
            request.metadata_mut().insert("authorization", value);
        }
        Ok(request)
    }
}

impl Cluster {
    /// From now on the test logs in with the token in this file. That holds for [`Cluster::on`], [`Cluster::ticketrail`] and all that
    /// uses them. With `None` it is `anonymous` again.
    pub fn log_in(&self, token_file: Option<&Path>) {
        *self.token_file.lock().expect("not poisoned") = token_file.map(Path::to_owned);
    }

    /// What the test logs in with.
    ///
    /// # Panics
    /// When the file of the token is gone.
    #[must_use]
    pub fn authorization(&self) -> Authorization {
        let read = |file| fs::read_to_string(file).expect("a file with a token");
        let token = self.token_file().map(read);
        token.map_or_else(Authorization::default, |token| {
            Authorization::token(token.trim())
        })
    }

    pub(super) fn token_file(&self) -> Option<PathBuf> {
        self.token_file.lock().expect("not poisoned").clone()
    }
}
