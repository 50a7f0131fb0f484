//! Authentication for all protocols: turns a connection's credentials into a [`Caller`].

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;

use sha2::{Digest, Sha256};
use ticketrail_core::{NodeId, Permission, Right, SecretId, SecretKind, UserRow};
use ticketrail_proto::error::Problem;
use ticketrail_proto::password::Scheme;
use ticketrail_proto::scram::own_hash;
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, timeout_at};

use super::access_keys::Signature;
use super::caller::{Caller, Proof};
use super::directory::Account;
use super::guesses::{Failures, host_of};
use super::imported_hash::argon2_input;
use super::password::{busy, scheme_of};
use super::scram::ScramProof;
use super::source::Source;
use super::token::{TOKEN_CHARS, TokenHash, is_meant_as_token};
use super::{Access, is_same_secret};
use crate::input::limits::USER_NAME_BYTES_MAX;
use crate::runtime::lock;

/// The name of a new cluster's initial administrator, and of any caller on the admin socket.
pub(crate) const FIRST_ADMIN: &str = "admin";

/// The credentials that a client presents. Does not implement `Debug`, since it holds secrets.
#[derive(Clone, Copy)]
pub enum Credentials<'a> {
    /// No secret. The client is identified by its TLS certificate, or else is `anonymous`.
    None,
    /// A token.
    Token(&'a str),
    /// A user name and a password. A token is also accepted as the password.
    Password {
        /// The user's name.
        user: &'a str,
        /// The password.
        password: &'a str,
    },
    /// A request that names one of our access keys.
    AccessKey {
        /// The access key id.
        id: &'a str,
        /// The result of the protocol's check, which each request needs anew.
        signature: Signature,
    },
    /// The end of a SCRAM exchange. It contains no secret, so it needs no TLS.
    Scram(&'a ScramProof),
    /// Credentials that the protocol could not parse.
    Unreadable,
}

/// A login that failed.
pub(super) struct Failure {
    /// The name of the user whose login failed; empty if no existing user was identified.
    user: String,
    /// The cause as shown to administrators, who may know more than the client.
    cause: Cow<'static, str>,
    problem: Problem,
}

impl Failure {
    pub(super) fn new(cause: impl Into<Cow<'static, str>>, problem: Problem) -> Self {
        Self {
            user: String::new(),
            cause: cause.into(),
            problem,
        }
    }

    pub(super) fn unencrypted(source: &Source) -> Self {
        let problem = Problem::login_unencrypted(source.tls_scheme());
        Self::new("a secret came without TLS", problem)
    }

    pub(super) fn of(self, account: Option<&Arc<Account>>) -> Self {
        let user = account.map(|account| account.row().name.clone());
        Self {
            user: user.unwrap_or_default(),
            ..self
        }
    }
}

impl From<Problem> for Failure {
    /// Wraps an error that prevented this node from checking the login.
    fn from(problem: Problem) -> Self {
        Self::new("", problem)
    }
}

pub(super) type Found = Result<(Arc<Account>, Proof), Failure>;

impl Access {
    /// Authenticates against the users that this node knows now. Catches up before it refuses.
    pub(crate) async fn log_in(
        self: &Arc<Self>,
        credentials: Credentials<'_>,
        source: &Arc<Source>,
        deadline: Instant,
    ) -> Result<Caller, Problem> {
        if source.is_admin_socket() {
            return Ok(self.stand_in(FIRST_ADMIN, source, Proof::Owner));
        }
        let caller = async {
            let ((account, proof), identity) = match self.jwt_in(credentials) {
                Some(token) => {
                    let identity = self.verify_jwt(token, source, deadline).await?;
                    let user = self.user_of(&identity, source, deadline).await?;
                    (user, Some(identity))
                }
                None => (self.find(credentials, source, deadline).await?, None),
            };
            let too_many = |problem| Failure::new("too many connections", problem);
            (source.take_slot(&account)).map_err(|it| too_many(it).of(Some(&account)))?;
            Ok(Caller::new(self, account, source, proof, identity))
        };
        (caller.await).map_err(|failure| self.record(failure, source))
    }

    /// Records a failed login, and returns the error for the client.
    pub(super) fn record(&self, failure: Failure, source: &Source) -> Problem {
        if !failure.cause.is_empty() {
            let activity = &self.activity;
            activity.login_failed(&failure.user, source, &failure.cause);
        }
        failure.problem
    }

    pub(crate) fn own_caller(self: &Arc<Self>) -> Caller {
        self.stand_in("node", &Arc::new(Source::own()), Proof::Owner)
    }

    pub(crate) fn node_caller(self: &Arc<Self>, node: NodeId, source: &Arc<Source>) -> Caller {
        self.stand_in(&format!("node {}", node.0), source, Proof::Node(node))
    }

    pub(super) fn stand_in(
        self: &Arc<Self>,
        name: &str,
        source: &Arc<Source>,
        proof: Proof,
    ) -> Caller {
        Caller::new(self, stand_in(name, proof), source, proof, None)
    }

    async fn find(&self, presented: Credentials<'_>, source: &Source, deadline: Instant) -> Found {
        // Read the revision before any lookup, so that the connection logs in again if its user is created concurrently.
        let anonymous = Proof::Anonymous(self.directory.revision());
        let is_foreign = match presented {
            Credentials::Token(token) => !is_meant_as_token(token),
            Credentials::Password { password, .. } => TokenHash::of(password).is_none(),
            Credentials::Unreadable => true,
            Credentials::None | Credentials::AccessKey { .. } | Credentials::Scram(_) => false,
        };
        match presented {
            Credentials::None => self.by_certificate(source, anonymous, deadline).await,
            Credentials::Password { user, .. }
                if is_foreign && self.names_nobody(user, source, deadline).await =>
            {
                self.by_certificate(source, anonymous, deadline).await
            }
            // A cluster without users ignores foreign credentials, as older releases did: a proxy may pass on its own token or password.
            _ if is_foreign && self.has_no_users(deadline).await => {
                Ok((Arc::clone(&self.directory.anonymous), anonymous))
            }
            Credentials::Unreadable => Err(Failure::new(
                "the login cannot be read",
                Problem::login_unreadable(),
            )),
            Credentials::AccessKey { .. } if !source.is_private() => Err(Failure::new(
                "an access key came without TLS",
                Problem::access_key_unencrypted(),
            )),
            Credentials::AccessKey { id, signature } => {
                self.by_access_key(id, signature, deadline).await
            }
            Credentials::Scram(proof) => self.by_scram(proof, source, deadline).await,
            _ if !source.is_private() => Err(Failure::unencrypted(source)),
            Credentials::Token(token) => self.by_token(token, deadline).await,
            Credentials::Password { password, .. } if TokenHash::of(password).is_some() => {
                self.by_token(password, deadline).await
            }
            Credentials::Password { user, password } => {
                self.by_password(user, password, source, deadline).await
            }
        }
    }

    /// Whether the name is only a placeholder, such as `guest`, from a client that cannot leave its login out.
    async fn names_nobody(&self, name: &str, source: &Source, deadline: Instant) -> bool {
        let is_unused = || self.directory.named(name).is_none();
        if !source.is_anonymous_name(name) || !is_unused() {
            return false;
        }
        // A user of that name may be new. If this node cannot find out, the client gets only what it could have without any login.
        let _ = self.catch_up_within(deadline).await;
        is_unused()
    }

    /// Whether the cluster has no users. Catches up first, since the first user may be new. If that fails and `anonymous` is an
    /// administrator, the local directory is trusted, so that a node without a leader can still report its status.
    async fn has_no_users(&self, deadline: Instant) -> bool {
        if self.directory.has_users() {
            return false;
        }
        let is_sure = self.catch_up_within(deadline).await.is_ok();
        !self.directory.has_users() && (is_sure || self.directory.anonymous_row().is_admin())
    }

    async fn by_certificate(&self, source: &Source, anonymous: Proof, deadline: Instant) -> Found {
        let nobody = Ok((Arc::clone(&self.directory.anonymous), anonymous));
        let Some(Ok(names)) = &source.certificate else {
            return nobody;
        };
        let look = || {
            let mut known = names.iter();
            let (account, secret) = known.find_map(|name| self.directory.with_certificate(name))?;
            Some(match self.why_not(&account, secret) {
                None => Ok((account, Proof::Secret(secret, SecretKind::CERTIFICATE))),
                Some(cause) => {
                    Err(Failure::new(cause, Problem::certificate_refused()).of(Some(&account)))
                }
            })
        };
        if let Some(found @ Ok(_)) = look() {
            return found;
        }
        match (self.catch_up_within(deadline).await, look()) {
            (Ok(()), Some(found)) => found,
            (Err(problem), Some(_)) => Err(problem.into()),
            // No user has this certificate, so the caller is anonymous. The connection logs in again if such a user is created.
            (_, None) => nobody,
        }
    }

    async fn by_token(&self, token: &str, deadline: Instant) -> Found {
        let Some(hash) = TokenHash::of(token) else {
            let problem = match is_meant_as_token(token) {
                true => Problem::token_damaged(token.chars().count(), TOKEN_CHARS),
                false if self.oidc.is_some() => Problem::jwt_refused(
                    "this text is no JWT, nor a Ticketrail token. If the provider's access tokens are opaque, use its ID token",
                ),
                false => Problem::no_token(),
            };
            return Err(Failure::new("the token is incomplete, or none", problem));
        };
        if let found @ Ok(_) = self.with_token(&hash) {
            return found;
        }
        let Err(problem) = self.catch_up_within(deadline).await else {
            return self.with_token(&hash);
        };
        let is_first = |first: TokenHash| is_same_secret(&first.sha256, &hash.sha256);
        if !self.log.is_founded() && self.first_admin.is_some_and(is_first) {
            let proof = Proof::FirstToken(hash.id);
            return Ok((stand_in(FIRST_ADMIN, proof), proof));
        }
        Err(problem.into())
    }

    fn with_token(&self, hash: &TokenHash) -> Found {
        let wrong = |cause: &'static str| Failure::new(cause, Problem::token_refused());
        let account = self.directory.with_secret(hash.id);
        let account = account.ok_or_else(|| wrong("the token is not known"))?;
        let row = account.row();
        let secret = row.secrets.iter().find(|secret| {
            (secret.id, secret.kind) == (hash.id, SecretKind::TOKEN)
                && is_same_secret(own_hash(secret.kind, &secret.verifier), &hash.sha256)
        });
        let failure = match (secret, self.why_not(&account, hash.id)) {
            (Some(_), None) => return Ok((account, Proof::Secret(hash.id, SecretKind::TOKEN))),
            (None, _) => wrong("the token is wrong"),
            (Some(secret), Some(cause)) => match secret.ends_at.filter(|_| !row.disabled) {
                Some(end) => Failure::new(cause, Problem::token_ended(&row.name, end)),
                None => wrong(cause),
            },
        };
        Err(failure.of(Some(&account)))
    }

    async fn by_password(
        &self,
        user: &str,
        password: &str,
        source: &Source,
        deadline: Instant,
    ) -> Found {
        if user.len() > USER_NAME_BYTES_MAX {
            return Err(Failure::new(
                "the user is not known",
                Problem::password_refused(),
            ));
        }
        let host = source.ip().map(host_of);
        let mut failures = self.turn_to_guess(user, source, deadline).await?;
        if let Some(found) = self.remembered(user, password) {
            return Ok(found);
        }
        // Count the failure before hashing. Even a client that hangs up or gets no hashing slot has learned that its guess missed the cache.
        failures.add();
        let row = || self.directory.named(user).map(|account| account.row());
        let judged = row();
        let mut found = self.with_password(user, password, host, deadline).await?;
        let mut caught_up = Ok(());
        // Catch up with the leader only before refusing: a correct password must work even without a quorum.
        if found.is_err() {
            caught_up = self.catch_up_within(deadline).await;
            if row() != judged {
                found = self.with_password(user, password, host, deadline).await?;
            }
        }
        if found.is_ok() {
            failures.clear();
        } else {
            failures.pause_from_now();
            caught_up?;
        }
        found
    }

    /// Waits until this host may try a password for this name.
    pub(super) async fn turn_to_guess(
        &self,
        user: &str,
        source: &Source,
        deadline: Instant,
    ) -> Result<OwnedMutexGuard<Failures>, Failure> {
        let host = source.ip().map(host_of);
        let turn = timeout_at(deadline, self.guesses.turn(host, user)).await;
        let failures = turn.map_err(|_| busy())?;
        // The pause also applies to the correct password. Otherwise a guess would cost nothing once that password is cached.
        if let Some(left) = failures.pause_left(source.is_on_this_machine()) {
            let failure = Failure::new("too many wrong passwords", Problem::login_paused(left));
            return Err(failure.of(self.directory.named(user).as_ref()));
        }
        Ok(failures)
    }

    /// Checks a password against this node's current directory. The outer error means that the password could not be hashed.
    async fn with_password(
        &self,
        user: &str,
        password: &str,
        host: Option<IpAddr>,
        deadline: Instant,
    ) -> Result<Found, Problem> {
        let account = self.directory.named(user);
        let row = account.as_ref().map(|account| account.row());
        let secrets = row.as_ref().map_or(&[][..], |row| &row.secrets);
        // A replaced password stays in the row for a while, and must not cost a hash of its own.
        let now = self.log.wall_now();
        let valid = secrets.iter().filter(|secret| !secret.has_ended(now));
        let mut schemes: Vec<Scheme> = valid.filter_map(scheme_of).collect();
        schemes.dedup();
        if schemes.is_empty() {
            schemes.push(secrets.iter().find_map(scheme_of).unwrap_or_default());
        }
        let mut cause = match account {
            Some(_) => "the password is wrong",
            None => "the user is not known",
        };
        for scheme in schemes {
            let input = argon2_input(password, scheme);
            let verifier = self.hashers.verifier(input, scheme, host, deadline);
            let verifier = verifier.await?;
            let Some(account) = &account else { break };
            for secret in secrets.iter().filter(|secret| scheme_of(secret).is_some()) {
                if !is_same_secret(own_hash(secret.kind, &secret.verifier), &verifier) {
                    continue;
                }
                if let Some(why) = self.why_not(account, secret.id) {
                    cause = why;
                    continue;
                }
                let keyed = keyed(&account.row(), password);
                lock(&account.remembered).insert(secret.id, keyed);
                let proof = Proof::Secret(secret.id, SecretKind::PASSWORD);
                return Ok(Ok((Arc::clone(account), proof)));
            }
        }
        let failure = Failure::new(cause, Problem::password_refused());
        Ok(Err(failure.of(account.as_ref())))
    }

    fn remembered(&self, user: &str, password: &str) -> Option<(Arc<Account>, Proof)> {
        let account = self.directory.named(user)?;
        let (keyed, remembered) = (
            keyed(&account.row(), password),
            lock(&account.remembered).clone(),
        );
        let (secret, _) = remembered.into_iter().find(|(secret, known)| {
            is_same_secret(known, &keyed) && self.why_not(&account, *secret).is_none()
        })?;
        Some((account, Proof::Secret(secret, SecretKind::PASSWORD)))
    }

    /// Why a correctly presented secret is not accepted.
    pub(super) fn why_not(&self, account: &Account, secret: SecretId) -> Option<&'static str> {
        let current = account.current.load_full();
        let mut secrets = current.row.secrets.iter();
        let end = secrets
            .find(|own| own.id == secret)
            .and_then(|own| own.ends_at);
        let has_ended = end.is_some_and(|end| end <= self.log.wall_now());
        match () {
            () if current.row.disabled => Some("the user is disabled"),
            () if has_ended || !current.working.contains(&secret) => Some("the secret has ended"),
            () => None,
        }
    }
}

/// A placeholder account for a caller that has no user record in the replicated state.
fn stand_in(name: &str, proof: Proof) -> Arc<Account> {
    Account::new(Arc::new(UserRow {
        name: name.to_owned(),
        permissions: Vec::from_iter(
            (proof == Proof::Owner).then(|| Permission::everywhere(Right::Admin)),
        ),
        ..UserRow::anonymous()
    }))
}

/// The keyed hash under which this node caches a correct password.
fn keyed(row: &UserRow, password: &str) -> [u8; 32] {
    let keyed = Sha256::new_with_prefix(row.key.to_le_bytes());
    keyed.chain_update(password).finalize().into()
}
