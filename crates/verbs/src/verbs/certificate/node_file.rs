//! A settings file or PEM file that holds a node's certificate. Its certificates and keys are edited in place.

use std::ops::Range;
use std::path::{Path, PathBuf};

use ticketrail_tls::{Certificate, Certificates, KeyPair, Pem, Settings};
use toml::de::DeTable;

use super::blocks::{self, Kind};
use super::ca_folder::unreadable;
use super::{NodeCertificate, refused};
use crate::failure::{Failure, Result};
use crate::file_set::FileSet;

/// The locations of the certificates and keys in a node's settings or PEM file.
pub(super) struct NodeFile {
    pub(super) path: PathBuf,
    pub(super) is_settings: bool,
    /// The settings of these names, if the file has them.
    pub(super) node_id: Option<u64>,
    pub(super) cluster_id: Option<String>,
    /// The certificate that the node presents to peers, and to clients unless there is `for_clients`.
    pub(super) own: Pair,
    pub(super) for_clients: Option<Pair>,
    pub(super) ca: Option<PemLocation>,
}

/// Where a certificate and its key are.
pub(super) struct Pair {
    pub(super) certificate: PemLocation,
    pub(super) key: PemLocation,
}

/// Where a PEM text is.
#[derive(Clone)]
pub(super) struct PemLocation {
    pub(super) file: PathBuf,
    /// The setting of `[tls]` that has the text. `None` if the whole file is the text.
    setting: Option<&'static str>,
}

impl NodeFile {
    pub(super) fn read(path: &Path, files: &FileSet) -> Result<Self> {
        let has_tls = |text: String| text.lines().any(|line| line.starts_with("[tls]"));
        let is_settings = path.extension().is_some_and(|end| end == "toml")
            || path.is_file() && files.read(path).is_ok_and(has_tls);
        if !is_settings {
            let whole = PemLocation::whole(path);
            let (certificate, key) = (whole.clone(), whole);
            return Ok(Self {
                path: path.to_owned(),
                is_settings,
                node_id: None,
                cluster_id: None,
                own: Pair { certificate, key },
                for_clients: None,
                ca: None,
            });
        }
        let text = files.read(path)?;
        let place = |name: &'static str| -> Result<Option<PemLocation>> {
            let value = setting(path, &text, name)?;
            // The same rule by which a node distinguishes PEM text from a path.
            let is_text = |value: &str| value.contains("-----") || value.trim().contains('\n');
            Ok(value.map(|(_, value)| match is_text(&value) {
                true => PemLocation {
                    file: path.to_owned(),
                    setting: Some(name),
                },
                false => PemLocation::whole(Path::new(&value)),
            }))
        };
        let pair = |certificate, key| -> Result<Option<Pair>> {
            let (certificate, key) = (place(certificate)?, place(key)?);
            Ok(certificate.map(|certificate| Pair {
                key: key.unwrap_or_else(|| certificate.clone()),
                certificate,
            }))
        };
        let (own, for_clients) = match (
            pair("node_certificate", "node_key")?,
            pair("certificate", "key")?,
        ) {
            (Some(own), for_clients) => (own, for_clients),
            (None, Some(own)) => (own, None),
            (None, None) => {
                let beside = path.with_extension("pem");
                let instead = match beside.is_file() {
                    true => format!("name `{}` instead, which is beside it", beside.display()),
                    false => "name the file that has the node's certificate, or create one with `ticketrail certificate create`".to_owned(),
                };
                return Err(Failure::Refused(format!(
                    "`{}` has no `certificate` under `[tls]`: {instead}",
                    path.display()
                )));
            }
        };
        let top: toml::Table = text.parse().unwrap_or_default();
        let node_id = top.get("node_id").and_then(toml::Value::as_integer);
        let cluster_id = top.get("cluster_id").and_then(toml::Value::as_str);
        Ok(Self {
            path: path.to_owned(),
            is_settings,
            node_id: node_id.and_then(|id| u64::try_from(id).ok()),
            cluster_id: cluster_id.map(str::to_owned),
            own,
            for_clients,
            ca: place("ca")?,
        })
    }

    /// All places of certificates and keys.
    pub(super) fn places(&self) -> impl Iterator<Item = &PemLocation> {
        let pairs = self.for_clients.iter().chain([&self.own]);
        let of_pairs = pairs.flat_map(|pair| [&pair.certificate, &pair.key]);
        of_pairs.chain(&self.ca)
    }
}

