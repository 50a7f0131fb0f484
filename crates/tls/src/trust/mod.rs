//! The certificate authorities (CAs) that one side trusts.

pub(crate) mod client_config;
pub(crate) mod explain;
pub(crate) mod verify;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use rustls::RootCertStore;

use crate::error::Error;
use crate::x509::certificate::{Certificate, quoted};
use crate::x509::pem::Pem;

/// Trusted CAs. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Trust(Arc<Anchors>);

#[derive(Debug)]
struct Anchors {
    roots: RootCertStore,
    certificates: Vec<Certificate>,
    /// Where the CAs were read from; `None` for those of the system.
    origin: Option<String>,
    path: Option<PathBuf>,
}

impl Anchors {
    fn new(certificates: Vec<Certificate>, origin: Option<&str>) -> Self {
        // Use only CAs as roots: rustls lets any root issue certificates, even a server's own certificate from a full-chain file.
        // Self-signed certificates count too, because old roots lack the CA flag.
        let issuers = certificates
            .iter()
            .filter(|one| one.is_ca || one.is_self_signed());
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(issuers.map(|one| one.der.clone()));
        Self {
            roots,
            certificates,
            origin: origin.map(str::to_owned),
            path: None,
        }
    }
}

impl Trust {
    /// Trusts the certificates of a PEM text, and those that its CAs have issued.
    ///
    /// # Errors
    /// It is incomplete or damaged, or has no certificate.
    pub fn read(pem: &Pem) -> Result<Self, Error> {
        Ok(Self(Arc::new(Anchors {
            path: pem.path().map(Into::into),
            ..Anchors::new(pem.certificates()?, Some(pem.origin()))
        })))
    }

    /// Trusts the CAs of the operating system, or those of `SSL_CERT_FILE` and `SSL_CERT_DIR`. They are read once.
    #[must_use]
    pub fn system() -> Self {
        static SYSTEM: OnceLock<Trust> = OnceLock::new();
        let read = || {
            let found = rustls_native_certs::load_native_certs().certs;
            let certificates = found.iter().filter_map(Certificate::parse).collect();
            Self(Arc::new(Anchors::new(certificates, None)))
        };
        SYSTEM.get_or_init(read).clone()
    }

    /// Trusts the CAs of the operating system, plus those in `more`.
    pub(crate) fn system_and(more: impl Iterator<Item = Certificate>) -> Self {
        let all = Self::system()
            .certificates()
            .iter()
            .cloned()
            .chain(more)
            .collect();
        Self(Arc::new(Anchors::new(all, None)))
    }

    /// Whether a trusted CA has the same subject and public key as `ca`, regardless of who signed `ca`.
    pub(crate) fn has(&self, ca: &Certificate) -> bool {
        let is_it =
            |one: &Certificate| one.subject == ca.subject && one.public_key == ca.public_key;
        self.certificates().iter().any(is_it)
    }

    /// Rereads the CA file. Returns `None` if the CAs did not come from a file, or if the file is unchanged or unreadable.
    pub(crate) fn read_again(&self) -> Option<Self> {
        let again = Self::read(&Pem::file(self.0.path.as_ref()?).ok()?).ok()?;
        (again.certificates() != self.certificates()).then_some(again)
    }

    pub(crate) fn roots(&self) -> &RootCertStore {
        &self.0.roots
    }

    pub(crate) fn certificates(&self) -> &[Certificate] {
        &self.0.certificates
    }

    /// Completes the error message "was issued by X, ..." with the reason why the issuer of `issued` is not trusted.
    pub(crate) fn instead_of(&self, issued: &Certificate) -> String {
        let subjects = self.certificates().iter().map(|one| &one.subject);
        let chain = match issued.is_self_signed() {
            true => "",
            false => " (an intermediate CA must follow the certificate in its file)",
        };
        match &self.0.origin {
            None if self.certificates().is_empty() => {
                "which is not among this machine's CAs: it has none, and public ones are in the package `ca-certificates`".to_owned()
            }
            None => "which is not among this machine's CAs".to_owned(),
            Some(origin) if subjects.clone().any(|subject| *subject == issued.issuer) => {
                format!("but the CA of that name in {origin} has another key")
            }
            Some(origin) => format!("but {origin} trusts only {}{chain}", quoted(subjects)),
        }
    }
}
