//! The arithmetic of SCRAM (RFC 5802, section 3).

use ring::{digest, hmac};
use ticketrail_proto::scram::{ITERATIONS, Keys, Salt};

use crate::access::is_same_secret;

/// PBKDF2 lets other tasks run after this many iterations, which take a fraction of a millisecond.
const ITERATIONS_AT_ONCE: u32 = 256;

/// The hash function of a SCRAM mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScramHash {
    /// SCRAM-SHA-256.
    Sha256,
    /// SCRAM-SHA-512.
    Sha512,
}

/// The keys of a token or password for both mechanisms, to append to its verifier.
pub(crate) async fn encoded_keys(secret: &str, salt: Salt) -> Vec<u8> {
    let sha256 = &ScramHash::Sha256.keys(secret, salt).await;
    let sha512 = &ScramHash::Sha512.keys(secret, salt).await;
    Keys {
        salt,
        sha256,
        sha512,
    }
    .encode()
}

impl ScramHash {
    /// Returns the server's signature of `message`, if `proof` was made with the secret of these keys.
    pub(super) fn verify(self, keys: Keys<'_>, message: &[u8], proof: &[u8]) -> Option<hmac::Tag> {
        let keys = match self {
            Self::Sha256 => keys.sha256,
            Self::Sha512 => keys.sha512,
        };
        let (stored_key, server_key) = keys.split_at(keys.len() / 2);
        let signature = self.sign(stored_key, message);
        let pairs = proof.iter().zip(signature.as_ref());
        let client_key: Vec<u8> = pairs.map(|(one, other)| one ^ other).collect();
        let is_right = is_same_secret(self.digest(&client_key).as_ref(), stored_key);
        (is_right && proof.len() == stored_key.len()).then(|| self.sign(server_key, message))
    }

    /// `StoredKey`, then `ServerKey`.
    async fn keys(self, secret: &str, salt: Salt) -> Vec<u8> {
        let salted = self.salted(secret, salt).await;
        let stored_key = self.digest(self.sign(&salted, b"Client Key").as_ref());
        [
            stored_key.as_ref(),
            self.sign(&salted, b"Server Key").as_ref(),
        ]
        .concat()
    }

    /// PBKDF2 with one block. It yields instead of using a thread, which would make the simulator's runs differ.
    async fn salted(self, secret: &str, salt: Salt) -> Vec<u8> {
        let key = hmac::Key::new(self.algorithm(), secret.as_bytes());
        let mut last = hmac::sign(&key, &[&salt[..], &1_u32.to_be_bytes()].concat());
        let mut sum: Vec<[u8; 16]> = last.as_ref().as_chunks().0.to_vec();
        for done in 1..ITERATIONS {
            last = hmac::sign(&key, last.as_ref());
            // Byte by byte, this would take longer than the hash in a debug build.
            for (sum, word) in sum.iter_mut().zip(last.as_ref().as_chunks().0) {
                *sum = (u128::from_ne_bytes(*sum) ^ u128::from_ne_bytes(*word)).to_ne_bytes();
            }
            if done.is_multiple_of(ITERATIONS_AT_ONCE) {
                tokio::task::yield_now().await;
            }
        }
        sum.into_flattened()
    }

    fn sign(self, key: &[u8], message: &[u8]) -> hmac::Tag {
        hmac::sign(&hmac::Key::new(self.algorithm(), key), message)
    }

    fn digest(self, bytes: &[u8]) -> digest::Digest {
        digest::digest(self.algorithm().digest_algorithm(), bytes)
    }

    fn algorithm(self) -> hmac::Algorithm {
        match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        }
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use ring::pbkdf2;
    use ticketrail_core::SecretKind;

    use super::*;

    #[tokio::test]
    async fn only_the_proof_of_rfc_7677_gets_its_signature() {
        let (client, salt) = ("rOprNGfwEbeRWgbNEkqO", "W22ZaJ0SNY7soEsUEjb6gQ==");
        let nonce = format!("{client}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
        let message = format!("n=user,r={client},r={nonce},s={salt},i=4096,c=biws,r={nonce}");
        let bytes = |text| STANDARD.decode(text).unwrap();
        let proof = bytes("dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
        let signature = bytes("6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        let stored = encoded_keys("pencil", bytes(salt).try_into().unwrap()).await;
        let keys = Keys::of(SecretKind::PASSWORD, &stored).unwrap();
        let verify =
            |message: &str, proof: &[u8]| ScramHash::Sha256.verify(keys, message.as_bytes(), proof);
        assert_eq!(verify(&message, &proof).unwrap().as_ref(), signature);
        assert!(verify(&message[1..], &proof).is_none());
        for wrong in [
            &[][..],
            &proof[..31],
            &[&proof[..], &[0]].concat(),
            &signature,
        ] {
            assert!(verify(&message, wrong).is_none());
        }
    }

    #[tokio::test]
    async fn salting_with_sha_512_is_pbkdf2() {
        let (mut expected, iterations) = ([0; 64], ITERATIONS.try_into().unwrap());
        let algorithm = pbkdf2::PBKDF2_HMAC_SHA512;
        pbkdf2::derive(algorithm, iterations, &[7; 16], b"pencil", &mut expected);
        assert_eq!(ScramHash::Sha512.salted("pencil", [7; 16]).await, expected);
    }
}
