//! Logins with a provider's JWT.
//!
//! Each identity gets a user at its first login, since receipts, producers and the audit log need one. A secret of the kind `OIDC` ties
//! the two together, so a name that the provider reuses never leads to another person's user.

use std::sync::Arc;

use ticketrail_core::command::{AddSecret, CreateUser};
use ticketrail_core::{Command, NewSecret, SecretId, SecretKind};
use ticketrail_oidc::{Identity, Refusal, is_jwt};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::Access;
use super::caller::Proof;
use super::directory::Account;
use super::log_in::{Credentials, Failure};
use super::source::Source;
use crate::input::limits::USER_NAME_BYTES_MAX;
use crate::log::route::Urgency;
use crate::log::submit::RETRY_AFTER;
use crate::runtime::half_way;

/// Room for the end that makes a name unique.
const SUFFIX_BYTES: usize = 17;
/// The first attempt fails if another identity takes the same name at that moment.
const CREATION_ATTEMPTS: usize = 2;

/// Fetches the providers' keys, and lets open connections follow the rules.
pub(crate) async fn follow_providers(access: Arc<Access>) {
    let directory = Arc::clone(&access.directory);
    match &access.oidc {
        Some(providers) => providers.run(move || directory.announce_change()).await,
        None => std::future::pending().await,
    }
}

impl Access {
    /// Without providers, a JWT is some other system's token, or a password.
    pub(crate) fn takes_as_jwt(&self, text: &str) -> bool {
        self.oidc.is_some() && is_jwt(text)
    }

    pub(super) fn jwt_in<'a>(&self, credentials: Credentials<'a>) -> Option<&'a str> {
        match credentials {
            Credentials::Token(text) | Credentials::Password { password: text, .. } => {
                self.takes_as_jwt(text).then_some(text)
            }
            _ => None,
        }
    }

    pub(super) async fn verify_jwt(
        &self,
        token: &str,
        source: &Source,
        deadline: Instant,
    ) -> Result<Identity, Failure> {
        let providers = self.oidc.as_ref().ok_or_else(Problem::no_token)?;
        if !source.is_private() {
            return Err(Failure::unencrypted(source));
        }
        let verified = providers.verify(token, half_way(deadline)).await;
        verified.map_err(|refusal| match refusal {
            Refusal::Invalid(why) => {
                Failure::new(format!("a JWT: {why}"), Problem::jwt_refused(&why))
            }
            Refusal::Unreachable(provider) => Failure::new(
                format!("a JWT: the keys of provider `{provider}` cannot be fetched"),
                Problem::provider_unreachable(&provider).retry_after(RETRY_AFTER),
            ),
        })
    }

    pub(super) async fn user_of(
        self: &Arc<Self>,
        identity: &Identity,
        source: &Arc<Source>,
        deadline: Instant,
    ) -> Result<(Arc<Account>, Proof), Failure> {
        let id = SecretId(u64::from_be_bytes(
            *identity.hash.first_chunk().expect("it has 32 bytes"),
        ));
        let look = || self.directory.with_secret(id);
        if look().is_none_or(|account| self.why_not(&account, id).is_some()) {
            self.catch_up_within(deadline).await?;
        }
        let mut created = Ok(());
        for _ in 0..CREATION_ATTEMPTS {
            if look().is_none() {
                created = self.create_user_of(identity, id, source, deadline).await;
            }
        }
        let Some(account) = look() else {
            let problem = created.err().unwrap_or_else(Problem::token_refused);
            return Err(Failure::new("a JWT: its user cannot be created", problem));
        };
        let row = account.row();
        // Only the first counts, if two identities took over one user at the same moment.
        let first = row.secrets.iter().find(|it| it.kind == SecretKind::OIDC);
        let is_its_own = first.is_some_and(|it| it.verifier == identity.hash);
        let is_foreign = (!is_its_own).then_some("its user belongs to another identity");
        match is_foreign.or_else(|| self.why_not(&account, id)) {
            None => Ok((account, Proof::Secret(id, SecretKind::OIDC))),
            Some(why) => Err(Failure::new(why, Problem::jwt_refused(why)).of(Some(&account))),
        }
    }

    async fn create_user_of(
        self: &Arc<Self>,
        identity: &Identity,
        id: SecretId,
        source: &Arc<Source>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let secret = NewSecret {
            id,
            kind: SecretKind::OIDC,
            verifier: identity.hash.to_vec(),
            valid_for_ms: None,
            made_with: None,
        };
        let mut name = user_name(identity);
        let there = self.directory.named(&name).map(|account| account.row());
        let detail = format!("at the first login of subject `{:.255}`", identity.subject);
        let (action, command) = match there {
            // An administrator has prepared it, perhaps with `user apply`.
            Some(user) if user.secrets.is_empty() && identity.is_name_verified => {
                let add = AddSecret {
                    user: name.clone(),
                    secret,
                    end_others_after_ms: None,
                };
                ("AddSecret", Command::AddSecret(add))
            }
            taken => {
                name.extend(taken.map(|_| format!("-{:016x}", id.0)));
                let create = CreateUser {
                    name: name.clone(),
                    description: String::new(),
                    permissions: Vec::new(),
                    secret: Some(secret),
                    max_connections: 0,
                    home: String::new(),
                    key: (self.entropy)(),
                };
                ("CreateUser", Command::CreateUser(create))
            }
        };
        let actor = self.stand_in(&name, source, Proof::Owner);
        let act = actor.act_in_cluster(action, &name, detail);
        if self.shards.follows_main() {
            let main = self.shards.main()?;
            let created = self
                .shards
                .propose(&main, Some(act), command, deadline)
                .await;
            return self.catch_up(deadline).await.and(created);
        }
        let submitted = (self.log).submit_with(Some(&act), &command, &[], Urgency::Now, deadline);
        submitted.await.map(drop)
    }
}

/// The provider's name comes first, so that nobody can choose the name of a local user.
fn user_name(identity: &Identity) -> String {
    let mut name = format!("{}/", identity.provider);
    for letter in identity.name.chars().filter(|it| !it.is_control()) {
        if name.len() + letter.len_utf8() + SUFFIX_BYTES > USER_NAME_BYTES_MAX {
            break;
        }
        name.push(if letter == ':' { '/' } else { letter });
    }
    name
}
