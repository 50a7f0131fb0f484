//! The cookies that hold the id of a session, and the verifier of a single sign-on.
//!
//! It is `SameSite=Lax`, so that a link in an email opens its page. `guard` refuses all other cross-site requests.

use axum::http::HeaderMap;

use crate::http::acceptor::Arrival;
use crate::http::credentials::{CookieSuffix, SECURE_PREFIX, cookies};

/// Reads and sets the cookie for one purpose.
pub(super) struct Cookie(pub(super) CookieSuffix, pub(super) &'static str);

impl Cookie {
    /// The request's session id. Over HTTPS only the secure cookie is accepted, because a forged HTTP page could set the insecure one.
    pub(super) fn id<'a>(&self, headers: &'a HeaderMap, arrival: Arrival) -> Option<&'a str> {
        let own = self.name(headers, arrival);
        let (_, id) = cookies(headers).find(|(name, _)| *name == own)?;
        arrival.is_private().then_some(id)
    }

    /// Builds the `Set-Cookie` value for session `id`. It has no expiry, so the cookie lasts until the browser is closed.
    pub(super) fn set(&self, id: &str, headers: &HeaderMap, arrival: Arrival) -> String {
        let secure = if arrival.is_encrypted { "; Secure" } else { "" };
        let name = self.name(headers, arrival);
        format!("{name}={id}; Path=/; HttpOnly; SameSite=Lax{secure}")
    }

    pub(super) fn remove(&self, headers: &HeaderMap, arrival: Arrival) -> String {
        format!("{}; Max-Age=0", self.set("", headers, arrival))
    }

    fn name(&self, headers: &HeaderMap, arrival: Arrival) -> String {
        let prefix = arrival.is_encrypted.then_some(SECURE_PREFIX);
        let prefix = prefix.unwrap_or_default();
        format!("{prefix}ticketrail-{}-{}", self.1, self.0.of(headers))
    }
}

#[cfg(test)]
mod tests {
    use axum::http::header::COOKIE;

    use super::*;

    #[test]
    fn https_has_its_own_cookie_and_plain_http_from_afar_has_none() {
        let cookie = Cookie(CookieSuffix::new(7490), "session");
        let name = format!("ticketrail-session-{}", cookie.0.of(&HeaderMap::new()));
        let both = format!("a=b; {name}=plain; __Host-{name}=secure");
        let headers = HeaderMap::from_iter([(COOKIE, both.parse().unwrap())]);
        let by = |is_encrypted, from: &str| Arrival {
            is_encrypted,
            from: from.parse().unwrap(),
        };
        assert_eq!(cookie.id(&headers, by(true, "192.0.2.1")), Some("secure"));
        assert_eq!(cookie.id(&headers, by(false, "127.0.0.1")), Some("plain"));
        assert_eq!(cookie.id(&headers, by(false, "192.0.2.1")), None);
        assert_eq!(
            cookie.set("5f0c", &headers, by(true, "192.0.2.1")),
            format!("__Host-{name}=5f0c; Path=/; HttpOnly; SameSite=Lax; Secure")
        );
    }
}
