//! Giving a user a secret, and ending one. Tokens, passwords and access keys are hashed here, so the log never has them.

use std::fmt;
use std::net::Ipv4Addr;

use ticketrail_core::command::{AddSecret, EndSecret};
use ticketrail_core::limits::{CERTIFICATE_NAME_BYTES_MAX, NAME_BYTES_MAX};
use ticketrail_core::version::CREDENTIAL_CHANGES;
use ticketrail_core::{Command, NewSecret, Rejection, Secret, SecretId, SecretKind, UserRow};
use ticketrail_proto::access_key::Verifier;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::password::{InnerHash, Scheme};
use ticketrail_proto::scram::Keys;
use ticketrail_proto::v1::PasswordHash;
use tokio::time::Instant;

use super::changes::{ChangedUser, Issued};
use super::check_user_name;
use crate::access::caller::Proof;
use crate::access::imported_hash;
use crate::access::password::scheme_of;
use crate::access::scram::hash::encoded_keys;
use crate::access::token::TokenHash;
use crate::broker::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::input::check;
use crate::input::limits::{OWN_TOKEN_MS_MAX, PASSWORD_BYTES_MAX, PASSWORD_BYTES_MIN};
use crate::input::valid::Valid;
use crate::needed_version::SCRAM_KEYS;
use crate::users::requests::SecretDelay;

/// A secret that a client asks for.
#[derive(Debug)]
pub struct SecretRequest {
    /// Its kind.
    pub kind: RequestedSecret,
    /// The secret's lifetime in milliseconds; `None` means that it never expires.
    pub valid_for_ms: Option<u64>,
}

/// A kind of secret, with what the client has chosen. `Debug` shows only the kind.
pub enum RequestedSecret {
    /// The node makes a token.
    Token,
    /// A password chosen by the client.
    Password(String),
    /// A password that also works with SCRAM.
    ScramPassword(String),
    /// Another broker's hash of a password.
    PasswordHash(PasswordHash),
    /// A client certificate with this name.
    Certificate(String),
    /// The node makes an access key for this namespace, which may be empty.
    AccessKey(String),
}

/// A secret that is ready for the log.
pub(super) struct PreparedSecret {
    pub(super) secret: NewSecret,
    pub(super) issued: Issued,
}

impl AuthorizedBroker {
    /// Adds a secret to a user. A user who logged in with a password may add a password, or a short-lived token, to its own account.
    /// Neither lasts longer than that password.
    ///
    /// # Errors
    /// No such user; `LAST_ADMIN`; a field is wrong; no leader in time.
    pub async fn add_secret(
        &self,
        user: &str,
        request: &Valid<SecretRequest>,
        end_others_after: Option<SecretDelay>,
        deadline: Instant,
    ) -> Result<Committed<ChangedUser>, Problem> {
        let caller = self.caller();
        let is_modest = match request.kind {
            RequestedSecret::Token => {
                (request.valid_for_ms).is_some_and(|ms| ms <= OWN_TOKEN_MS_MAX)
            }
            RequestedSecret::Password(_) | RequestedSecret::ScramPassword(_) => true,
            RequestedSecret::PasswordHash(_)
            | RequestedSecret::Certificate(_)
            | RequestedSecret::AccessKey(_) => false,
        };
        let is_own = is_modest && self.has_password_of(user);
        if !is_own {
            caller.require_admin().await?;
        }
        let row = self.read_user(user, "user", deadline).await?;
        let mut made = self
            .make_secret(request, user, Some(&row), deadline)
            .await?;
        // Hashing takes time. Check the login again, so that a password that was replaced meanwhile cannot add a new secret.
        caller.check_login()?;
        if is_own && self.log().state_version() >= CREDENTIAL_CHANGES {
            made.secret.made_with = caller.secret();
        }
        if !caller.is_admin()
            && let Some(left) = self.login_ms_left(&row)
        {
            let asked = made.secret.valid_for_ms;
            made.secret.valid_for_ms = Some(asked.map_or(left, |asked| asked.min(left)));
        }
        let end_others_after_ms = end_others_after.map(|delay| delay.0);
        let mut words = vec![made.words()];
        words.extend(end_others_after_ms.map(|ms| format!("the others end {}", after(ms))));
        let id = made.secret.id;
        let command = Command::AddSecret(AddSecret {
            user: user.to_owned(),
            secret: made.secret,
            end_others_after_ms,
        });
        let change = self.change_user("AddSecret", user, words, command, deadline);
        let mut committed = change.await.map_err(|problem| match problem.reason() {
            // The caller's password was replaced meanwhile.
            Reason::SecretNotFound => Problem::login_over(user),
            _ => problem,
        })?;
        (committed.value.secret, committed.value.issued) = (Some(id), made.issued);
        Ok(committed)
    }

