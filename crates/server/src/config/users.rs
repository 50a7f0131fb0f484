//! Section `[users]`: the first user, the admin socket, the names of anonymous clients, and single sign-on.

use std::path::PathBuf;

use serde::Deserialize;
use ticketrail_broker::TokenHash;
use ticketrail_oidc::Settings;

use super::ConfigError;
use super::validated::invalid;

/// The names that client libraries send when their program gives none.
const ANONYMOUS_NAMES_DEFAULT: [&str; 2] = ["guest", "default"];

/// Section `[users]`, not yet validated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawUsers {
    /// Token id and hash of the user `admin`, as `ID:HEX`, written by `ticketrail init --secure`. A new cluster then requires
    /// authentication. Read only on the first start (default none).
    pub first_admin_token_sha256: Option<String>,
    /// Serves `admin.sock` in the data directory. Anyone who can open it is an administrator (default `true`).
    pub admin_socket: Option<bool>,
    /// On the ports of `[amqp]`, `[redis]` and `[activemq]`, these names count as no login, with any password, unless a user has the name
    /// (default `["guest", "default"]`).
    pub anonymous_names: Option<Vec<String>>,
    /// File with the providers and rules of [single sign-on](single-sign-on.md). The node reloads changes within 3 seconds (default none).
    pub oidc_file: Option<PathBuf>,
}

/// Section `[users]`, validated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UsersConfig {
    /// The token of the user that a new cluster begins with.
    pub first_admin: Option<TokenHash>,
    /// The node serves its admin socket.
    pub admin_socket: bool,
    /// The user names that stand for no login, in protocols whose clients always send one.
    pub anonymous_names: Vec<String>,
    /// The providers of single sign-on.
    pub oidc: Option<Settings>,
}

impl RawUsers {
    pub(super) fn validate(self) -> Result<UsersConfig, ConfigError> {
        let first_admin = self.first_admin_token_sha256.map(|text| {
            let must = "the token's id and its SHA-256 in hexadecimal, as `ID:HEX`";
            // The text may be the token itself, so the error must not show it.
            let found = format!("another text of {} characters", text.chars().count());
            (text.parse()).map_err(|()| invalid("users.first_admin_token_sha256", must, found))
        });
        let oidc = self.oidc_file.as_deref().map(Settings::read);
        Ok(UsersConfig {
            oidc: oidc.transpose().map_err(ConfigError::Oidc)?,
            first_admin: first_admin.transpose()?,
            admin_socket: self.admin_socket.unwrap_or(true),
            anonymous_names: self
                .anonymous_names
                .unwrap_or_else(|| ANONYMOUS_NAMES_DEFAULT.map(str::to_owned).into()),
        })
    }
}

/// A new token for the first user, and the value of `users.first_admin_token_sha256` that belongs to it.
#[must_use]
pub fn new_token() -> (String, String) {
    let (token, hash) = TokenHash::new_token(rand::random);
    (token, hash.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_in_the_place_of_its_hash_is_refused_and_not_shown() {
        let validate = |text: &str| {
            let written = RawUsers {
                first_admin_token_sha256: Some(text.to_owned()),
                ..RawUsers::default()
            };
            written.validate()
        };
        let (token, hash) = crate::new_token();
        assert!(validate(&hash).unwrap().first_admin.is_some());
        let error = validate(&token).unwrap_err().to_string();
        assert!(error.contains("users.first_admin_token_sha256"), "{error}");
        assert!(!error.contains(&token[30..]), "{error}");
    }
}
