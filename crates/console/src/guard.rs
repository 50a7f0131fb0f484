//! Who may ask: no other page in the same browser, and nobody on the network without the token or a login.
//!
//! A page of another site may send requests to whatever listens on this machine, and may have its own name lead here. So a request must
//! name this machine as its host (or bring the token), come from our own pages where it is more than opening one, and say that it
//! brings JSON where it changes something: that browsers send to strangers only when these agree, which we never do.
//!
//! The token's cookie is `SameSite=Strict`, so no request that another site causes has it. A link from there still leads to its view: see
//! [`pages::locked`].
//!
//! A request with a login needs no token, and in a closed cluster none does: there `login` lets nobody in without one.
//!
//! HTTP and HTTPS share a port. Whoever is on the network can forge a plain page, so by HTTPS such a page counts as another site's.

use std::sync::Arc;

use axum::Json;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::{
    ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, COOKIE, HOST,
    LOCATION, ORIGIN, REFERRER_POLICY, SET_COOKIE, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use serde_json::json;

use crate::door::Arrival;
use crate::login::Logins;
use crate::{api, pages};

/// Nothing from elsewhere, nothing inline: text that somebody made of markup stays text even where we forget to make it so.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
                      worker-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Begins the name of the cookie that HTTPS sets. With one name for both, a browser would not let a plain page set it afterwards.
pub(crate) const SECURE_PREFIX: &str = "__Host-";

/// See the top of the file.
pub(crate) struct Guard {
    /// None where only this machine reaches the console, and it lends no login.
    token: Option<String>,
    /// What the browser keeps it under. Cookies know no ports, and there may be two consoles on one host.
    cookie: String,
}

/// What [`check`] needs.
pub(crate) struct Gate {
    pub(crate) guard: Guard,
    pub(crate) logins: Arc<Logins>,
    /// The console has a login of its own. Then its token stays, whatever the cluster says.
    pub(crate) lends_login: bool,
}

/// Whether a request that was let in may use the console's own client: it has the token, or there is none.
#[derive(Clone, Copy)]
pub(crate) struct HasToken(pub(crate) bool);

/// What is known of a request besides its words.
#[derive(Clone, Copy, Default)]
struct Circumstances {
    is_encrypted: bool,
    /// A login stands in for the token.
    is_excused: bool,
}

/// What becomes of a request.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Welcome,
    /// It brought the token in the address, which the browser shall not show and keep. This is the address without it.
    Enter(String),
    Refused(StatusCode, &'static str),
}

/// A token that nobody guesses.
pub(crate) fn fresh_token() -> String {
    format!("{:032x}", rand::random::<u128>())
}

pub(crate) async fn check(
    State(gate): State<Arc<Gate>>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    mut request: Request,
    next: Next,
) -> Response {
    let (guard, is_encrypted) = (&gate.guard, arrival.is_encrypted);
    let has_token = guard.has_token(request.headers());
    request.extensions_mut().insert(HasToken(has_token));
    let has_login = !has_token && gate.logins.is_brought(request.headers(), arrival);
    let is_excused = has_login || (!gate.lends_login && gate.logins.is_closed().await);
    let is_api = api::is_one(request.uri().path());
    let accepted = request.headers().get(ACCEPT).map(HeaderValue::as_bytes);
    let wants_page = accepted.is_some_and(|kinds| kinds.starts_with(b"text/html"));
    let verdict = guard.judge(
        request.method(),
        request.uri().path(),
        request.uri().query().unwrap_or_default(),
        request.headers(),
        Circumstances {
            is_encrypted,
            is_excused,
        },
    );
    let mut response = match verdict {
        Verdict::Welcome => next.run(request).await,
        Verdict::Enter(address) => guard.enter(&address, is_encrypted),
        Verdict::Refused(code, message) if is_api => {
            let reason = "NOT_ALLOWED";
            (code, Json(json!({ "message": message, "reason": reason }))).into_response()
        }
        Verdict::Refused(code @ StatusCode::UNAUTHORIZED, message) if wants_page => {
            (code, pages::locked(message)).into_response()
        }
        Verdict::Refused(code, message) => (code, format!("{message}\n")).into_response(),
    };
    let headers = response.headers_mut();
    let mut set = |name: HeaderName, value: &'static str| {
        headers.insert(name, HeaderValue::from_static(value));
    };
    set(CONTENT_SECURITY_POLICY, POLICY);
    set(X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(REFERRER_POLICY, "no-referrer");
    set(
        HeaderName::from_static("cross-origin-opener-policy"),
        "same-origin",
    );
    set(
        HeaderName::from_static("cross-origin-resource-policy"),
        "same-origin",
    );
    set(CACHE_CONTROL, if is_api { "no-store" } else { "no-cache" });
    response
}

impl Guard {
    pub(crate) fn new(token: Option<String>, port: u16) -> Self {
        Self {
            token,
            cookie: format!("ticketrail-{port}"),
        }
    }

    fn judge(
        &self,
        method: &Method,
        path: &str,
        query: &str,
        headers: &HeaderMap,
        came: Circumstances,
    ) -> Verdict {
        let text = |name| text(headers, name);
        let host = text(HOST);
        match &self.token {
            None if !is_this_machine(host) => {
                return Verdict::Refused(
                    StatusCode::MISDIRECTED_REQUEST,
                    "the console answers only to localhost and 127.0.0.1: open it by one of these names, or let it listen on another address",
                );
            }
            Some(token) => {
                let is_known = self.has_token(headers);
                let is_given = given_token(query).is_some_and(|given| is_same(given, token));
                if is_given && !(is_known && api::is_one(path)) {
                    return Verdict::Enter(without_token(path, query));
                }
                if !is_known && !came.is_excused {
                    return Verdict::Refused(
                        StatusCode::UNAUTHORIZED,
                        "open the address that the console printed at its start: it has the token in it",
                    );
                }
            }
            None => {}
        }
        let is_from_here = is_from_here(headers);
        if method == Method::GET || method == Method::HEAD {
            return match is_from_here || !api::is_one(path) {
                true => Verdict::Welcome,
                false => {
                    Verdict::Refused(StatusCode::FORBIDDEN, "another site's page asked for this")
                }
            };
        }
        let origin = text(ORIGIN);
        // A plain request may come from a page of ours with `https`, through a proxy.
        let is_own =
            |(scheme, at): (&str, &str)| at == host && (scheme == "https" || !came.is_encrypted);
        let is_ours = origin.is_empty() || origin.split_once("://").is_some_and(is_own);
        if !is_from_here || !is_ours {
            return Verdict::Refused(StatusCode::FORBIDDEN, "another site's page asked for this");
        }
        if !text(CONTENT_TYPE).starts_with("application/json") {
            let message = "send it as `content-type: application/json`";
            return Verdict::Refused(StatusCode::UNSUPPORTED_MEDIA_TYPE, message);
        }
        Verdict::Welcome
    }

    /// Whether a request brings the token, as browsers do, or as scripts would; or needs none.
    fn has_token(&self, headers: &HeaderMap) -> bool {
        let Some(token) = &self.token else {
            return true;
        };
        let cookies = text(headers, COOKIE).split(';').filter_map(|cookie| {
            let (name, value) = cookie.trim().split_once('=')?;
            let name = name.strip_prefix(SECURE_PREFIX).unwrap_or(name);
            (name == self.cookie).then_some(value)
        });
        let bearer = text(headers, AUTHORIZATION).strip_prefix("Bearer ");
        cookies.chain(bearer).any(|given| is_same(given, token))
    }

    fn enter(&self, address: &str, is_encrypted: bool) -> Response {
        let token = self.token.as_deref().unwrap_or_default();
        let cookie = format!("{}={token}; Path=/; HttpOnly; SameSite=Strict", self.cookie);
        let cookie = match is_encrypted {
            true => format!("{SECURE_PREFIX}{cookie}; Secure"),
            false => cookie,
        };
        // A path that begins with two slashes would lead to another host. Browsers take a backslash for one.
        let address = format!("/{}", address.trim_start_matches(['/', '\\']));
        (
            StatusCode::SEE_OTHER,
            [(SET_COOKIE, cookie), (LOCATION, address)],
        )
            .into_response()
    }
}

/// Whether no other site has caused a request, as far as the browser tells.
pub(crate) fn is_from_here(headers: &HeaderMap) -> bool {
    let site = text(headers, HeaderName::from_static("sec-fetch-site"));
    matches!(site, "" | "none" | "same-origin")
}

fn text(headers: &HeaderMap, name: HeaderName) -> &str {
    let value = headers.get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default()
}

fn given_token(query: &str) -> Option<&str> {
    query
        .split('&')
        .find_map(|pair| pair.strip_prefix("token="))
}

/// The address of a view with all that it says but the token.
fn without_token(path: &str, query: &str) -> String {
    let pairs = query.split('&');
    let kept: Vec<&str> = pairs.filter(|pair| !pair.starts_with("token=")).collect();
    match kept.is_empty() {
        true => path.to_owned(),
        false => format!("{path}?{}", kept.join("&")),
    }
}

/// Compares all of it, so that the time tells nothing.
fn is_same(given: &str, token: &str) -> bool {
    let differs = given.bytes().zip(token.bytes());
    given.len() == token.len() && differs.fold(0, |sum, (one, other)| sum | (one ^ other)) == 0
}

/// Whether a `Host` names this machine, on any port: there may be a tunnel in between.
fn is_this_machine(host: &str) -> bool {
    let name = match host.strip_prefix('[') {
        Some(rest) => return rest.split_once(']').is_some_and(|(name, _)| name == "::1"),
        None => host.split_once(':').map_or(host, |(name, _)| name),
    };
    let is_loopback = |ip: std::net::Ipv4Addr| ip.is_loopback();
    name.eq_ignore_ascii_case("localhost") || name.parse().is_ok_and(is_loopback)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let pairs = pairs.iter();
        pairs
            .map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap()))
            .collect()
    }

    fn code(guard: &Guard, method: Method, path: &str, pairs: &[(&'static str, &str)]) -> u16 {
        match guard.judge(&method, path, "", &headers(pairs), Circumstances::default()) {
            Verdict::Welcome => 200,
            Verdict::Enter(_) => 303,
            Verdict::Refused(code, _) => code.as_u16(),
        }
    }

    #[test]
    fn only_this_machine_is_a_host_without_a_token() {
        let guard = Guard::new(None, 7700);
        for (host, expected) in [
            ("127.0.0.1:7700", 200),
            ("localhost", 200),
            ("LOCALHOST:9000", 200),
            ("[::1]:7700", 200),
            ("evil.example", 421),
            ("127.0.0.1.evil.example:7700", 421),
            ("[::2]", 421),
            ("", 421),
        ] {
            assert_eq!(
                code(&guard, Method::GET, "/", &[("host", host)]),
                expected,
                "{host}"
            );
        }
    }

    #[test]
    fn pages_of_others_change_and_read_nothing() {
        let guard = Guard::new(None, 7700);
        let host = ("host", "localhost:7700");
        let json = ("content-type", "application/json");
        let post = |pairs: &[_]| code(&guard, Method::POST, "/api/publish", pairs);
        assert_eq!(post(&[host, json]), 200);
        assert_eq!(
            post(&[host, json, ("origin", "http://localhost:7700")]),
            200
        );
        assert_eq!(
            post(&[host, json, ("origin", "http://localhost:3000")]),
            403
        );
        assert_eq!(post(&[host, json, ("origin", "null")]), 403);
        assert_eq!(post(&[host, json, ("sec-fetch-site", "same-site")]), 403);
        assert_eq!(post(&[host, ("content-type", "text/plain")]), 415);
        let cross = ("sec-fetch-site", "cross-site");
        assert_eq!(code(&guard, Method::GET, "/api/live", &[host, cross]), 403);
        // A link on another page may lead here.
        assert_eq!(code(&guard, Method::GET, "/cluster", &[host, cross]), 200);
    }

    #[test]
    fn on_another_address_everybody_needs_the_token() {
        let guard = Guard::new(Some("5f0c".to_owned()), 7700);
        let host = ("host", "broker.example:7700");
        let get = |pairs: &[_]| code(&guard, Method::GET, "/queues", pairs);
        assert_eq!(get(&[host]), 401);
        assert_eq!(get(&[host, ("cookie", "a=b; ticketrail-7700=5f0c")]), 200);
        assert_eq!(get(&[host, ("cookie", "ticketrail-7700=5f0d")]), 401);
        assert_eq!(get(&[host, ("authorization", "Bearer 5f0c")]), 200);
        let enter = |query| {
            guard.judge(
                &Method::GET,
                "/queues",
                query,
                &headers(&[host]),
                Circumstances::default(),
            )
        };
        assert_eq!(enter("token=5f0c"), Verdict::Enter("/queues".to_owned()));
        assert!(matches!(enter("token=5f0"), Verdict::Refused(..)));
        for elsewhere in ["//evil.example", "/\\evil.example"] {
            assert_eq!(
                guard.enter(elsewhere, false).headers()[LOCATION],
                "/evil.example"
            );
        }
    }

    #[test]
    fn the_token_leaves_the_address_and_the_rest_stays() {
        let guard = Guard::new(Some("5f0c".to_owned()), 7700);
        for cookie in ["", "ticketrail-7700=5f0c"] {
            let headers = headers(&[("host", "broker.example"), ("cookie", cookie)]);
            assert_eq!(
                guard.judge(
                    &Method::GET,
                    "/search",
                    "q=a%26b&token=5f0c&in=shop",
                    &headers,
                    Circumstances::default()
                ),
                Verdict::Enter("/search?q=a%26b&in=shop".to_owned())
            );
        }
    }
}
