//! Logins by SCRAM, in which a client proves that it has a token or password without sending it. The protocol reads the messages.
//!
//! The server must name the salt before it knows which secret the client has. So all secrets of a user share one salt.

pub(crate) mod hash;

use std::sync::OnceLock;

use ring::hmac::Tag;
use sha2::{Digest, Sha256};
use ticketrail_core::{SecretId, SecretKind};
use ticketrail_proto::error::Problem;
use ticketrail_proto::scram::{Keys, Salt};
use tokio::time::Instant;

use self::hash::ScramHash;
use super::Access;
use super::caller::Proof;
use super::log_in::{Failure, Found};
use super::source::Source;
use crate::input::limits::USER_NAME_BYTES_MAX;

/// The server's part of the first round of a SCRAM exchange.
#[derive(Debug)]
pub struct ScramChallenge {
    /// Random text, new for each exchange.
    pub nonce: String,
    /// The salt for the user's name.
    pub salt: Salt,
    /// The iterations of PBKDF2.
    pub iterations: u32,
}

/// A client's answer to a [`ScramChallenge`]. Once accepted, it stands for its secret for as long as that is valid.
pub struct ScramProof {
    hash: ScramHash,
    user: String,
    message: String,
    proof: Vec<u8>,
    accepted: OnceLock<(SecretId, SecretKind, Tag)>,
}

impl ScramProof {
    /// `message` and `proof` are `AuthMessage` and `ClientProof` of RFC 5802. The message must contain this connection's challenge.
    #[must_use]
    pub fn new(hash: ScramHash, user: String, message: String, proof: Vec<u8>) -> Self {
        Self {
            hash,
            user,
            message,
            proof,
            accepted: OnceLock::new(),
        }
    }

    /// The bytes that tell this proof from any other.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.proof
    }

    /// Shows the client that the server knows its secret; `None` until a login with this proof was accepted.
    #[must_use]
    pub fn server_signature(&self) -> Option<&[u8]> {
        self.accepted
            .get()
            .map(|(_, _, signature)| signature.as_ref())
    }
}

impl Access {
    /// The salt for a name. It is derived, so it does not tell whether the user exists, and nodes that add secrets at the same time
    /// agree on it. Only a user that was restored from another cluster's backup has a different one stored.
    pub(crate) fn scram_salt(&self, cluster_id: u128, user: &str) -> Salt {
        let derived = Sha256::new_with_prefix(cluster_id.to_le_bytes());
        let derived = derived.chain_update(user).finalize();
        let row = self.directory.named(user).map(|account| account.row());
        let mut newest_first = row.iter().flat_map(|row| &row.secrets).rev();
        let stored = newest_first.find_map(|secret| Keys::of(secret.kind, &secret.verifier));
        stored.map_or(std::array::from_fn(|at| derived[at]), |keys| keys.salt)
    }

    pub(super) async fn by_scram(
        &self,
        proof: &ScramProof,
        source: &Source,
        deadline: Instant,
    ) -> Found {
        if let Some(&(secret, kind, _)) = proof.accepted.get() {
            return self.still_accepted(&proof.user, secret, kind);
        }
        // Nobody can guess a token, so wrong passwords from the same host do not delay it.
        let by_token = self.with_scram(proof, &[SecretKind::TOKEN]);
        if by_token.is_ok() || proof.user.len() > USER_NAME_BYTES_MAX {
            return by_token;
        }
        let mut failures = self.turn_to_guess(&proof.user, source, deadline).await?;
        let look = || self.with_scram(proof, &[SecretKind::TOKEN, SecretKind::PASSWORD]);
        if let found @ Ok(_) = look() {
            return found;
        }
        // Count before waiting: the wait alone tells the client that its guess was wrong.
        failures.add();
        self.catch_up_within(deadline).await?;
        look().inspect(|_| failures.clear())
    }

    fn with_scram(&self, proof: &ScramProof, kinds: &[SecretKind]) -> Found {
        let refused = |cause| Failure::new(cause, Problem::scram_refused());
        let account = self.directory.named(&proof.user);
        let account = account.ok_or_else(|| refused("the user is not known"))?;
        let (row, message) = (account.row(), proof.message.as_bytes());
        let (mut has_keys, mut ended) = (false, None);
        for secret in row.secrets.iter().filter(|it| kinds.contains(&it.kind)) {
            let keys = Keys::of(secret.kind, &secret.verifier);
            has_keys |= keys.is_some();
            let signature = keys.and_then(|keys| proof.hash.verify(keys, message, &proof.proof));
            let Some(signature) = signature else { continue };
            let Some(cause) = self.why_not(&account, secret.id) else {
                proof
                    .accepted
                    .get_or_init(|| (secret.id, secret.kind, signature));
                return Ok((account, Proof::Secret(secret.id, secret.kind)));
            };
            ended = Some(match secret.ends_at {
                Some(end) if secret.kind == SecretKind::TOKEN && !row.disabled => {
                    Failure::new(cause, Problem::token_ended(&row.name, end))
                }
                _ => refused(cause),
            });
        }
        let failure = ended.unwrap_or_else(|| match has_keys {
            true => refused("the secret is wrong, or does not work with SCRAM"),
            false => refused("the user has no secret that works with SCRAM"),
        });
        Err(failure.of(Some(&account)))
    }

    /// An open connection presents its proof again when its secret has ended. That is no guess.
    fn still_accepted(&self, user: &str, secret: SecretId, kind: SecretKind) -> Found {
        let over = |cause| Failure::new(cause, Problem::login_over(user));
        let account = self.directory.named(user);
        let account = account.ok_or_else(|| over("the user is not known"))?;
        match self.why_not(&account, secret) {
            None => Ok((account, Proof::Secret(secret, kind))),
            Some(cause) => Err(over(cause).of(Some(&account))),
        }
    }
}
