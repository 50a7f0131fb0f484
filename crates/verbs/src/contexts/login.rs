//! Chooses a command's login: `--token-file` first, then the environment variables, then the stored context.
//!
//! Unlike the endpoint variables, the login variables also override an explicitly named context. Somebody who sets a program's token
//! must not end up acting as the administrator whose login is stored in the context.

use std::fmt;
use std::path::Path;

use serde::{Deserialize, Serialize};
use ticketrail_client::{Login, parse_endpoints};

use super::Stored;
use crate::args::{ChosenLogin, Global, Origin};
use crate::failure::{Failure, Result};

/// The variables that give a login.
pub const LOGIN_VARIABLES: [&str; 7] = [
    "TICKETRAIL_TOKEN",
    "TICKETRAIL_TOKEN_FILE",
    "TICKETRAIL_USER",
    "TICKETRAIL_PASSWORD",
    "TICKETRAIL_PASSWORD_FILE",
    "TICKETRAIL_CERTIFICATE",
    "TICKETRAIL_KEY",
];

/// The login that a context keeps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StoredLogin {
    /// The user's name. Unknown if the token was only copied from a file.
    pub(crate) user: Option<String>,
    pub(crate) token: Token,
    /// Whether `ticketrail login` got the token in exchange for a password. Nobody else has such a token, so `logout` revokes it.
    #[serde(default)]
    pub(crate) is_session: bool,
}

/// The text of a token, which `Debug` does not show.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Token(String);

impl Token {
    const PREFIX: &str = "trk1_";

    /// Parses a token from a file's contents or from user input. The error names `source`, and never quotes `text`.
    pub(crate) fn read(text: &str, source: &str) -> Result<Self> {
        let text = text.trim();
        match Self::is_one(text) {
            true => Ok(Self(text.to_owned())),
            false => Err(Failure::Usage(format!(
                "{source} does not contain a token: a token is one word that begins with `{}`, as `ticketrail user create` prints it, or a JWT",
                Self::PREFIX
            ))),
        }
    }

    pub(crate) fn of_file(path: &Path) -> Result<Self> {
        check_path(path)?;
        let failed = |error| Failure::local(path.display(), error);
        let file = std::io::BufReader::new(std::fs::File::open(path).map_err(failed)?);
        let text = ticketrail_views::text::read_text(Box::new(file)).map_err(failed)?;
        Self::read(&text, &format!("`{}`", path.display()))
    }

    /// Whether the text looks like a token. Only the cluster knows whether it is complete.
    pub(crate) fn is_one(text: &str) -> bool {
        (text.starts_with(Self::PREFIX) || ticketrail_oidc::is_jwt(text))
            && text.bytes().all(|byte| byte.is_ascii_graphic())
    }

    pub(crate) fn login(&self) -> Login {
        Login::Token(self.0.clone())
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(..)")
    }
}

/// Chooses the login. The endpoints, CA and server name of `global` must be resolved. `stored` is the context in use.
pub(super) fn choose(
    global: &Global,
    stored: Option<&Stored>,
    of_variables: impl FnOnce() -> Result<Option<Login>>,
) -> Result<ChosenLogin> {
    let reached = stored.filter(|stored| reaches(global, stored));
    let kept = |stored: &Stored| stored.login.as_ref().map(|login| login.token.login());
    let (login, origin) = if global.is_admin_socket() {
        (None, Origin::AdminSocket)
    } else if let Some(path) = &global.token_file {
        check_path(path)?;
        (Some(Login::TokenFile(path.clone())), Origin::Flag)
    } else if let Some(login) = of_variables()? {
        (Some(login), Origin::Variables)
    } else if let Some(login) = reached.and_then(kept) {
        (Some(login), Origin::Context)
    } else if stored.and_then(kept).is_some() {
        (None, Origin::Withheld)
    } else {
        (None, Origin::Nowhere)
    };
    let namespace = stored.and_then(|stored| stored.namespace.as_ref());
    Ok(ChosenLogin {
        login,
        origin,
        reaches_context: reached.is_some(),
        keeps_namespace: namespace.is_none_or(|namespace| *namespace == global.namespace),
    })
}

/// Whether the command connects only to nodes of the `stored` context, and with that context's CA and server name.
fn reaches(global: &Global, stored: &Stored) -> bool {
    let nodes = |list: &str| {
        let all = parse_endpoints(list).unwrap_or_default().into_iter();
        all.map(|node| match global.connector {
            Some(_) => node.replace("http://", "https://"),
            None => node,
        })
    };
    let own: Vec<String> = nodes(&stored.endpoints).collect();
    let certificates = |text: &str| super::pem_of("", text).certificates().ok();
    let has_same_ca = match (&stored.ca, &global.ca) {
        (None, None) => true,
        (Some(own), Some(used)) => {
            let used = ticketrail_tls::Pem::setting("", used).ok();
            used.and_then(|used| used.certificates().ok()) == certificates(own)
        }
        _ => false,
    };
    has_same_ca
        && nodes(&global.endpoints).next().is_some()
        && global.server_name == stored.server_name
        && nodes(&global.endpoints).all(|node| own.contains(&node))
}

/// Refuses a token that was given in place of a path, because a file error would print it.
fn check_path(path: &Path) -> Result {
    match path.to_str().is_some_and(Token::is_one) && !path.exists() {
        true => Err(Failure::Usage(
            "--token-file expects a file name, but this is a token: put it in a file, or in TICKETRAIL_TOKEN".to_owned(),
        )),
        false => Ok(()),
    }
}

/// The names of the login variables that are set, and not empty, in this process's environment.
pub(crate) fn login_variables() -> Vec<&'static str> {
    let is_set = |name: &&str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    LOGIN_VARIABLES.into_iter().filter(is_set).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_error_and_no_debug_output_shows_a_token() {
        let token = Token::read(" trk1_id_hunter22\r\n", "it").unwrap();
        assert_eq!(token.0, "trk1_id_hunter22");
        let wrong = Token::read("hunter22", "it").unwrap_err();
        let in_place_of_file = Token::of_file(Path::new("trk1_id_hunter22")).unwrap_err();
        let shown = format!("{token:?} {wrong:?} {in_place_of_file:?}");
        assert!(!shown.contains("hunter22"), "{shown}");
    }
}
