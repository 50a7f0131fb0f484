//! The forms of an access key: its id as AWS SDKs send it, and the verifier that the state keeps.

use ticketrail_core::{Secret, SecretId, SecretKind};

/// With 16 hexadecimal digits it makes 20 capitals and digits, like the id of one of Amazon's keys.
const PREFIX: &str = "TRAK";
const ID_DIGITS: usize = 16;

/// The access key id that belongs to a secret.
#[must_use]
pub fn id_text(id: SecretId) -> String {
    format!("{PREFIX}{:016X}", id.0)
}

/// The secret that an access key id names; `None` if no Ticketrail cluster has issued such an id.
#[must_use]
pub fn parse_id(text: &str) -> Option<SecretId> {
    let digits = text.strip_prefix(PREFIX)?;
    let is_digit = |digit: u8| matches!(digit, b'0'..=b'9' | b'A'..=b'F');
    if digits.len() != ID_DIGITS || !digits.bytes().all(is_digit) {
        return None;
    }
    u64::from_str_radix(digits, 16).ok().map(SecretId)
}

/// What the state keeps of an access key. It has no `Debug`, like all verifiers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Verifier<'a> {
    /// The hash of the secret. By it a node sees whether it has the signing key from which the secret was derived.
    pub sha256: [u8; 32],
    /// The namespace of the key's requests; empty if the node's setting decides.
    pub namespace: &'a str,
}

impl<'a> Verifier<'a> {
    /// The verifier of a secret; `None` if it is no access key.
    #[must_use]
    pub fn of(secret: &'a Secret) -> Option<Self> {
        Self::decode(&secret.verifier).filter(|_| secret.kind == SecretKind::ACCESS_KEY)
    }

    /// Reads what [`Self::encode`] wrote.
    #[must_use]
    pub fn decode(bytes: &'a [u8]) -> Option<Self> {
        let (sha256, namespace) = bytes.split_first_chunk()?;
        Some(Self {
            sha256: *sha256,
            namespace: str::from_utf8(namespace).ok()?,
        })
    }

    /// The stored form: the hash, then the namespace.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        [&self.sha256[..], self.namespace.as_bytes()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_one_spelling() {
        assert_eq!(id_text(SecretId(0xab)), "TRAK00000000000000AB");
        assert_eq!(parse_id("TRAK00000000000000AB"), Some(SecretId(0xab)));
        for foreign in [
            "TRAK00000000000000ab",
            "TRAK+0000000000000AB",
            "TRAKAB",
            "AKIAIOSFODNN7EXAMPLE",
        ] {
            assert_eq!(parse_id(foreign), None);
        }
    }
}