impl Pair {
    /// The node's certificate, and its place among those of its chain.
    pub(super) fn leaf(&self, files: &FileSet) -> Result<(usize, Certificate)> {
        let mut chain = self.certificate.certificates(files)?;
        // Fall back to the first certificate: a lone one from `openssl req -x509` is marked as a CA.
        let place = chain.iter().position(|one| !one.is_ca).unwrap_or(0);
        Ok((place, chain.swap_remove(place)))
    }

    pub(super) fn replace(&self, new: &NodeCertificate, files: &mut FileSet) -> Result {
        let key = self.key.pem(files)?;
        if blocks::find(key.as_str(), Kind::Key).is_empty() {
            return Err(Failure::Refused(format!(
                "{} has no private key, and a new certificate comes with a new key: name the node's configuration file, which says where \
                 both are",
                key.origin()
            )));
        }
        let (place, _) = self.leaf(files)?;
        self.certificate.change(files, |text| {
            blocks::replaced(text, Kind::Certificate, place, &new.pem.certificate)
        })?;
        self.key.change(files, |text| {
            blocks::replaced(text, Kind::Key, 0, &new.pem.key)
        })?;
        // Checks the certificate and key as the node will load them.
        let settings = Settings {
            for_clients: KeyPair {
                certificate: self.certificate.pem(files)?,
                key: self.key.pem(files)?,
            },
            for_nodes: None,
            ca: None,
            client_ca: None,
            node_name: None,
        };
        Certificates::new(settings).map(drop).map_err(refused)
    }
}

impl PemLocation {
    fn whole(file: &Path) -> Self {
        Self {
            file: file.to_owned(),
            setting: None,
        }
    }

    /// Reads the certificates at this location. The result is never empty.
    pub(super) fn certificates(&self, files: &FileSet) -> Result<Vec<Certificate>> {
        self.pem(files)?.certificates().map_err(refused)
    }

    /// Applies `change` to the raw PEM text in the file, escapes included. `change` returns `None` if it cannot find the block to edit.
    pub(super) fn change(
        &self,
        files: &mut FileSet,
        change: impl FnOnce(&str) -> Option<String>,
    ) -> Result {
        let mut text = files.read(&self.file)?;
        let span = match self.setting {
            Some(name) => setting(&self.file, &text, name)?.map(|(span, _)| span),
            None => Some(0..text.len()),
        };
        let changed = span.and_then(|span| Some((change(text.get(span.clone())?)?, span)));
        let Some((changed, span)) = changed else {
            return Err(Failure::Refused(format!(
                "{} cannot be changed in place: write its `-----BEGIN` and `-----END` lines without escapes",
                self.origin()
            )));
        };
        text.replace_range(span, &changed);
        files.replace(&self.file, text)
    }

    fn pem(&self, files: &FileSet) -> Result<Pem> {
        match (self.setting, files.replacement(&self.file)) {
            (Some(name), _) => {
                let value = setting(&self.file, &files.read(&self.file)?, name)?;
                Ok(Pem::text(self.origin(), &value.unwrap_or_default().1))
            }
            (None, Some(text)) => Ok(Pem::text(self.origin(), text)),
            (None, None) => Pem::file(&self.file).map_err(unreadable),
        }
    }

    fn origin(&self) -> String {
        let file = self.file.display();
        match self.setting {
            Some(name) => format!("`tls.{name}` in `{file}`"),
            None => format!("`{file}`"),
        }
    }
}

/// Finds the setting `name` of `[tls]` in `text`. Returns (its value's byte range including quotes, its value).
fn setting(path: &Path, text: &str, name: &str) -> Result<Option<(Range<usize>, String)>> {
    let wrong = |at: usize, what: &str| {
        let line = 1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count();
        Failure::Refused(format!("`{}`, line {line}: {what}", path.display()))
    };
    // Use only `message()`: the full error quotes the offending line, which may be part of a private key.
    let root = DeTable::parse(text).map_err(|error| {
        let what = format!("this is not TOML ({})", error.message());
        wrong(error.span().map_or(0, |span| span.start), &what)
    })?;
    let tls = root.get_ref().get("tls");
    let Some(value) = tls.and_then(|tls| tls.get_ref().get(name)) else {
        return Ok(None);
    };
    match value.get_ref().as_str() {
        Some(string) => Ok(Some((value.span(), string.to_owned()))),
        None => Err(wrong(
            value.span().start,
            &format!("`tls.{name}` must be a string: PEM text, or the path of a file"),
        )),
    }
}
