//! The certificate authorities (CAs) that one side trusts.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use rustls::RootCertStore;

use crate::certificate::{Certificate, quoted};
use crate::error::Error;
use crate::pem::Pem;

/// Trusted CAs. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Trust(Arc<Anchors>);

#[derive(Debug)]
struct Anchors {
    roots: RootCertStore,
    /// Empty for those of the system.
    certificates: Vec<Certificate>,
    origin: String,
    path: Option<PathBuf>,
}

impl Trust {
    /// Trusts every certificate of a PEM text, and no other.
    ///
    /// # Errors
    /// It is incomplete or damaged, or has no certificate.
    pub fn read(pem: &Pem) -> Result<Self, Error> {
        let certificates = pem.certificates()?;
        let mut roots = RootCertStore::empty();
        let (added, _) =
            roots.add_parsable_certificates(certificates.iter().map(|one| one.der.clone()));
        if added == 0 {
            return Err(pem.error("has no certificate that can be used as a CA"));
        }
        Ok(Self(Arc::new(Anchors {
            roots,
            certificates,
            origin: pem.origin().to_owned(),
            path: pem.path().map(Into::into),
        })))
    }

    /// Trusts the CAs of the operating system, or those of `SSL_CERT_FILE` and `SSL_CERT_DIR`. They are read once.
    #[must_use]
    pub fn system() -> Self {
        static SYSTEM: OnceLock<Trust> = OnceLock::new();
        let read = || {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            Self(Arc::new(Anchors {
                roots,
                certificates: Vec::new(),
                origin: String::new(),
                path: None,
            }))
        };
        SYSTEM.get_or_init(read).clone()
    }

    /// Whether these are the CAs of the operating system.
    #[must_use]
    pub fn is_system(&self) -> bool {
        self.0.certificates.is_empty()
    }

    /// The CAs that the file has now; `None` if these are from no file, or if it has the same or cannot be read.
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

    /// The end of a sentence that has named an issuer.
    pub(crate) fn instead_of(&self, issuer: &str) -> String {
        let Anchors { origin, .. } = &*self.0;
        let subjects = self.certificates().iter().map(|one| &one.subject);
        if self.is_system() {
            "which is not among this machine's CAs".to_owned()
        } else if subjects.clone().any(|subject| subject == issuer) {
            format!("but the CA of that name in {origin} has another key")
        } else {
            format!("but {origin} trusts only {}", quoted(subjects))
        }
    }
}
