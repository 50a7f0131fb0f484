//! A certificate with its chain and its key: what one side shows to the other.

use std::sync::Arc;
use std::time::SystemTime;

use rustls::sign::CertifiedKey;

use crate::error::Error;
use crate::trust::Trust;
use crate::x509::certificate::Certificate;
use crate::x509::key::{self, KeyUse};
use crate::x509::pem::Pem;

/// A certificate with its chain, and its private key. One PEM text may contain both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPair {
    /// The certificate, and the intermediate ones.
    pub certificate: Pem,
    /// Its private key.
    pub key: Pem,
}

/// A certificate and its key, with which a client logs in. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ClientIdentity {
    pub(crate) certified: Arc<CertifiedKey>,
    /// The paths of the certificate and the key, if both were read from files.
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
        // Reread only regular files: a pipe cannot be read a second time.
        let file = |path: &std::path::PathBuf| match path.is_file() {
            true => Pem::file(path).ok(),
            false => None,
        };
        let (certificate, key) = (file(certificate)?, file(key)?);
        Self::read(&KeyPair { certificate, key }).ok()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Identity {
    /// The name of the certificate's file or setting in error messages.
    pub(crate) origin: String,
    /// The certificate that matches the private key, followed by the file's other certificates in order, except for old copies.
    pub(crate) chain: Vec<Certificate>,
    /// The certificate and its issuers, up to but excluding a trusted CA. Unlike `chain`, this omits unrelated certificates such as old CAs.
    pub(crate) path: Vec<Certificate>,
    pub(crate) certified: Arc<CertifiedKey>,
}

impl Identity {
    pub(crate) fn read(pair: &KeyPair, trust: Option<&Trust>) -> Result<Self, Error> {
        let (chain, certified) = certified(pair)?;
        if chain[0].names.is_empty() && chain[0].is_ca {
            return Err(pair.certificate.error(&format!(
                "has the certificate of a CA (`{}`), whose private key must not be on a node: give the node a certificate of its own, with DNS names",
                chain[0].subject
            )));
        }
        if chain[0].names.is_empty() {
            return Err(pair.certificate.error(&format!(
                "has a certificate (`{}`) without a subject alternative name, and a common name is not enough: issue it again with DNS names",
                chain[0].subject
            )));
        }
        Ok(Self {
            origin: pair.certificate.origin().to_owned(),
            path: path(&chain, trust),
            chain,
            certified,
        })
    }

    pub(crate) fn leaf(&self) -> &Certificate {
        &self.chain[0]
    }

    /// The earliest expiry time among the certificates in `path`.
    pub(crate) fn not_after(&self) -> SystemTime {
        let ends = self.path.iter().map(|one| one.not_after);
        ends.min().unwrap_or(self.leaf().not_after)
    }
}

/// Returns the parsed certificates, starting with the one that matches the key, and the chain and key in the form that rustls needs.
fn certified(pair: &KeyPair) -> Result<(Vec<Certificate>, Arc<CertifiedKey>), Error> {
    let mut chain = without_renewed(&pair.certificate.certificates()?, SystemTime::now());
    let loaded = key::load(&pair.key.key()?, &chain);
    let public = loaded.as_ref().and_then(|key| key.public_key());
    let place =
        public.and_then(|public| chain.iter().position(|one| *public == one.public_key[..]));
    let Some((key, place)) = loaded.zip(place) else {
        let leaf = chain.iter().find(|one| !one.is_ca).unwrap_or(&chain[0]);
        let certificate = format!(
            "the certificate `{}` in {}",
            leaf.subject,
            pair.certificate.origin()
        );
        return Err(Error(match key::refusal(leaf, KeyUse::Sign) {
            Some(why) => format!("{certificate} {why}"),
            None => format!(
                "the private key in {} does not match {certificate}: copy the two that were issued together",
                pair.key.origin()
            ),
        }));
    };
    chain[..=place].rotate_right(1);
    let sent = chain.iter().map(|one| one.der.clone()).collect();
    Ok((chain, Arc::new(CertifiedKey::new(sent, key))))
}

/// Leaves out each certificate whose renewed copy is there, too. Some clients, such as Python's, try only the first copy, and fail once
/// that has expired.
fn without_renewed(all: &[Certificate], now: SystemTime) -> Vec<Certificate> {
    let is_renewed = |old: &Certificate| {
        all.iter().any(|new| {
            (&new.subject, &new.issuer, &new.names, &new.public_key)
                == (&old.subject, &old.issuer, &old.names, &old.public_key)
                && new.not_after > old.not_after
                && new.not_before <= now
        })
    };
    all.iter().filter(|one| !is_renewed(one)).cloned().collect()
}

fn path(chain: &[Certificate], trust: Option<&Trust>) -> Vec<Certificate> {
    let is_root = |one: &Certificate| {
        one.is_self_signed()
            || trust.is_some_and(|trust| trust.has(one))
            || Trust::system().has(one)
    };
    let issuer = |issued: &&Certificate| {
        let issuers = chain[1..].iter().filter(|one| one.subject == issued.issuer);
        issuers
            .max_by_key(|one| one.not_after)
            .filter(|one| !is_root(one))
    };
    let path = std::iter::successors(Some(&chain[0]), issuer);
    path.take(chain.len()).cloned().collect()
}
