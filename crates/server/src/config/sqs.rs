//! Section `[sqs]`: the port for the clients of Amazon SQS and SNS, and the key behind their access keys.

use std::fs::File;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use ticketrail_broker::SigningKey;
use ticketrail_gateway::listen::Proxies;

use super::validated::{ConfigError, addresses, invalid, namespace, proxies};
use crate::limits::SETTINGS_MIB_MAX;

/// Section `[sqs]`, not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawSqs {
    /// Addresses for SQS and SNS: `host:port,...`. With `[tls]`, each also serves `https://` (default off).
    pub listen: Option<String>,
    /// Load balancers that send a [PROXY header](clusters.md#client-addresses-behind-a-load-balancer) to `listen` (default none).
    pub proxy_protocol_from: Option<String>,
    /// The namespace of requests whose access key names none, and whose user has no home. Give all nodes the same (default `default`).
    pub namespace: Option<String>,
    /// The beginning of queue URLs, such as `https://sqs.example.com`, if a proxy changes the host or scheme (default as in the
    /// request).
    pub url: Option<String>,
    /// A secret file from which access keys are derived. Give all nodes the same, also those without this port. Backups do not
    /// contain it (default none).
    pub signing_key_file: Option<PathBuf>,
    /// Accepts attributes such as `KmsMasterKeyId` and returns them, although nothing is encrypted on disk (default `false`).
    pub keep_encryption_attributes: Option<bool>,
}

/// Section `[sqs]`, validated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqsConfig {
    /// Where the protocol is served, each as `host:port`. An empty list leaves the port closed.
    pub listen: Vec<String>,
    /// The load balancers that send a PROXY header to `listen`.
    pub proxy_protocol_from: Proxies,
    /// The namespace of requests whose access key names none, and whose user has no home. It need not exist.
    pub namespace: String,
    /// The beginning of queue URLs, without a `/` at its end.
    pub url: Option<String>,
    /// Without it, the node can neither issue nor check access keys.
    pub signing_key: Option<SigningKey>,
    /// Whether attributes for encryption are kept, and not refused.
    pub keep_encryption_attributes: bool,
}

impl RawSqs {
    pub(super) fn validate(self) -> Result<SqsConfig, ConfigError> {
        let key_file = self.signing_key_file.as_deref();
        Ok(SqsConfig {
            listen: addresses("sqs.listen", self.listen.as_deref())?,
            proxy_protocol_from: proxies(
                "sqs.proxy_protocol_from",
                self.proxy_protocol_from.as_deref(),
            )?,
            namespace: namespace("sqs.namespace", self.namespace.as_deref())?,
            url: self.url.as_deref().map(url).transpose()?,
            signing_key: key_file.map(signing_key).transpose()?,
            keep_encryption_attributes: self.keep_encryption_attributes.unwrap_or(false),
        })
    }
}

/// The text of a new file for `sqs.signing_key_file`.
#[must_use]
pub fn new_signing_key() -> String {
    SigningKey::new_text(rand::random)
}

/// The fingerprint that a node reports for this text in its `sqs.signing_key_file`; `None` if the text is no key.
#[must_use]
pub fn signing_key_fingerprint(text: &str) -> Option<String> {
    SigningKey::parse(text).ok().map(|key| key.fingerprint())
}

fn url(written: &str) -> Result<String, ConfigError> {
    let url = written.trim_end_matches('/');
    let rest = url.strip_prefix("https://").or(url.strip_prefix("http://"));
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._~:/[]%".contains(c);
    if rest.is_some_and(|rest| !rest.starts_with(['/', ':']) && rest.chars().all(is_allowed)) {
        return Ok(url.to_owned());
    }
    let must = "`http://` or `https://` and a host, without a login or a query";
    Err(invalid("sqs.url", must, written))
}

fn signing_key(path: &Path) -> Result<SigningKey, ConfigError> {
    let wrong = |why: String| {
        let must = format!("a file with a signing key ({why})");
        // Somebody may have written the key in the place of its file, and the error must not show it.
        let found = path.display().to_string();
        match SigningKey::parse(&found) {
            Ok(_) => invalid("sqs.signing_key_file", must, "the key itself"),
            Err(_) => invalid("sqs.signing_key_file", must, found),
        }
    };
    let text = File::open(path).and_then(|file| ticketrail_tls::text::read(file, SETTINGS_MIB_MAX));
    let text = text.map_err(|error| wrong(error.to_string()))?;
    SigningKey::parse(&text).map_err(|error| wrong(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_a_scheme_and_a_host() {
        assert_eq!(url("https://a.example/").unwrap(), "https://a.example");
        assert_eq!(url("http://[::1]:80/sqs").unwrap(), "http://[::1]:80/sqs");
        for wrong in [
            "",
            "a:9324",
            "http://",
            "http://:1",
            "http://a?b",
            "http://a b",
        ] {
            let error = url(wrong).unwrap_err().to_string();
            assert!(error.starts_with("`sqs.url` must be"), "{error}");
        }
    }

    #[test]
    fn a_signing_key_comes_from_a_file_and_is_never_shown() {
        let folder = tempfile::tempdir().unwrap();
        let (file, text) = (folder.path().join("key"), new_signing_key());
        let secret = text.trim().lines().last().unwrap();
        std::fs::write(&file, &text).unwrap();
        let key = signing_key(&file).unwrap();
        assert!(!format!("{key:?}").contains(secret));

        let error = signing_key(Path::new(secret)).unwrap_err().to_string();
        assert!(error.contains("the key itself"), "{error}");
        assert!(!error.contains(secret), "{error}");

        std::fs::write(&file, "short").unwrap();
        let error = signing_key(&file).unwrap_err().to_string();
        assert!(error.contains(file.to_str().unwrap()), "{error}");
    }
}
