//! Password hashes that come from RabbitMQ. They are fast to guess at, so Argon2 hashes them again before they are proposed.

use md5::Md5;
use sha2::{Digest, Sha256, Sha512};
use ticketrail_proto::error::Problem;
use ticketrail_proto::password::{InnerHash, Scheme};
use ticketrail_proto::v1::{PasswordHash, PasswordHashAlgorithm};

/// Checks an imported hash, and splits it into how it was made and its digest.
pub(crate) fn split(given: &PasswordHash) -> Result<(InnerHash, &[u8]), Problem> {
    let algorithm = given.algorithm();
    let Some(length) = digest(algorithm, &[]).map(|sample| sample.len()) else {
        let must = "one of RabbitMQ's SHA-256, SHA-512 and MD5";
        return Err(Problem::invalid_field(
            "secret.password_hash.algorithm",
            must,
        ));
    };
    match given.hash.split_first_chunk::<4>() {
        Some((&salt, rest)) if rest.len() == length => Ok((InnerHash { algorithm, salt }, rest)),
        _ => {
            let must = format!("4 bytes of salt and {length} bytes of digest, not in base64");
            Err(Problem::invalid_field("secret.password_hash.hash", must))
        }
    }
}

/// What Argon2 hashes when a client presents this password.
pub(super) fn argon2_input(password: &str, scheme: Scheme) -> Vec<u8> {
    let password = password.as_bytes();
    // RabbitMQ refuses an empty password even if it has its hash. Here it stays empty, which is no digest.
    let inner = scheme.inner.filter(|_| !password.is_empty());
    match inner {
        None => password.to_vec(),
        Some(InnerHash { algorithm, salt }) => {
            digest(algorithm, &[&salt[..], password].concat()).unwrap_or_default()
        }
    }
}

fn digest(algorithm: PasswordHashAlgorithm, bytes: &[u8]) -> Option<Vec<u8>> {
    match algorithm {
        PasswordHashAlgorithm::Unspecified => None,
        PasswordHashAlgorithm::RabbitmqSha256 => Some(Sha256::digest(bytes).to_vec()),
        PasswordHashAlgorithm::RabbitmqSha512 => Some(Sha512::digest(bytes).to_vec()),
        PasswordHashAlgorithm::RabbitmqMd5 => Some(Md5::digest(bytes).to_vec()),
    }
}