    /// Sets when a secret expires. Without admin rights, a caller may revoke the token that it logged in with, effective immediately.
    /// A caller who logged in with a password may also shorten the lifetime of its own tokens, as with [`Self::add_secret`].
    ///
    /// # Errors
    /// No such user or secret; `LAST_ADMIN`; no leader in time.
    pub async fn end_secret(
        &self,
        user: &str,
        secret: SecretId,
        SecretDelay(after_ms): SecretDelay,
        deadline: Instant,
    ) -> Result<Committed<ChangedUser>, Problem> {
        let caller = self.caller();
        let is_own = caller.proof() == Proof::Secret(secret, SecretKind::TOKEN);
        let logs_out = is_own && after_ms == 0 && caller.name() == user;
        let end = self.log().wall_now().plus_ms(after_ms);
        let shortens_token = caller.row().secrets.iter().any(|own| {
            (own.id, own.kind) == (secret, SecretKind::TOKEN)
                && own.ends_at.is_none_or(|later| end <= later)
        });
        if !(logs_out || shortens_token && self.has_password_of(user)) {
            caller.require_admin().await?;
        }
        check_user_name(user, "user")?;
        // The identity's next login would only add it again.
        let is_identity = |one: &Secret| (one.id, one.kind) == (secret, SecretKind::OIDC);
        let row = self.read_user(user, "user", deadline).await?;
        if row.secrets.iter().any(is_identity) {
            let must =
                "another credential than a single sign-on; to lock its user out, disable the user";
            return Err(Problem::invalid_field("secret_id", must));
        }
        let words = vec![format!("secret {:016x} ends {}", secret.0, after(after_ms))];
        let command = Command::EndSecret(EndSecret {
            user: user.to_owned(),
            secret,
            after_ms,
        });
        self.change_user("EndSecret", user, words, command, deadline)
            .await
    }

    fn has_password_of(&self, user: &str) -> bool {
        let caller = self.caller();
        matches!(caller.proof(), Proof::Secret(_, SecretKind::PASSWORD)) && caller.name() == user
    }

    /// The remaining lifetime of the secret that the caller logged in with; `None` if that secret is not `user`'s or never expires.
    fn login_ms_left(&self, user: &UserRow) -> Option<u64> {
        let id = self.caller().secret()?;
        let end = user.secrets.iter().find(|own| own.id == id)?.ends_at?;
        Some(end.0.saturating_sub(self.log().wall_now().0).max(1))
    }

    /// Prepares the requested secret for the log, hashing a token or password. `of` is the record of `user`, if it already exists.
    pub(super) async fn make_secret(
        &self,
        request: &SecretRequest,
        user: &str,
        of: Option<&UserRow>,
        deadline: Instant,
    ) -> Result<PreparedSecret, Problem> {
        let valid_for_ms = request.valid_for_ms;
        let (kind, verifier) = match &request.kind {
            RequestedSecret::Certificate(name) => {
                let field = "secret.certificate_name";
                check::at_most(name.len(), CERTIFICATE_NAME_BYTES_MAX, field)?;
                (SecretKind::CERTIFICATE, name.clone().into_bytes())
            }
            wanted if !self.caller().is_private() => return Err(needs_tls(wanted)),
            RequestedSecret::Token => {
                let (token, hash) = TokenHash::new_token(|| self.broker().random());
                let mut secret = hash.secret(valid_for_ms);
                // During an upgrade a token gets no keys, so that it works on the older nodes.
                if self.log().await_needs(SCRAM_KEYS, deadline).await.is_ok() {
                    secret.verifier.extend(self.scram_keys(user, &token).await);
                }
                return Ok(PreparedSecret {
                    secret,
                    issued: Issued {
                        token,
                        ..Issued::default()
                    },
                });
            }
            RequestedSecret::AccessKey(namespace) => {
                return self
                    .make_access_key(namespace, valid_for_ms, deadline)
                    .await;
            }
            RequestedSecret::Password(password) | RequestedSecret::ScramPassword(password) => {
                check_password(password)?;
                let shared = of.and_then(|user| user.secrets.iter().find_map(scheme_of));
                let salt =
                    shared.map_or_else(|| self.broker().random().to_le_bytes(), |it| it.salt);
                let (input, scheme) = (password.as_bytes().to_vec(), Scheme { salt, inner: None });
                let hashers = &self.broker().access().hashers;
                // In the hashing queue, all non-admins who set their own password share one placeholder host.
                let host = (!self.caller().is_admin()).then_some(Ipv4Addr::UNSPECIFIED.into());
                let mut verifier = hashers.verifier(input, scheme, host, deadline).await?;
                if matches!(request.kind, RequestedSecret::ScramPassword(_)) {
                    verifier.extend(self.scram_keys(user, password).await);
                }
                (SecretKind::PASSWORD, verifier)
            }
            // Each imported hash of a user would cost every login one more run of Argon2.
            RequestedSecret::PasswordHash(_) if of.is_some() => {
                let must = "given only for a new user; give this one a `password`";
                return Err(Problem::invalid_field("secret.password_hash", must));
            }
            RequestedSecret::PasswordHash(hash) => {
                let (inner, digest) = imported_hash::split(hash)?;
                let scheme = Scheme {
                    salt: self.broker().random().to_le_bytes(),
                    inner: Some(inner),
                };
                let hashers = &self.broker().access().hashers;
                let verifier = hashers.verifier(digest.to_vec(), scheme, None, deadline);
                (SecretKind::PASSWORD, verifier.await?)
            }
        };
        let secret = NewSecret {
            id: SecretId(self.broker().random() as u64),
            kind,
            verifier,
            valid_for_ms,
            made_with: None,
        };
        let issued = Issued::default();
        Ok(PreparedSecret { secret, issued })
    }

