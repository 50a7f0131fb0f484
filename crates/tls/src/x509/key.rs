//! Decides which key types are supported, and names the unsupported ones for error messages.

use std::ops::RangeInclusive;
use std::sync::Arc;

use rustls::pki_types::{AlgorithmIdentifier, PrivateKeyDer, alg_id};
use rustls::sign::SigningKey;

use super::certificate::Certificate;
use super::der;
use crate::provider::provider;

const USE_ANOTHER: &str =
    "use ECDSA P-256 or P-384, Ed25519, or RSA with 2,048, 3,072 or 4,096 bits";
const CONVERT: &str = "convert the private key with `openssl ec -in FILE -param_enc named_curve -conv_form uncompressed -out NEW`, \
                       and issue the certificate again for the new file";
const COMPRESSED: &str = "ECDSA with a compressed point";
const EXPLICIT: &str = "ECDSA with explicit parameters instead of a named curve";

/// The RSA key sizes whose signatures `ring` can verify. It supports fewer sizes for signing.
const RSA_BITS_VERIFIED: RangeInclusive<usize> = 2_048..=8_192;
const RSA_BITS_SIGNING: [usize; 3] = [2_048, 3_072, 4_096];
/// The length of 65,537, the smallest exponent with which ring signs.
const RSA_EXPONENT_BYTES_MIN: usize = 3;
const UNCOMPRESSED_POINT: u8 = 4;
const PUBLIC_KEY_IN_SEC1: u8 = 0xa1;
const ELLIPTIC_CURVE: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01";
const RSA_PSS: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0a";
const DSA: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x38\x04\x01";

/// What this side does with a key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyUse {
    Sign,
    Verify,
}

/// Says why the certificate's key cannot be used for `work`, and what to do. The text continues a sentence about the certificate.
pub(crate) fn refusal(certificate: &Certificate, work: KeyUse) -> Option<String> {
    let kind = unsupported(certificate, work)?;
    let remedy = match kind.as_str() {
        COMPRESSED | EXPLICIT => CONVERT,
        _ => USE_ANOTHER,
    };
    Some(format!(
        "has a key that is not supported ({kind}): {remedy}"
    ))
}

/// Returns the name of the certificate's key type if that type is not supported for `work` (signing or verifying).
fn unsupported(certificate: &Certificate, work: KeyUse) -> Option<String> {
    let (algorithm, bits) = public_parts(certificate)?;
    let key = bits.content.get(1..)?;
    let is = |id: AlgorithmIdentifier| algorithm.content == id.as_ref();
    let kind = match algorithm.content {
        _ if is(alg_id::ED25519) => return None,
        _ if is(alg_id::RSA_ENCRYPTION) => return unsupported_rsa(key, work),
        _ if is(alg_id::ECDSA_P256) || is(alg_id::ECDSA_P384) => match *key.first()? {
            UNCOMPRESSED_POINT => return None,
            _ => COMPRESSED,
        },
        _ if is(alg_id::ECDSA_P521) => "ECDSA P-521",
        _ if is(alg_id::ED448) => "Ed448",
        id if id.starts_with(ELLIPTIC_CURVE) => match algorithm.inner().nth(1)?.tag {
            der::SEQUENCE => EXPLICIT,
            _ => "ECDSA on another curve, such as Brainpool or secp256k1",
        },
        id if id.starts_with(RSA_PSS) => "RSA-PSS",
        id if id.starts_with(DSA) => "DSA",
        _ => "an unknown algorithm",
    };
    Some(kind.to_owned())
}

/// Loads the private key of one of these certificates.
pub(crate) fn load(key: &PrivateKeyDer<'_>, chain: &[Certificate]) -> Option<Arc<dyn SigningKey>> {
    let completed = chain.iter().filter_map(|one| with_public_key(key, one));
    let mut forms = [key.clone_key()].into_iter().chain(completed);
    forms.find_map(|form| provider().key_provider.load_private_key(form).ok())
}

fn unsupported_rsa(key: &[u8], work: KeyUse) -> Option<String> {
    let mut numbers = der::values(key).next()?.inner();
    let (modulus, exponent) = (numbers.next()?.content, numbers.next()?.content);
    let bits = 8 * modulus.strip_prefix(&[0]).unwrap_or(modulus).len();
    let fits = match work {
        KeyUse::Sign if exponent.len() < RSA_EXPONENT_BYTES_MIN => {
            return Some("RSA with an exponent below 65,537".to_owned());
        }
        KeyUse::Sign => RSA_BITS_SIGNING.contains(&bits),
        KeyUse::Verify => RSA_BITS_VERIFIED.contains(&bits),
    };
    (!fits).then(|| format!("RSA with {bits} bits"))
}

/// Adds the certificate's public key to an ECDSA private key. Java omits it (RFC 5915 allows that), but `ring` needs and verifies it.
fn with_public_key(key: &PrivateKeyDer<'_>, of: &Certificate) -> Option<PrivateKeyDer<'static>> {
    let mut sec1 = der::values(key.secret_der()).next()?;
    if let PrivateKeyDer::Pkcs8(_) = key {
        sec1 = sec1.inner().nth(2)?.inner().next()?;
    }
    let mut fields = sec1.inner();
    let (version, secret) = (fields.next()?.whole, fields.next()?.whole);
    let public = der::short(PUBLIC_KEY_IN_SEC1, public_parts(of)?.1.whole)?;
    let whole = der::short(der::SEQUENCE, &[version, secret, &public].concat())?;
    Some(PrivateKeyDer::Sec1(whole.into()))
}

/// The algorithm, and the key as a bit string.
fn public_parts(certificate: &Certificate) -> Option<(der::Value<'_>, der::Value<'_>)> {
    let mut parts = der::values(&certificate.public_key).next()?.inner();
    parts.next().zip(parts.next())
}
