//! What the state keeps of a password: the number of a form, the scheme by which it was hashed, and Argon2's hash.

use ticketrail_core::SecretKind;

use crate::v1::PasswordHashAlgorithm;

/// The length of Argon2's hash.
pub const HASH_BYTES: usize = 32;
/// Argon2 has hashed the password. Both forms also stand for the broker's parameters of Argon2: other parameters need new numbers.
const DIRECT: u8 = 1;
/// Argon2 has hashed another broker's hash of the password.
const WRAPPED: u8 = 2;

/// How a password is hashed. It has no `Debug`, like all verifiers.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Scheme {
    /// Argon2's salt.
    pub salt: [u8; 16],
    /// For an imported password, the hash that comes before Argon2.
    pub inner: Option<InnerHash>,
}

/// How another broker has hashed a password. Its result is never stored.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct InnerHash {
    /// Its algorithm.
    pub algorithm: PasswordHashAlgorithm,
    /// Its salt.
    pub salt: [u8; 4],
}

impl Scheme {
    /// The scheme in the verifier of a secret; `None` if the secret is no password.
    #[must_use]
    pub fn of(kind: SecretKind, verifier: &[u8]) -> Option<Self> {
        let (&form, rest) = verifier.split_first()?;
        let (&salt, rest) = rest.split_first_chunk::<16>()?;
        let inner = match form {
            DIRECT => None,
            WRAPPED => Some(InnerHash::read(rest)?),
            _ => return None,
        };
        (kind == SecretKind::PASSWORD).then_some(Self { salt, inner })
    }

    /// The verifier of a password for which this scheme has given `hash`.
    #[must_use]
    pub fn verifier(self, hash: &[u8; HASH_BYTES]) -> Vec<u8> {
        match self.inner {
            None => [&[DIRECT][..], &self.salt, hash].concat(),
            Some(InnerHash { algorithm, salt }) => {
                [&[WRAPPED][..], &self.salt, &[algorithm as u8], &salt, hash].concat()
            }
        }
    }
}

impl InnerHash {
    /// The inner hash of a secret; `None` unless it is an imported password.
    #[must_use]
    pub fn of(kind: SecretKind, verifier: &[u8]) -> Option<Self> {
        Scheme::of(kind, verifier)?.inner
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (&number, rest) = bytes.split_first()?;
        let (&salt, hash) = rest.split_first_chunk::<4>()?;
        let algorithm = PasswordHashAlgorithm::try_from(i32::from(number)).ok()?;
        (hash.len() == HASH_BYTES).then_some(Self { algorithm, salt })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_keep_their_bytes() {
        let direct = [&[1][..], &[7; 16], &[9; 32]].concat();
        let wrapped = [&[2][..], &[7; 16], &[3], b"salt", &[9; 32]].concat();
        let md5 = (PasswordHashAlgorithm::RabbitmqMd5, *b"salt");
        for (stored, inner) in [(direct, None), (wrapped, Some(md5))] {
            let scheme = Scheme::of(SecretKind::PASSWORD, &stored).unwrap();
            assert_eq!(scheme.inner.map(|it| (it.algorithm, it.salt)), inner);
            assert_eq!(scheme.verifier(&[9; 32]), stored);
            assert!(Scheme::of(SecretKind::CERTIFICATE, &stored).is_none());
        }
    }
}
