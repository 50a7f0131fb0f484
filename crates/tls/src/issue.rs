//! A CA of one's own, and the certificates that it issues. All keys are ECDSA P-256, whose handshakes are the cheapest.

use std::fmt;
use std::ops::Range;
use std::time::SystemTime;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyUsagePurpose, PublicKeyData,
};

use crate::error::Error;
use crate::identity::KeyPair;
use crate::trust::verify::name_of;
use crate::x509::certificate::Certificate;
use crate::x509::pem::Pem;

const NAME: &str = "Ticketrail CA";

/// A certificate authority with its key.
pub struct Ca {
    issuer: Issuer<'static, rcgen::KeyPair>,
    certificate: Certificate,
}

/// A new certificate and its key, as PEM.
#[derive(Clone)]
pub struct Issued {
    /// The certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

impl Issued {
    /// Returns the certificate and key as if they were read from settings.
    #[must_use]
    pub fn pair(&self) -> KeyPair {
        KeyPair {
            certificate: Pem::text("the new certificate", &self.certificate),
            key: Pem::text("the new key", &self.key),
        }
    }
}

impl Ca {
    /// Creates a CA, and returns it with its certificate and key. Its name ends in digits of its key, to distinguish CAs in error messages.
    ///
    /// # Errors
    /// The system's random number generator failed.
    pub fn create(valid: Range<SystemTime>) -> Result<(Self, Issued), Error> {
        let key = new_key()?;
        let digits = key.der_bytes()[1..5].iter();
        let digits: String = digits.map(|byte| format!("{byte:02x}")).collect();
        let mut params = of_ca(&format!("{NAME} {digits}"));
        (params.not_before, params.not_after) = (valid.start.into(), valid.end.into());
        let issued = Issued {
            certificate: params.self_signed(&key).map_err(failed)?.pem(),
            key: key.serialize_pem(),
        };
        Ok((Self::read(&issued.pair())?, issued))
    }

    /// Reads a CA that [`Self::create`] made. Its certificate may be part of a bundle.
    ///
    /// # Errors
    /// A PEM text is damaged, the key matches none of the certificates, or another program made the CA.
    pub fn read(pair: &KeyPair) -> Result<Self, Error> {
        let key = rcgen::KeyPair::try_from(&pair.key.key()?).ok();
        let public_key = key.as_ref().map(PublicKeyData::subject_public_key_info);
        let all = pair.certificate.certificates()?;
        let is_own = |one: &Certificate| one.is_ca && one.subject.starts_with(NAME);
        if !all.iter().any(is_own) {
            return Err(pair.certificate.error(&format!(
                "has `{}`, which is not a CA that Ticketrail created: issue certificates with that CA's own tools",
                all[0].subject
            )));
        }
        let is_of_key = |one: &Certificate| Some(&one.public_key) == public_key.as_ref();
        let found = all.into_iter().find(|one| is_own(one) && is_of_key(one));
        let Some((certificate, key)) = found.zip(key) else {
            let ca = pair.certificate.origin();
            return Err(pair
                .key
                .error(&format!("is not the private key of a CA in {ca}")));
        };
        Ok(Self {
            issuer: Issuer::new(of_ca(&certificate.subject), key),
            certificate,
        })
    }

    /// The CA's certificate.
    #[must_use]
    pub fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    /// Issues a certificate with a new key for DNS names and IP addresses. It identifies a node only if the names include the node name
    /// (`ticketrail-node` by default).
    ///
    /// # Errors
    /// A name is neither a DNS name nor an IP address.
    pub fn issue(
        &self,
        subject: &str,
        names: &[impl AsRef<str>],
        valid: Range<SystemTime>,
    ) -> Result<Issued, Error> {
        let checked = |name: &str| Ok(name_of(name)?.to_str().into_owned());
        let names = names.iter().map(|name| checked(name.as_ref()));
        let names = names.collect::<Result<Vec<String>, Error>>()?;
        let mut params = CertificateParams::new(names).map_err(failed)?;
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        self.sign(params, subject, valid)
    }

    /// Issues a client certificate with a new key, and with `name` as its common name. It is never accepted as a node's certificate.
    ///
    /// # Errors
    /// The name is empty.
    pub fn issue_client(&self, name: &str, valid: Range<SystemTime>) -> Result<Issued, Error> {
        if name.is_empty() {
            return Err(Error::new("the certificate of a client needs a name"));
        }
        let mut params = CertificateParams::default();
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(params, name, valid)
    }

    fn sign(
        &self,
        mut params: CertificateParams,
        subject: &str,
        valid: Range<SystemTime>,
    ) -> Result<Issued, Error> {
        params.distinguished_name = common_name(subject);
        (params.not_before, params.not_after) = (valid.start.into(), valid.end.into());
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.use_authority_key_identifier_extension = true;
        let key = new_key()?;
        Ok(Issued {
            certificate: params.signed_by(&key, &self.issuer).map_err(failed)?.pem(),
            key: key.serialize_pem(),
        })
    }
}

impl fmt::Debug for Ca {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ca({})", self.certificate.subject)
    }
}

impl fmt::Debug for Issued {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Issued").finish_non_exhaustive()
    }
}

/// Generates a P-256 key. With rcgen's default, P-384, a handshake takes ten times as long.
fn new_key() -> Result<rcgen::KeyPair, Error> {
    rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(failed)
}

fn of_ca(subject: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name(subject);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn common_name(subject: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, subject);
    name
}

fn failed(error: rcgen::Error) -> Error {
    Error(format!("a certificate cannot be created: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_keys_are_p256() {
        const OID_OF_P256: [u8; 8] = [0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07];
        let valid = SystemTime::UNIX_EPOCH..SystemTime::now();
        let (ca, own) = Ca::create(valid.clone()).unwrap();
        for issued in [own, ca.issue("node", &["a"], valid).unwrap()] {
            let certificates = issued.pair().certificate.certificates().unwrap();
            let mut parts = certificates[0].public_key.windows(OID_OF_P256.len());
            assert!(parts.any(|part| part == OID_OF_P256));
        }
    }
}
