//! What the state keeps of a token or password for SCRAM (RFC 5802).
//!
//! The keys follow the secret's own hash in its verifier, so they begin and end with the secret, and count towards no limit.

use ticketrail_core::SecretKind;

/// The iterations of PBKDF2: the fewest that clients accept. Changing them requires a new `FORM`.
pub const ITERATIONS: u32 = 4_096;
const FORM: u8 = 1;
/// More than the own hash of any token or password has.
const KEYS_BYTES: usize = 1 + size_of::<Salt>() + 2 * 32 + 2 * 64;

/// The salt of a user's keys.
pub type Salt = [u8; 16];

/// The keys of one secret. It has no `Debug`, like all verifiers.
#[derive(Clone, Copy)]
pub struct Keys<'a> {
    /// The salt with which they were derived.
    pub salt: Salt,
    /// `StoredKey`, then `ServerKey`, of SCRAM-SHA-256.
    pub sha256: &'a [u8],
    /// The same of SCRAM-SHA-512.
    pub sha512: &'a [u8],
}

impl<'a> Keys<'a> {
    /// The keys in the verifier of a secret; `None` if the secret does not work for SCRAM.
    #[must_use]
    pub fn of(kind: SecretKind, verifier: &'a [u8]) -> Option<Self> {
        let (_, keys) = verifier.split_last_chunk::<KEYS_BYTES>()?;
        let (&salt, keys) = keys.strip_prefix(&[FORM])?.split_first_chunk()?;
        let (sha256, sha512) = keys.split_at(2 * 32);
        matches!(kind, SecretKind::TOKEN | SecretKind::PASSWORD).then_some(Self {
            salt,
            sha256,
            sha512,
        })
    }

    /// The bytes to append to the secret's own hash.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        [&[FORM][..], &self.salt, self.sha256, self.sha512].concat()
    }
}

/// The verifier of a secret without its keys for SCRAM.
#[must_use]
pub fn own_hash(kind: SecretKind, verifier: &[u8]) -> &[u8] {
    let keys_bytes = Keys::of(kind, verifier).map_or(0, |_| KEYS_BYTES);
    &verifier[..verifier.len() - keys_bytes]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_follow_the_hash_of_a_token_or_password() {
        let stored = [&[9; 32][..], &[1], &[2; 16], &[3; 64], &[4; 128]].concat();
        let keys = Keys::of(SecretKind::TOKEN, &stored).unwrap();
        assert_eq!((keys.salt, keys.sha256), ([2; 16], &[3; 64][..]));
        assert_eq!(keys.encode(), stored[32..]);
        assert_eq!(own_hash(SecretKind::TOKEN, &stored), [9; 32]);
        assert_eq!(own_hash(SecretKind::PASSWORD, &[1; 49]), [1; 49]);
        assert!(Keys::of(SecretKind::CERTIFICATE, &stored).is_none());
    }
}
