//! The folder in which the operator keeps the CA.
//!
//! `ticketrail-ca.pem` has the CAs that nodes and clients trust, and `ticketrail-ca.key` the key of the one that issues. While a CA
//! is replaced, the first has both CAs, and `ticketrail-ca.next.key` has the key of the new one.

use std::path::{Path, PathBuf};

use ticketrail_tls::{Ca, Certificate, KeyPair, Pem, time_text};

use super::blocks::{self, Kind};
use super::{CA_DAYS, refused, valid_for};
use crate::failure::{Failure, Result};
use crate::file_set::{FileSet, Readers, in_folder, is_there, quoted_path};
use crate::show;

const BUNDLE: &str = "ticketrail-ca.pem";
const KEY: &str = "ticketrail-ca.key";
const NEXT_KEY: &str = "ticketrail-ca.next.key";

/// The operator's CA folder: the trusted CAs, and the keys that it holds.
pub(in crate::verbs) struct CaFolder {
    folder: PathBuf,
    /// The certificates in `trusted` as PEM text, without anything else that their file contains.
    bundle: String,
    trusted: Vec<Certificate>,
    /// The CA that issues certificates; `None` if its key is not in the folder.
    current: Option<Ca>,
    next: Option<Ca>,
    is_new: bool,
}

impl CaFolder {
    /// The path of the first CA file (bundle or key) found in `folder`, if any.
    pub(in crate::verbs) fn file_in(folder: &Path) -> Option<PathBuf> {
        let files = [BUNDLE, KEY, NEXT_KEY].map(|name| in_folder(folder, name));
        files.into_iter().find(|file| is_there(file))
    }

    /// Whether a file belongs to the CA. A shell pattern for the nodes' files may match the CA's files, too.
    pub(super) fn is_of_ca(file: &Path) -> bool {
        file.ends_with(BUNDLE) || Self::is_key(file)
    }

    pub(super) fn is_key(file: &Path) -> bool {
        file.ends_with(KEY) || file.ends_with(NEXT_KEY)
    }

    /// `None` if the folder has no file of a CA.
    pub(in crate::verbs) fn read(folder: &Path) -> Result<Option<Self>> {
        if Self::file_in(folder).is_none() {
            return Ok(None);
        }
        let pem = Pem::file(in_folder(folder, BUNDLE)).map_err(unreadable)?;
        let (trusted, text) = (pem.certificates().map_err(refused)?, pem.as_str());
        if !blocks::find(text, Kind::Key).is_empty() {
            return Err(Failure::Refused(format!(
                "{} contains a private key, and this file goes to all nodes and clients: leave only certificates in it",
                pem.origin()
            )));
        }
        let of_key = |name| {
            let file = in_folder(folder, name);
            if !is_there(&file) {
                return Ok(None);
            }
            let pair = KeyPair {
                certificate: pem.clone(),
                key: Pem::file(file).map_err(unreadable)?,
            };
            Ca::read(&pair).map(Some).map_err(refused)
        };
        let bundle = blocks::find(text, Kind::Certificate).into_iter();
        Ok(Some(Self {
            folder: folder.to_owned(),
            bundle: bundle.flat_map(|block| [&text[block], "\n"]).collect(),
            trusted,
            current: of_key(KEY)?,
            next: of_key(NEXT_KEY)?,
            is_new: false,
        }))
    }

    /// Makes a CA, and adds its files to those that are written.
    pub(in crate::verbs) fn create(folder: &Path, files: &mut FileSet) -> Result<Self> {
        let (ca, pem) = Ca::create(valid_for(CA_DAYS)).map_err(refused)?;
        let bundle = pem.certificate;
        files.create(&in_folder(folder, KEY), pem.key, Readers::Owner);
        files.create(&in_folder(folder, BUNDLE), bundle.clone(), Readers::Anybody);
        Ok(Self {
            folder: folder.to_owned(),
            bundle,
            trusted: vec![ca.certificate().clone()],
            current: Some(ca),
            next: None,
            is_new: true,
        })
    }

    /// Creates the successor of the current CA, unless a successor exists already.
    pub(super) fn add_next(&mut self, files: &mut FileSet) -> Result {
        if self.next.is_some() {
            return Ok(());
        }
        let (ca, pem) = Ca::create(valid_for(CA_DAYS)).map_err(refused)?;
        self.bundle.push_str(&pem.certificate);
        self.trusted.push(ca.certificate().clone());
        self.next = Some(ca);
        // Write the certificate first: a folder with a key but no matching certificate fails to load.
        files.replace(&self.bundle_file(), self.bundle.clone())?;
        files.create(&self.next_key_file(), pem.key, Readers::Owner);
        Ok(())
    }

