//! The cookie that holds the id of a session.
//!
//! It is `SameSite=Lax`, so that a link in a mail opens its page. `guard` refuses all else that another site causes.

use axum::http::HeaderMap;
use axum::http::header::COOKIE;

use crate::door::Arrival;
use crate::guard::SECURE_PREFIX;

/// See the top of the file.
pub(super) struct Cookie {
    /// Cookies know no ports, and there may be two consoles on one host.
    port: u16,
}

impl Cookie {
    pub(super) fn new(port: u16) -> Self {
        Self { port }
    }

    /// The id that a request brings. By HTTPS only the cookie that HTTPS has set counts: a forged plain page can set the other one.
    pub(super) fn id<'a>(&self, headers: &'a HeaderMap, arrival: Arrival) -> Option<&'a str> {
        let own = self.name(arrival);
        let all = headers.get(COOKIE).filter(|_| arrival.is_private())?;
        // Another program on this host may have set one that is not ASCII.
        all.as_bytes().split(|byte| *byte == b';').find_map(|one| {
            let (name, id) = str::from_utf8(one).ok()?.trim().split_once('=')?;
            (name == own).then_some(id)
        })
    }

    /// It has no end of its own, so the browser forgets it when it is closed.
    pub(super) fn set(&self, id: &str, arrival: Arrival) -> String {
        let secure = if arrival.is_encrypted { "; Secure" } else { "" };
        let name = self.name(arrival);
        format!("{name}={id}; Path=/; HttpOnly; SameSite=Lax{secure}")
    }

    pub(super) fn remove(&self, arrival: Arrival) -> String {
        format!("{}; Max-Age=0", self.set("", arrival))
    }

    fn name(&self, arrival: Arrival) -> String {
        let prefix = arrival.is_encrypted.then_some(SECURE_PREFIX);
        let prefix = prefix.unwrap_or_default();
        format!("{prefix}ticketrail-session-{}", self.port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn https_has_its_own_cookie_and_plain_http_from_afar_has_none() {
        let cookie = Cookie::new(7490);
        let both = "a=b; ticketrail-session-7490=plain; __Host-ticketrail-session-7490=secure";
        let headers = HeaderMap::from_iter([(COOKIE, both.parse().unwrap())]);
        let by = |is_encrypted, from: &str| Arrival {
            is_encrypted,
            from: from.parse().unwrap(),
        };
        assert_eq!(cookie.id(&headers, by(true, "192.0.2.1")), Some("secure"));
        assert_eq!(cookie.id(&headers, by(false, "127.0.0.1")), Some("plain"));
        assert_eq!(cookie.id(&headers, by(false, "192.0.2.1")), None);
        assert_eq!(
            cookie.set("5f0c", by(true, "192.0.2.1")),
            "__Host-ticketrail-session-7490=5f0c; Path=/; HttpOnly; SameSite=Lax; Secure"
        );
    }
}
