//! Who a client is: a token, a password or a certificate.

mod authorization;
mod secret_file;

use std::fmt;
use std::path::PathBuf;

pub(crate) use authorization::{Authorization, Header};
pub(crate) use secret_file::is_a_secret;

use crate::error::{Error, Result};

/// The error reason for a login that cannot be read or sent, so the call had no effect. It comes from this client, not from a node.
pub(crate) const INVALID_LOGIN: &str = "INVALID_LOGIN";

const TOKEN: &str = "TICKETRAIL_TOKEN";
const TOKEN_FILE: &str = "TICKETRAIL_TOKEN_FILE";
const USER: &str = "TICKETRAIL_USER";
const PASSWORD: &str = "TICKETRAIL_PASSWORD";
const PASSWORD_FILE: &str = "TICKETRAIL_PASSWORD_FILE";
const CERTIFICATE: &str = "TICKETRAIL_CERTIFICATE";
const KEY: &str = "TICKETRAIL_KEY";

/// The credentials with which a client authenticates. Without any, it is the user `anonymous`.
///
/// A token or a password is sent only with TLS, to loopback, or to a `unix:` socket. `Debug` shows neither.
#[derive(Clone, PartialEq, Eq)]
pub enum Login {
    /// A token, as `ticketrail user create` prints it.
    Token(String),
    /// A file with a token. It is read again when the cluster refuses the token, so a running program follows a rotation.
    /// If the token had worked, the client waits up to 5 s for a new one.
    TokenFile(PathBuf),
    /// A user's name and password.
    Password {
        /// The user's name.
        user: String,
        /// The user's password.
        password: String,
    },
    /// A client certificate. It enables TLS. The files are read again for each new connection, so a running program follows a renewal.
    Certificate {
        /// The PEM file of the certificate, with the intermediate ones.
        certificate: PathBuf,
        /// The PEM file of the certificate's private key.
        key: PathBuf,
    },
}

impl Login {
    /// The credentials from the environment, if any. An empty variable counts as unset.
    ///
    /// | credential | variables |
    /// | --- | --- |
    /// | a token | `TICKETRAIL_TOKEN`, or `TICKETRAIL_TOKEN_FILE` |
    /// | a password | `TICKETRAIL_USER`, and `TICKETRAIL_PASSWORD` or `TICKETRAIL_PASSWORD_FILE` |
    /// | a certificate | `TICKETRAIL_CERTIFICATE` and `TICKETRAIL_KEY`, the paths of PEM files |
    ///
    /// # Errors
    ///
    /// `INVALID_LOGIN`: two credentials are set, one is incomplete, or the password's file cannot be read. It names the variables.
    pub fn from_env() -> Result<Option<Self>> {
        Self::from_variables(variable)
    }

    pub(crate) fn from_variables(
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<Self>> {
        let value_of = |name| variable(name).filter(|value| !value.is_empty());
        let secrets = [TOKEN, TOKEN_FILE, PASSWORD, PASSWORD_FILE, CERTIFICATE];
        let mut set = secrets
            .into_iter()
            .filter_map(|name| Some((name, value_of(name)?)));
        let chosen = set.next();
        if let (Some((first, _)), Some((second, _))) = (&chosen, set.next()) {
            return Err(invalid(format!(
                "{first} and {second} are both set, but a client uses one credential: unset one of them"
            )));
        }
        let lacks = |name, other: &str| invalid(format!("{name} is set without {other}: set both"));
        let Some((name, value)) = chosen else {
            return match (value_of(USER), value_of(KEY)) {
                (Some(_), _) => Err(lacks(USER, &format!("{PASSWORD} or {PASSWORD_FILE}"))),
                (_, Some(_)) => Err(lacks(KEY, CERTIFICATE)),
                (None, None) => Ok(None),
            };
        };
        let beside = |other| value_of(other).ok_or_else(|| lacks(name, other));
        Ok(Some(match name {
            TOKEN => Self::Token(value),
            TOKEN_FILE => Self::TokenFile(value.into()),
            PASSWORD => Self::Password {
                user: beside(USER)?,
                password: value,
            },
            PASSWORD_FILE => Self::Password {
                user: beside(USER)?,
                password: secret_file::read(value.as_ref(), PASSWORD_FILE)?,
            },
            _ => Self::Certificate {
                certificate: value.into(),
                key: beside(KEY)?.into(),
            },
        }))
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Token(_) => f.write_str("Token(..)"),
            Self::TokenFile(path) if is_a_secret(path) => f.write_str("TokenFile(..)"),
            Self::TokenFile(path) => f.debug_tuple("TokenFile").field(path).finish(),
            Self::Password { user, .. } => f
                .debug_struct("Password")
                .field("user", user)
                .finish_non_exhaustive(),
            Self::Certificate { .. } => f.write_str("Certificate { .. }"),
        }
    }
}

pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::invalid(INVALID_LOGIN, message)
}

/// The value of an environment variable.
pub(crate) fn variable(name: &str) -> Option<String> {
    Some(std::env::var_os(name)?.to_string_lossy().into_owned())
}

#[cfg(test)]
mod tests;
