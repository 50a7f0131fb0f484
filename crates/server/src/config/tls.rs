//! Section `[tls]`: the node's certificates, and who may connect without TLS.

use std::fmt;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use ticketrail_gateway::tls::TlsSettings;
use ticketrail_tls::{Certificates, Error, KeyPair, NODE_NAME, Pem, Settings};

use super::{ConfigError, Flags};

/// Section `[tls]`, not yet validated.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawTls {
    /// The node's certificate chain (default none).
    pub certificate: Option<String>,
    /// Its private key, without a password (default in `certificate`).
    pub key: Option<String>,
    /// CAs of node certificates. Required unless `between_nodes` is `false` (default none).
    pub ca: Option<String>,
    /// CAs of client certificates, which are optional (default `ca`).
    pub client_ca: Option<String>,
    /// Separate certificate for other nodes, if clients see one from another CA (default `certificate`).
    pub node_certificate: Option<String>,
    /// Its private key (default in `node_certificate`).
    pub node_key: Option<String>,
    /// DNS name that identifies a certificate as a node's. Issue it to nothing else (default `ticketrail-node`).
    pub node_name: Option<String>,
    /// Encrypts and authenticates connections between nodes (default `true`).
    pub between_nodes: Option<bool>,
    /// Refuses plaintext connections. A policy set with `ticketrail cluster tls` overrides it (default `false`).
    pub require: Option<bool>,
    /// Always allows plaintext clients on loopback. Disable it if a local proxy forwards remote connections (default `true`).
    pub plain_loopback: Option<bool>,
}

/// The TLS of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsConfig {
    /// The certificates and the rules for plain connections.
    pub settings: TlsSettings,
    /// The settings at the start.
    fixed: RawTls,
    /// The settings file and the flags that win over it. They are read again in the place of `fixed`.
    file: Option<(PathBuf, Flags)>,
}

impl RawTls {
    /// Reads and checks the certificates, if any.
    pub(super) fn validate(self) -> Result<Option<TlsConfig>, ConfigError> {
        let texts = [
            &self.certificate,
            &self.key,
            &self.ca,
            &self.client_ca,
            &self.node_certificate,
            &self.node_key,
        ];
        if texts.iter().all(|text| text.is_none()) && self.require != Some(true) {
            return Ok(None);
        }
        let certificates = self.read().and_then(Certificates::new);
        Ok(Some(TlsConfig {
            settings: TlsSettings {
                certificates: certificates.map_err(ConfigError::Tls)?,
                require: self.require.unwrap_or(false),
                plain_loopback: self.plain_loopback.unwrap_or(true),
            },
            fixed: self,
            file: None,
        }))
    }

    fn read(&self) -> Result<Settings, Error> {
        let for_clients = pair(
            ("tls.certificate", &self.certificate),
            ("tls.key", &self.key),
        )?;
        let for_clients = for_clients.ok_or_else(|| {
            Error::new("`tls.certificate` is missing: `ticketrail certificate create` creates one")
        })?;
        let for_nodes = pair(
            ("tls.node_certificate", &self.node_certificate),
            ("tls.node_key", &self.node_key),
        )?;
        let ca = self.ca.as_deref().map(|ca| Pem::setting("tls.ca", ca));
        let between_nodes = self.between_nodes.unwrap_or(true);
        if between_nodes && ca.is_none() {
            return Err(Error::new(
                "`tls.ca` is missing, which this node needs to authenticate other nodes: give the certificate of the CA that issues \
                 theirs. To encrypt only clients, set `tls.between_nodes = false`",
            ));
        }
        let client_ca = self.client_ca.as_deref();
        let client_ca = client_ca.map(|ca| Pem::setting("tls.client_ca", ca));
        let node_name = self.node_name.as_deref().unwrap_or(NODE_NAME);
        Ok(Settings {
            for_clients,
            for_nodes,
            ca: ca.transpose()?,
            client_ca: client_ca.transpose()?,
            node_name: between_nodes.then(|| node_name.to_owned()),
        })
    }
}

/// A setting's name and its value.
type Named<'a> = (&'a str, &'a Option<String>);

