//! Section `[archive]`: how this node reaches the store. `ticketrail archive enable` sets the URL.

use std::path::PathBuf;

use serde::Deserialize;
use ticketrail_archive::{Credentials, StoreSettings};

use super::ConfigError;
use super::validated::invalid;

/// As written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawArchive {
    /// The store's address, such as `https://s3.example:9000` (default `AWS_ENDPOINT_URL`, or else Amazon S3).
    pub endpoint: Option<String>,
    /// The bucket's region (default `AWS_REGION`, or else `us-east-1`).
    pub region: Option<String>,
    /// File with the CAs of the store's certificate (default those of the system).
    pub ca: Option<PathBuf>,
    /// `environment` reads `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. `instance` uses the role of the pod or the machine, and may ask
    /// the cloud's metadata address (default `environment`).
    pub credentials: Option<String>,
    /// File with the keys, in the form of `~/.aws/credentials`. It is read again after a failure (default none).
    pub credentials_file: Option<PathBuf>,
}

impl RawArchive {
    pub(super) fn validate(self) -> Result<StoreSettings, ConfigError> {
        if self
            .endpoint
            .as_ref()
            .is_some_and(|it| !StoreSettings::is_endpoint(it))
        {
            // It is not repeated, since it may contain a secret.
            return Err(invalid(
                "archive.endpoint",
                "`http://host:port` or `https://host:port`",
                "another text",
            ));
        }
        let credentials = match (self.credentials.as_deref(), self.credentials_file) {
            (None, Some(path)) => Credentials::File(path),
            (None | Some("environment"), None) => Credentials::Environment,
            (Some("instance"), None) => Credentials::Instance,
            (Some(_), _) => {
                let must = "`environment` or `instance`, or be left out with `credentials_file`";
                return Err(invalid("archive.credentials", must, "another text"));
            }
        };
        Ok(StoreSettings {
            endpoint: self.endpoint,
            region: self.region,
            ca: self.ca,
            credentials,
        })
    }
}
