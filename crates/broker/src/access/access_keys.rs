//! Logins by access key. The protocol checks the request's signature, with the secret that this node derives; this file judges the key.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::{SecretId, SecretKind};
use ticketrail_proto::access_key::{Verifier, id_text, parse_id};
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, sleep};

use super::Access;
use super::caller::Proof;
use super::log_in::{Failure, Found};

/// The pause between two looks at all users, while they keep changing.
const LOOK_PAUSE: Duration = Duration::from_secs(1);

/// What a protocol found when it checked the signature of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signature {
    /// It was made with the key's secret, for this request and at about this time.
    Valid,
    /// It is incomplete, or of a kind that the protocol does not support.
    Unreadable,
    /// It was made with another secret, or for another request.
    Wrong,
    /// It is correct, but its time is too far from this node's clock.
    Outdated,
}

impl Signature {
    /// The cause of the refusal, as administrators see it.
    fn fault(self) -> Option<&'static str> {
        match self {
            Self::Valid => None,
            Self::Unreadable => Some("the signature cannot be read"),
            Self::Wrong => Some("the signature is wrong"),
            Self::Outdated => Some("the signature is too old, or a clock is wrong"),
        }
    }
}

impl Access {
    pub(super) async fn by_access_key(
        &self,
        id: &str,
        signature: Signature,
        deadline: Instant,
    ) -> Found {
        let id = parse_id(id).ok_or_else(unknown)?;
        if let found @ Ok(_) = self.with_access_key(id, signature) {
            return found;
        }
        self.catch_up_within(deadline).await?;
        self.with_access_key(id, signature)
    }

    fn with_access_key(&self, id: SecretId, signature: Signature) -> Found {
        let account = self.directory.with_secret(id).ok_or_else(unknown)?;
        let row = account.row();
        let secret = row.secrets.iter().find(|secret| secret.id == id);
        let secret = secret.ok_or_else(unknown)?;
        let stored = Verifier::of(secret).ok_or_else(unknown)?;
        let lacking = |has_another| Problem::signing_key_lacking(self.log.node().0, has_another);
        // The signing key comes first: without the right one, every signature looks wrong.
        let failure = match (&self.signing_key, signature.fault()) {
            (None, _) => Failure::new("this node has no signing key", lacking(false)),
            (Some(key), _) if !key.has_made(id, &stored) => {
                Failure::new("this node has another signing key", lacking(true))
            }
            (_, Some(cause)) => Failure::new(cause, Problem::signature_refused()),
            (_, None) => match (self.why_not(&account, id), secret.ends_at) {
                (None, _) => return Ok((account, Proof::Secret(id, SecretKind::ACCESS_KEY))),
                (Some(cause), Some(end)) if !row.disabled => {
                    Failure::new(cause, Problem::access_key_ended(&row.name, end))
                }
                (Some(cause), _) => Failure::new(cause, Problem::access_key_refused()),
            },
        };
        Err(failure.of(Some(&account)))
    }
}

/// Warns when the cluster's newest access key was not made with this node's signing key, so that no client has to find that out.
pub(crate) async fn watch_signing_key(access: Arc<Access>) {
    let Some(key) = &access.signing_key else {
        return;
    };
    let mut judged = None;
    loop {
        let seen = access.directory.revision();
        let newest = access.directory.newest_access_key();
        if let Some(secret) = newest.filter(|secret| judged != Some(secret.id)) {
            judged = Some(secret.id);
            if Verifier::of(&secret).is_some_and(|stored| !key.has_made(secret.id, &stored)) {
                tracing::warn!(
                    access_key = id_text(secret.id),
                    "the newest access key was created with another signing key, so this node refuses it; all nodes need the same \
                     `sqs.signing_key_file`"
                );
            }
        }
        sleep(LOOK_PAUSE).await;
        access.directory.changed(seen).await;
    }
}

fn unknown() -> Failure {
    Failure::new("the access key is not known", Problem::access_key_refused())
}
