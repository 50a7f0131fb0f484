//! The certificates of clients: what a client shows, and what a node makes of it.
//!
//! A node asks each client for a certificate, and takes any or none. So a client that has one for another purpose still connects, and
//! one whose certificate is not trusted can be told why in a sentence. The handshake proves only that the client has the key.

use std::sync::Arc;
use std::time::SystemTime;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, Error as Rustls};

use crate::certificate::Certificate;
use crate::certificates::Certificates;
use crate::error::Error;
use crate::identity::certified;
use crate::provider::provider;
use crate::settings::KeyPair;
use crate::stream::Stream;
use crate::trust::Trust;
use crate::verify::explain;

/// A certificate and its key, with which a client logs in. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ClientIdentity {
    pub(crate) certified: Arc<CertifiedKey>,
    /// The files that it was read from, if both are files.
    files: Option<[std::path::PathBuf; 2]>,
}

impl ClientIdentity {
    /// Reads a certificate, any intermediate ones, and the key. If both are files, a connector reads them again for each
    /// connection, so a renewed certificate needs no restart.
    ///
    /// # Errors
    /// A text is incomplete or damaged, or the key is not that of the certificate.
    pub fn read(pair: &KeyPair) -> Result<Self, Error> {
        let files = pair.certificate.path().zip(pair.key.path());
        Ok(Self {
            certified: certified(pair)?.1,
            files: files.map(|(certificate, key)| [certificate.into(), key.into()]),
        })
    }

    /// What the files contain now; `None` if they cannot be used, as in the middle of a renewal.
    pub(crate) fn read_again(&self) -> Option<Self> {
        let [certificate, key] = self.files.as_ref()?;
        // A pipe cannot be read again.
        let file = |path: &std::path::PathBuf| match path.is_file() {
            true => crate::pem::Pem::file(path).ok(),
            false => None,
        };
        let (certificate, key) = (file(certificate)?, file(key)?);
        Self::read(&KeyPair { certificate, key }).ok()
    }
}

/// The certificate that a client has shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShownCertificate {
    /// Its common name, DNS names and URIs, if a CA for clients has issued it. Else a sentence that says why it is not trusted.
    pub names: Result<Vec<String>, String>,
    /// It is that of a node of this cluster.
    pub is_node: bool,
}

impl Certificates {
    /// Checks the certificate that the client of this connection has shown, if any.
    #[must_use]
    pub fn shown_by<S>(&self, stream: &Stream<S>) -> Option<ShownCertificate> {
        let sent = stream.peer_certificates()?;
        let chain: Vec<Certificate> = sent.iter().map(Certificate::parse).collect::<Option<_>>()?;
        let leaf = chain.first()?;
        let (configs, now) = (self.configs(), SystemTime::now());
        let trust = configs.checked.trust_of_clients()?;
        let is_node = configs.checked.nodes.as_ref().is_some_and(|nodes| {
            leaf.has_name(&nodes.name) && nodes.verifier.check(&chain, None, now).is_ok()
        });
        let names = match check_issuer(trust, sent) {
            Ok(()) => Ok(leaf.login_names.clone()),
            Err(Rustls::InvalidCertificate(
                CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
            )) => Err("does not allow client authentication".to_owned()),
            Err(error) => Err(explain(&error, trust, &chain, now)),
        };
        let names = names.map_err(|why| format!("the certificate `{}` {why}", leaf.subject));
        Some(ShownCertificate { names, is_node })
    }
}

fn check_issuer(trust: &Trust, sent: &[CertificateDer<'_>]) -> Result<(), Rustls> {
    let roots = Arc::new(trust.roots().clone());
    let verifier: Arc<dyn ClientCertVerifier> =
        WebPkiClientVerifier::builder_with_provider(roots, provider())
            .build()
            .map_err(|_| CertificateError::UnknownIssuer)?;
    verifier.verify_client_cert(&sent[0], &sent[1..], UnixTime::now())?;
    Ok(())
}
