//! The header `authorization`, which is the same for every protocol over HTTP.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use ticketrail_broker::Credentials;

/// The parsed `authorization` header. It has no `Debug`, since it holds secrets.
pub(crate) enum Authorization<'a> {
    Bearer(&'a str),
    /// `user:password`.
    Basic(String),
    Unreadable,
}

impl<'a> Authorization<'a> {
    pub(crate) fn read(header: &'a [u8]) -> Self {
        let text = std::str::from_utf8(header).unwrap_or_default();
        let (scheme, value) = text.split_once(' ').unwrap_or((text, ""));
        if scheme.eq_ignore_ascii_case("bearer") {
            return Self::Bearer(value.trim());
        }
        let pair = || {
            let decoded = STANDARD.decode(value.trim());
            let decoded = decoded.or_else(|_| STANDARD_NO_PAD.decode(value.trim()));
            String::from_utf8(decoded.ok()?).ok()
        };
        let pair = scheme.eq_ignore_ascii_case("basic").then(pair).flatten();
        pair.map_or(Self::Unreadable, Self::Basic)
    }

    pub(crate) fn credentials(&self) -> Credentials<'_> {
        match self {
            Self::Bearer(token) => Credentials::Token(token),
            Self::Basic(pair) => match pair.split_once(':') {
                Some((user, password)) => Credentials::Password { user, password },
                None => Credentials::Unreadable,
            },
            Self::Unreadable => Credentials::Unreadable,
        }
    }
}

/// The user name in the header, if its scheme has one. Nobody has verified it.
pub fn claimed_user(header: &[u8]) -> Option<String> {
    let authorization = Authorization::read(header);
    match authorization.credentials() {
        Credentials::Password { user, .. } => Some(user.to_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_schemes_are_read_in_any_case() {
        for (header, wanted) in [
            ("Bearer abc", "token abc"),
            ("bearer  abc ", "token abc"),
            ("Bearer", "token "),
            ("BASIC YTpiOmM=", "a with b:c"),
            ("Basic YTpiOmM", "a with b:c"),
            ("Basic YWJj", "unreadable"),
            ("Basic !", "unreadable"),
            ("abc", "unreadable"),
        ] {
            let found = match Authorization::read(header.as_bytes()).credentials() {
                Credentials::Token(token) => format!("token {token}"),
                Credentials::Password { user, password } => format!("{user} with {password}"),
                _ => "unreadable".to_owned(),
            };
            assert_eq!(found, wanted);
        }
    }
}