fn pair(
    (name, certificate): Named<'_>,
    (key_name, key): Named<'_>,
) -> Result<Option<KeyPair>, Error> {
    let Some(certificate) = certificate else {
        return match key {
            Some(_) => Err(Error::new(format!(
                "`{key_name}` is given, but `{name}` is missing"
            ))),
            None => Ok(None),
        };
    };
    let certificate = Pem::setting(name, certificate)?;
    let key = match key {
        Some(key) => Pem::setting(key_name, key)?,
        None if certificate.as_str().contains("PRIVATE KEY") => certificate.clone(),
        None => {
            certificate.certificates()?;
            return Err(Error::new(format!(
                "{} has a certificate, but no private key: add the key to it, or give `{key_name}`",
                certificate.origin()
            )));
        }
    };
    Ok(Some(KeyPair { certificate, key }))
}

impl fmt::Debug for RawTls {
    /// Omits all fields, because they may contain private keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RawTls").finish_non_exhaustive()
    }
}

impl TlsConfig {
    /// Lets the running node notice changes of `[tls]` in its settings file. `flags` win over the file, as at the start.
    pub fn follow_file(&mut self, file: &Path, flags: Flags) {
        // Watch only regular files: a pipe cannot be read a second time.
        if file.is_file() {
            self.file = Some((file.to_owned(), flags));
        }
    }

    /// Reads the settings file and the certificates again. Blocks.
    pub(crate) fn read_again(&self) -> Result<Settings, Error> {
        let Some((file, flags)) = &self.file else {
            return self.fixed.read();
        };
        let written = flags.over_file(Some(file.as_path()));
        let written = written.map_err(|error| Error::new(error.to_string()))?.tls;
        if written.certificate.is_none() {
            return Err(Error::new(format!(
                "`{}` has no `tls.certificate` any more: copy it again if it is incomplete. Turning TLS off takes a restart",
                file.display()
            )));
        }
        written.read()
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, SystemTime};

    use ticketrail_tls::Ca;

    use super::*;
    use crate::config::RawConfig;

    /// Returns a `[tls]` section with inline certificates and key, and one line from the middle of that private key.
    fn section() -> (String, String) {
        let (now, hour) = (SystemTime::now(), Duration::from_secs(3_600));
        let (ca, own) = Ca::create(now - hour..now + hour).unwrap();
        let node = ca
            .issue("node", &[NODE_NAME], now - hour..now + hour)
            .unwrap();
        let text = format!(
            "[tls]\nca = '''\n{}'''\ncertificate = '''\n{}'''\nkey = '''\n{}'''\n",
            own.certificate, node.certificate, node.key
        );
        (text, node.key.lines().nth(2).unwrap().to_owned())
    }

    fn validated(text: &str) -> Result<Option<TlsConfig>, String> {
        let written = RawConfig::parse(text)?;
        written.tls.validate().map_err(|error| error.to_string())
    }

    #[test]
    fn what_is_missing_is_named() {
        assert_eq!(validated("[tls]\nrequire = false"), Ok(None));
        let (whole, _) = section();
        assert!(validated(&whole).unwrap().is_some());
        let without_key = &whole[..whole.find("key = ").unwrap()];
        let without_ca = format!("[tls]\n{}", &whole[whole.find("certificate = ").unwrap()..]);
        let cases = [
            ("[tls]\nrequire = true", "`tls.certificate` is missing"),
            (
                "[tls]\nkey = 'a'",
                "`tls.key` is given, but `tls.certificate` is missing",
            ),
            (
                "[tls]\ncertificate = '/nowhere'",
                "`tls.certificate`: `/nowhere` cannot be read",
            ),
            (
                without_key,
                "no private key: add the key to it, or give `tls.key`",
            ),
            (&without_ca, "`tls.ca` is missing"),
        ];
        for (text, wanted) in cases {
            let error = validated(text).unwrap_err();
            assert!(error.contains(wanted), "{error}");
        }
        assert!(validated(&format!("{without_ca}between_nodes = false")).is_ok());
    }

    #[test]
    fn no_part_of_a_file_is_used_and_none_shows_the_key() {
        let (whole, secret) = section();
        for length in "[tls]\nc".len()..whole.trim_end().len() {
            let error = validated(&whole[..length]).unwrap_err();
            assert!(!error.contains(&secret[..8]), "{error}");
        }
        let read = RawConfig::parse(&whole).unwrap();
        let shown = format!("{read:?} {:?}", validated(&whole));
        assert!(!shown.contains(&secret[..8]), "{shown}");
        let misplaced = validated(&whole.replace("key = ", "require = ")).unwrap_err();
        assert!(!misplaced.contains(&secret[..8]), "{misplaced}");
    }
}
