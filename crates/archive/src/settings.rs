//! How a node reaches the store. None of it enters the log.

use std::fs::File;
use std::path::{Path, PathBuf};

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};

/// A node's `[archive]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoreSettings {
    /// The store's address; `None` for `AWS_ENDPOINT_URL`, or else Amazon's.
    pub endpoint: Option<String>,
    /// `None` for `AWS_REGION`, or else `us-east-1`.
    pub region: Option<String>,
    /// The CAs to trust; `None` for the system's.
    pub ca: Option<PathBuf>,
    /// Where the credentials are.
    pub credentials: Credentials,
}

/// Where a node finds its credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Credentials {
    /// In `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`.
    #[default]
    Environment,
    /// In the default profile of a file in the form of `~/.aws/credentials`.
    File(PathBuf),
    /// In the role of its pod, its container or its machine.
    Instance,
}

const KEYS: [(&str, AmazonS3ConfigKey); 3] = [
    ("aws_access_key_id", AmazonS3ConfigKey::AccessKeyId),
    ("aws_secret_access_key", AmazonS3ConfigKey::SecretAccessKey),
    ("aws_session_token", AmazonS3ConfigKey::Token),
];

impl StoreSettings {
    /// Without keys, the library would ask the metadata address. So a builder has keys unless that is allowed.
    pub(crate) fn builder(&self) -> Result<AmazonS3Builder, String> {
        let mut builder = match &self.credentials {
            Credentials::Instance => AmazonS3Builder::from_env(),
            Credentials::Environment => with_keys(|name| variable(&name.to_uppercase())).ok_or(
                "there are no credentials for the bucket: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for the node, or in its `[archive]` \
                 either `credentials_file` or `credentials = \"instance\"`",
            )?,
            Credentials::File(path) => of_file(path)?,
        };
        let region = self.region.clone().or_else(|| variable("AWS_REGION"));
        if let Some(region) = region.or_else(|| variable("AWS_DEFAULT_REGION")) {
            builder = builder.with_region(region);
        }
        let endpoint = self
            .endpoint
            .clone()
            .or_else(|| variable("AWS_ENDPOINT_URL_S3"));
        if let Some(endpoint) = endpoint.or_else(|| variable("AWS_ENDPOINT_URL")) {
            if !Self::is_endpoint(&endpoint) {
                return Err(
                    "the store's endpoint must be http://HOST:PORT or https://HOST:PORT".to_owned(),
                );
            }
            builder = builder.with_endpoint(endpoint.trim_end_matches('/'));
        }
        Ok(builder)
    }

    /// Whether a text can be an endpoint.
    #[must_use]
    pub fn is_endpoint(text: &str) -> bool {
        let uri = text.parse::<http::Uri>();
        uri.is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")))
            && !text.contains(['@', '?', '#'])
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// `None` without a key or its secret, or if they cannot go into a header.
fn with_keys(find: impl Fn(&str) -> Option<String>) -> Option<AmazonS3Builder> {
    let values = KEYS.map(|(name, _)| find(name).map(|it| it.trim().to_owned()));
    let is_text = values
        .iter()
        .flatten()
        .all(|it| it.bytes().all(|byte| byte.is_ascii_graphic()));
    let has_keys = is_text && values[..2].iter().all(Option::is_some);
    let given = KEYS
        .into_iter()
        .zip(values)
        .filter_map(|((_, key), value)| Some((key, value?)));
    has_keys.then(|| {
        given.fold(AmazonS3Builder::new(), |builder, (key, value)| {
            builder.with_config(key, value)
        })
    })
}

fn of_file(path: &Path) -> Result<AmazonS3Builder, String> {
    let text = File::open(path).and_then(|file| ticketrail_tls::text::read(file, 1));
    let setting = format!("`archive.credentials_file`, {}", path.display());
    let text = text.map_err(|error| format!("{setting}, cannot be read: {error}"))?;
    with_keys(|name| in_default_profile(&text, name))
        .ok_or_else(|| format!("{setting}, needs `aws_access_key_id = …` and `aws_secret_access_key = …`, in the profile `[default]`"))
}

/// Lines before any heading count as the default profile's.
fn in_default_profile(text: &str, name: &str) -> Option<String> {
    let mut is_default = true;
    text.lines().map(str::trim).find_map(|line| {
        if line.starts_with('[') {
            is_default = line == "[default]";
        }
        let (key, value) = line.split_once('=')?;
        (is_default && key.trim().eq_ignore_ascii_case(name))
            .then(|| value.trim().trim_matches('"').to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_profile_is_read() {
        let text = "[other]\r\naws_access_key_id = no\r\n\r\n[default]\r\n# a comment\r\nAWS_ACCESS_KEY_ID=a=b\r\n";
        assert_eq!(
            in_default_profile(text, "aws_access_key_id").as_deref(),
            Some("a=b")
        );
        assert!(with_keys(|name| in_default_profile(text, name)).is_none());
    }
}
