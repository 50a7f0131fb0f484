//! Validates user management requests, and fills in their defaults. Each call checks names and sizes later, after the caller's rights.

use ticketrail_core::command::UpdateUser;
use ticketrail_core::limits::SECRET_MS_MAX;
use ticketrail_core::{Permission, Right};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::new_secret::Kind;
use ticketrail_proto::{public, v1};

use crate::input::check;
use crate::input::namespace::namespace_or_default;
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
            replace_permissions: request.replace_permissions,
            disallow: permissions(request.disallow, "disallow")?,
            allow: permissions(request.allow, "allow")?,
        }))
    }
}

impl Valid<Permission> {
    /// The permission in `field`, with defaults for omitted parts.
    ///
    /// # Errors
    /// The right is unknown, or the patterns do not fit it.
    pub fn permission(given: v1::Permission, field: &str) -> Result<Self, Problem> {
        let wrong =
            |part: &str, must: &str| Problem::invalid_field(format!("{field}.{part}"), must);
        let Some(right) = public::right_of(given.right) else {
            let words = Right::ALL.map(Right::word).join(", ");
            return Err(wrong("right", &format!("one of {words}")));
        };
        if right.is_cluster_wide() {
            let parts = [
                ("namespace", &given.namespace),
                ("name", &given.name),
                ("group", &given.group),
            ];
            return match parts
                .iter()
                .find(|(_, text)| !["", "*"].contains(&text.as_str()))
            {
                Some((part, _)) => {
                    let must = format!("left out: `{}` applies to the whole cluster", right.word());
                    Err(wrong(part, &must))
                }
                None => Ok(Self(Permission::everywhere(right))),
            };
        }
        if given.name.is_empty() {
            let must = "given: a name, a prefix followed by `*`, or `*` for all";
            return Err(wrong("name", must));
        }
        Ok(Self(Permission {
            right,
            namespace: namespace_or_default(&given.namespace).to_owned(),
            name: given.name,
            group: given.group,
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
