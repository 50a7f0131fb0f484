//! The signing key, from which the secrets of access keys are derived.
//!
//! A node needs an access key's secret to check a signature, and no secret may enter the log. So the secret is the HMAC of the key's id
//! under a key that each node reads from a file.

use std::fmt;

use hmac::{Hmac, KeyInit as _, Mac};
use sha2::{Digest, Sha256};
use ticketrail_core::SecretId;
use ticketrail_proto::access_key::{Verifier, id_text};

use super::is_same_secret;
use super::token::bytes_of_hex;

/// As hexadecimal digits, these are the 40 characters of one of Amazon's secrets. They need no escaping in a URL.
const SECRET_BYTES: usize = 20;
const FINGERPRINT_BYTES: usize = 8;

/// The content of `sqs.signing_key_file`. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct SigningKey([u8; 32]);

impl SigningKey {
    /// The text of a new file. `random` draws 128 bits that nobody can guess.
    pub fn new_text(random: impl Fn() -> u128) -> String {
        format!("{:032x}{:032x}\n", random(), random())
    }

    /// Reads the text of a file.
    ///
    /// # Errors
    /// What the text must be. It never quotes the text.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let key = bytes_of_hex(text.trim_start_matches('\u{feff}').trim());
        key.map(Self)
            .ok_or("a signing key is 64 hexadecimal digits, as `openssl rand -hex 32` prints them")
    }

    /// The secret of an access key. A change of this function invalidates all keys that were ever issued.
    pub(crate) fn secret_of(&self, id: SecretId) -> String {
        self.derived(&id_text(id), SECRET_BYTES)
    }

    /// A text by which two nodes' keys can be compared. It reveals no secret, since no access key has such an id.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        self.derived("fingerprint", FINGERPRINT_BYTES)
    }

    /// The first `bytes` of the HMAC of `text`, in hexadecimal.
    fn derived(&self, text: &str, bytes: usize) -> String {
        let mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("HMAC takes a key of any length");
        let mac = mac.chain_update(text).finalize().into_bytes();
        mac[..bytes]
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect()
    }

    /// What the state keeps of an access key.
    pub(crate) fn verifier<'a>(&self, id: SecretId, namespace: &'a str) -> Verifier<'a> {
        let sha256 = Sha256::digest(self.secret_of(id)).into();
        Verifier { sha256, namespace }
    }

    /// Whether an access key was created with this signing key.
    pub(super) fn has_made(&self, id: SecretId, stored: &Verifier<'_>) -> bool {
        is_same_secret(&self.verifier(id, "").sha256, &stored.sha256)
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(random: u128) -> SigningKey {
        SigningKey::parse(&SigningKey::new_text(|| random)).unwrap()
    }

    #[test]
    fn a_secret_is_the_same_in_every_release() {
        let secret = key(7).secret_of(SecretId(0xab));
        assert_eq!(secret, "4385d5e588a3717f4374e8f1c4322e3a3e142814");
    }

    #[test]
    fn a_key_recognises_only_its_own_access_keys() {
        let stored = key(7).verifier(SecretId(1), "shop").encode();
        let stored = Verifier::decode(&stored).unwrap();
        assert_eq!(stored.namespace, "shop");
        assert!(key(7).has_made(SecretId(1), &stored));
        assert!(!key(8).has_made(SecretId(1), &stored));
    }

    #[test]
    fn a_file_has_the_whole_key_and_nothing_else() {
        let text = SigningKey::new_text(|| 7);
        assert_eq!(
            SigningKey::parse(&format!("\u{feff}{text}\r\n")),
            Ok(key(7))
        );
        for wrong in ["", &text[1..], &text.repeat(2), &text.replace('7', "g")] {
            assert!(SigningKey::parse(wrong).is_err());
        }
    }
}
