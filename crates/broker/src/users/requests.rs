//! Validates user management requests, and fills in their defaults. Each call checks names and sizes later, after the caller's rights.

use ticketrail_core::Permission;
use ticketrail_core::command::UpdateUser;
use ticketrail_core::limits::SECRET_MS_MAX;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::new_secret::Kind;

use crate::input::check;
use crate::input::valid::Valid;
use crate::users::changes::NewUser;
use crate::users::secrets::{RequestedSecret, SecretRequest};

impl Valid<NewUser> {
    /// A user to create.
    ///
    /// # Errors
    /// A permission or the secret is invalid.
    pub fn new_user(request: v1::CreateUserRequest) -> Result<Self, Problem> {
        Ok(Self(NewUser {
            name: request.name,
            description: request.description,
            permissions: permissions(request.permissions, "permissions")?,
            secret: request
                .secret
                .map(Valid::secret)
                .transpose()?
                .map(|valid| valid.0),
            max_connections: request.max_connections,
            home: request.home,
        }))
    }
}

impl Valid<UpdateUser> {
    /// A change of a user.
    ///
    /// # Errors
    /// A permission is invalid.
    pub fn user_update(request: v1::UpdateUserRequest) -> Result<Self, Problem> {
        Ok(Self(UpdateUser {
            name: request.name,
            description: request.description,
            disabled: request.disabled,
            max_connections: request.max_connections,
            home: request.home,
            replace_permissions: request.replace_permissions,
            disallow: permissions(request.disallow, "disallow")?,
            allow: permissions(request.allow, "allow")?,
        }))
    }
}

impl Valid<SecretRequest> {
    /// A secret that a client asks for.
    ///
    /// # Errors
    /// Its kind is missing, or its lifetime is out of bounds.
    pub fn secret(given: v1::NewSecret) -> Result<Self, Problem> {
        let valid_for = given.valid_for.as_ref();
        let valid_for_ms = check::millis(valid_for, 1..=SECRET_MS_MAX, "secret.valid_for")?;
        let kind = match given.kind {
            Some(Kind::Token(true)) => RequestedSecret::Token,
            Some(Kind::Password(password)) => RequestedSecret::Password(password),
            Some(Kind::ScramPassword(password)) => RequestedSecret::ScramPassword(password),
            Some(Kind::PasswordHash(hash)) => RequestedSecret::PasswordHash(hash),
            Some(Kind::CertificateName(name)) => RequestedSecret::Certificate(name),
            Some(Kind::AccessKey(key)) => RequestedSecret::AccessKey(key.namespace),
            Some(Kind::Token(false)) | None => {
                let must = "given, with `token` set to true, a `password`, a `certificate_name` or an `access_key`";
                return Err(Problem::invalid_field("secret", must));
            }
        };
        Ok(Self(SecretRequest { kind, valid_for_ms }))
    }
}

/// A validated delay, in milliseconds, until a secret expires. The default is zero.
#[derive(Clone, Copy, Debug, Default)]
pub struct SecretDelay(pub(super) u64);

impl SecretDelay {
    /// Validates an optional delay. `field` is its name in error messages.
    ///
    /// # Errors
    /// The delay is out of bounds.
    pub fn new(span: Option<&prost_types::Duration>, field: &str) -> Result<Option<Self>, Problem> {
        Ok(check::millis(span, 0..=SECRET_MS_MAX, field)?.map(Self))
    }
}

fn permissions(given: Vec<v1::Permission>, field: &str) -> Result<Vec<Permission>, Problem> {
    let one = |(place, given)| Ok(Valid::permission(given, &format!("{field}[{place}]"))?.0);
    given.into_iter().enumerate().map(one).collect()
}