    /// Makes `next` the only CA. The caller must remove `ticketrail-ca.next.key` after `files` is written.
    pub(super) fn keep_only(&self, next: &Ca, files: &mut FileSet) -> Result {
        let key = files.read(&self.next_key_file())?;
        // Replace the key first: the old key without its certificate would make the folder unreadable.
        match self.current {
            Some(_) => files.replace(&self.key_file(), key)?,
            None => files.create(&self.key_file(), key, Readers::Owner),
        }
        files.replace(&self.bundle_file(), self.text_of(next))
    }

    pub(in crate::verbs) fn bundle(&self) -> &str {
        &self.bundle
    }

    pub(super) fn trusted(&self) -> &[Certificate] {
        &self.trusted
    }

    pub(super) fn trusts(&self, issuer: &str) -> bool {
        self.trusted.iter().any(|ca| ca.subject == issuer)
    }

    /// The certificate of one of these CAs, as PEM.
    pub(super) fn text_of(&self, ca: &Ca) -> String {
        let blocks = blocks::find(&self.bundle, Kind::Certificate);
        let all = self.trusted.iter().zip(blocks);
        let own = all.filter(|(one, _)| *one == ca.certificate()).take(1);
        own.flat_map(|(_, block)| [&self.bundle[block], "\n"])
            .collect()
    }

    pub(in crate::verbs) fn current(&self) -> Result<&Ca> {
        self.current.as_ref().ok_or_else(|| self.lacks_key())
    }

    pub(super) fn next(&self) -> Option<&Ca> {
        self.next.as_ref()
    }

    /// The CAs whose private keys are in this folder.
    pub(in crate::verbs) fn with_keys(&self) -> impl Iterator<Item = &Ca> {
        self.current.iter().chain(&self.next)
    }

    /// The CA of this name, if its key is here.
    pub(super) fn named(&self, issuer: &str) -> Result<&Ca> {
        let mut all = self.with_keys();
        let found = all.find(|ca| ca.certificate().subject == issuer);
        found.ok_or_else(|| self.lacks_key())
    }

    /// A clause that names this folder's CAs ("but FILE has ..."), to end an error message about a different CA.
    pub(super) fn instead(&self) -> String {
        let names = self.trusted.iter().map(|ca| format!("`{}`", ca.subject));
        let names = names.collect::<Vec<_>>().join(" and ");
        format!("but `{}` has {names}", self.bundle_file().display())
    }

    /// A clause that says that `folder` has no CA bundle ("there is no FILE"), to end an error message.
    pub(super) fn absent(folder: &Path) -> String {
        format!("there is no `{}`", in_folder(folder, BUNDLE).display())
    }

    pub(in crate::verbs) fn bundle_file(&self) -> PathBuf {
        in_folder(&self.folder, BUNDLE)
    }

    fn key_file(&self) -> PathBuf {
        in_folder(&self.folder, KEY)
    }

    pub(super) fn next_key_file(&self) -> PathBuf {
        in_folder(&self.folder, NEXT_KEY)
    }

    /// Says what the files of a new CA are for.
    pub(in crate::verbs) fn tell_if_new(&self) {
        if let Some(ca) = self.current.as_ref().filter(|_| self.is_new) {
            show::remark(&format!(
                "{}: a new CA, valid until {}; every client needs this file\n{}: its private key, needed to renew certificates and add \
                 nodes; keep it secret, keep a copy, and do not put it on a node",
                quoted_path(&self.bundle_file()),
                time_text(ca.certificate().not_after),
                quoted_path(&self.key_file())
            ));
        }
    }

    fn lacks_key(&self) -> Failure {
        Failure::Refused(format!(
            "the private key of the CA is not in `{}`: put it there, or name its directory with --ca-dir. If it is lost, create a new CA \
             with `ticketrail certificate replace-ca`. If the CA is your company's, get the certificates from its own tools",
            self.key_file().display()
        ))
    }
}

pub(super) fn unreadable(error: ticketrail_tls::Error) -> Failure {
    Failure::Local(error.to_string())
}
