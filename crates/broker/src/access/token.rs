//! Tokens: `trk1_ID_SECRET`. The id finds the user. The secret has 256 random bits, so one round of SHA-256 protects it.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest, Sha256};
use ticketrail_core::{NewSecret, SecretId, SecretKind};

const PREFIX: &str = "trk1_";
const ID_DIGITS: usize = 16;
const SECRET_DIGITS: usize = 64;
/// The length of a token in characters.
pub(super) const TOKEN_CHARS: usize = PREFIX.len() + ID_DIGITS + 1 + SECRET_DIGITS;

/// What the cluster keeps of a token. As text it is `ID:SHA256`, both in hexadecimal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct TokenHash {
    pub(super) id: SecretId,
    pub(super) sha256: [u8; 32],
}

impl TokenHash {
    /// A new token and its hash. `random` draws 128 bits that nobody can guess.
    pub fn new_token(random: impl Fn() -> u128) -> (String, Self) {
        let id = SecretId(random() as u64);
        let token = format!("{PREFIX}{:016x}_{:032x}{:032x}", id.0, random(), random());
        let sha256 = Sha256::digest(&token).into();
        (token, Self { id, sha256 })
    }

    /// Parses and hashes a token; `None` if the text is not a well-formed token.
    pub(crate) fn of(token: &str) -> Option<Self> {
        let (id, secret) = token.strip_prefix(PREFIX)?.split_once('_')?;
        let id = secret_id(id).filter(|_| is_hex(secret, SECRET_DIGITS))?;
        let sha256 = Sha256::digest(token).into();
        Some(Self { id, sha256 })
    }

    pub(crate) fn secret(&self, valid_for_ms: Option<u64>) -> NewSecret {
        NewSecret {
            id: self.id,
            kind: SecretKind::TOKEN,
            verifier: self.sha256.to_vec(),
            valid_for_ms,
            made_with: None,
        }
    }
}

/// Whether the text starts like a token, even if it is truncated or damaged.
pub(super) fn is_meant_as_token(text: &str) -> bool {
    has_token_prefix(text) || PREFIX.starts_with(text)
}

pub(crate) fn has_token_prefix(text: &str) -> bool {
    text.starts_with(PREFIX)
}

/// Parses a secret's id from the hexadecimal form shown to users.
#[must_use]
pub fn secret_id(text: &str) -> Option<SecretId> {
    let number = u64::from_str_radix(text, 16).ok();
    number.filter(|_| is_hex(text, ID_DIGITS)).map(SecretId)
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|digit| digit.is_ascii_hexdigit())
}

pub(super) fn bytes_of_hex(text: &str) -> Option<[u8; 32]> {
    if !is_hex(text, 64) {
        return None;
    }
    let mut bytes = [0; 32];
    for (place, byte) in bytes.iter_mut().enumerate() {
        *byte = u8::from_str_radix(&text[2 * place..][..2], 16).ok()?;
    }
    Some(bytes)
}

impl FromStr for TokenHash {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (id, hash) = text.split_once(':').ok_or(())?;
        let (id, sha256) = secret_id(id).zip(bytes_of_hex(hash)).ok_or(())?;
        Ok(Self { id, sha256 })
    }
}

impl fmt::Display for TokenHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}:", self.id.0)?;
        let mut bytes = self.sha256.iter();
        bytes.try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for TokenHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TokenHash({:016x})", self.id.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_token_has_its_hash() {
        let (token, hash) = TokenHash::new_token(|| 7);
        assert_eq!(token.len(), TOKEN_CHARS);
        assert_eq!(TokenHash::of(&token), Some(hash));
        assert_eq!(hash.to_string().parse(), Ok(hash));
        for length in 0..token.len() {
            assert_eq!(TokenHash::of(&token[..length]), None);
            assert!(is_meant_as_token(&token[..length]));
        }
        assert_eq!(token.parse::<TokenHash>(), Err(()));
    }
}