    async fn scram_keys(&self, user: &str, secret: &str) -> Vec<u8> {
        encoded_keys(secret, self.broker().scram_salt(user)).await
    }

    async fn make_access_key(
        &self,
        namespace: &str,
        valid_for_ms: Option<u64>,
        deadline: Instant,
    ) -> Result<PreparedSecret, Problem> {
        check::at_most(
            namespace.len(),
            NAME_BYTES_MAX,
            "secret.access_key.namespace",
        )?;
        let Some(key) = &self.broker().access().signing_key else {
            let (node, field) = (self.log().node().0, "secret.access_key");
            let message = format!(
                "node {node} cannot create an access key, since it has no signing key; give all nodes the same file with 64 random \
                 hexadecimal digits (`openssl rand -hex 32`) as `sqs.signing_key_file`"
            );
            return Err(
                Problem::new(Reason::InvalidField, message).field(field, "needs a signing key")
            );
        };
        let exists = self.broker().read(deadline, |state| {
            namespace.is_empty() || state.has_namespace(namespace)
        });
        if !exists.await? {
            let namespace = namespace.to_owned();
            return Err(self.problem_for(&Rejection::NamespaceNotFound { namespace }));
        }
        let id = SecretId(self.broker().random() as u64);
        let secret = NewSecret {
            id,
            kind: SecretKind::ACCESS_KEY,
            verifier: key.verifier(id, namespace).encode(),
            valid_for_ms,
            made_with: None,
        };
        let issued = Issued {
            secret_access_key: key.secret_of(id),
            ..Issued::default()
        };
        Ok(PreparedSecret { secret, issued })
    }
}

impl PreparedSecret {
    /// Describes the secret for the audit log.
    pub(super) fn words(&self) -> String {
        let NewSecret { id, verifier, .. } = &self.secret;
        let what = match self.secret.kind {
            SecretKind::TOKEN => "token".to_owned(),
            kind @ SecretKind::PASSWORD if Keys::of(kind, verifier).is_some() => {
                "password (also for SCRAM)".to_owned()
            }
            kind @ SecretKind::PASSWORD => {
                match InnerHash::of(kind, verifier).and_then(|inner| inner.algorithm.word()) {
                    Some(algorithm) => format!("password (imported as {algorithm})"),
                    None => "password".to_owned(),
                }
            }
            SecretKind::ACCESS_KEY => {
                match Verifier::decode(verifier).map_or("", |key| key.namespace) {
                    "" => "access key".to_owned(),
                    namespace => format!("access key (namespace `{namespace}`)"),
                }
            }
            _ => format!("certificate `{}`", String::from_utf8_lossy(verifier)),
        };
        match self.secret.valid_for_ms {
            Some(ms) => format!("{what} {:016x}, which ends {}", id.0, after(ms)),
            None => format!("{what} {:016x}", id.0),
        }
    }
}

fn after(ms: u64) -> String {
    let units = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "m"),
        (1_000, "s"),
    ];
    let whole = units.into_iter().find(|(unit, _)| ms.is_multiple_of(*unit));
    let (unit, word) = whole.unwrap_or((1, "ms"));
    match ms {
        0 => "at once".to_owned(),
        _ => format!("after {}{word}", ms / unit),
    }
}

fn check_password(password: &str) -> Result<(), Problem> {
    let must = if !(PASSWORD_BYTES_MIN..=PASSWORD_BYTES_MAX).contains(&password.len()) {
        format!("{PASSWORD_BYTES_MIN} to {PASSWORD_BYTES_MAX} bytes")
    } else if TokenHash::of(password).is_some() {
        "something other than a token: a token already works in place of a password".to_owned()
    } else {
        return Ok(());
    };
    Err(Problem::invalid_field("secret.password", must))
}

fn needs_tls(wanted: &RequestedSecret) -> Problem {
    let what = match wanted {
        RequestedSecret::Password(_)
        | RequestedSecret::ScramPassword(_)
        | RequestedSecret::PasswordHash(_) => {
            "the password is not set; others may have read it, so choose another"
        }
        RequestedSecret::AccessKey(_) => "no access key is sent over it",
        _ => "no token is sent over it",
    };
    let message = format!(
        "this connection is not encrypted, and {what}. Connect with `https://`, or from the node's own machine"
    );
    Problem::new(Reason::TlsRequired, message)
}

impl fmt::Debug for RequestedSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Token => "Token",
            Self::Password(_) => "Password",
            Self::ScramPassword(_) => "ScramPassword",
            Self::PasswordHash(_) => "PasswordHash",
            Self::Certificate(_) => "Certificate",
            Self::AccessKey(_) => "AccessKey",
        })
    }
}
