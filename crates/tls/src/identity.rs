//! A certificate with its chain and its key: what one side shows to the other.

use std::sync::Arc;
use std::time::SystemTime;

use rustls::sign::CertifiedKey;

use crate::certificate::Certificate;
use crate::error::Error;
use crate::provider::provider;
use crate::settings::KeyPair;

#[derive(Clone, Debug)]
pub(crate) struct Identity {
    /// What sentences call the certificate's file or setting.
    pub(crate) origin: String,
    /// The certificate of the key, then the others in their order.
    pub(crate) chain: Vec<Certificate>,
    pub(crate) certified: Arc<CertifiedKey>,
}

impl Identity {
    pub(crate) fn read(pair: &KeyPair) -> Result<Self, Error> {
        let mut chain = pair.certificate.certificates()?;
        let key = pair.key.key()?;
        let key = provider().key_provider.load_private_key(key).map_err(|_| {
            pair.key.error(
                "has a key of a kind that is not supported: use ECDSA P-256 or P-384, Ed25519, or RSA with 2,048 to 4,096 bits",
            )
        })?;
        let is_of_key = |certificate: &Certificate| {
            key.public_key()
                .is_some_and(|public| *public == certificate.public_key[..])
        };
        let Some(place) = chain.iter().position(is_of_key) else {
            return Err(Error(format!(
                "the key in {} is not that of the certificate `{}` in {}: copy the two that were issued together",
                pair.key.origin(),
                chain[0].subject,
                pair.certificate.origin()
            )));
        };
        chain[..=place].rotate_right(1);
        if chain[0].names.is_empty() {
            return Err(pair.certificate.error(&format!(
                "has a certificate (`{}`) without a subject alternative name, and a common name does not count: issue it again with DNS names",
                chain[0].subject
            )));
        }
        let sent = chain.iter().map(|one| one.der.clone()).collect();
        Ok(Self {
            origin: pair.certificate.origin().to_owned(),
            chain,
            certified: Arc::new(CertifiedKey::new(sent, key)),
        })
    }

    pub(crate) fn leaf(&self) -> &Certificate {
        &self.chain[0]
    }

    /// The certificate, the one that issued it, and so on, as far as the chain has them. A file may have others, such as old CAs.
    pub(crate) fn path(&self) -> impl Iterator<Item = &Certificate> {
        let issuer = |issued: &&Certificate| {
            let others = self.chain[1..].iter();
            let issuers = others.filter(|one| one.subject == issued.issuer);
            let issuer = issuers.max_by_key(|one| one.not_after);
            issuer.filter(|_| issued.subject != issued.issuer)
        };
        std::iter::successors(Some(self.leaf()), issuer).take(self.chain.len())
    }

    /// When the first certificate of the path expires.
    pub(crate) fn not_after(&self) -> SystemTime {
        let ends = self.path().map(|one| one.not_after);
        ends.min().unwrap_or(self.leaf().not_after)
    }
}
