//! Access control: keeps out other sites open in the same browser, and network clients that have neither the token nor a login.
//!
//! Another site's page may send requests to this machine, and may point its own DNS name here. So a request must name this machine
//! in `Host` (or carry the token), and must come from our own pages unless it only opens a page. A mutating request must also have a JSON
//! content type: browsers send that across origins only if the server allows it, which we never do.
//!
//! The token's cookie is `SameSite=Strict`, so no cross-site request carries it. Links from other sites to the console still work: see
//! [`pages::locked`].
//!
//! A logged-in request needs no token. Nor does any request if the cluster requires logins, because the `login` module then enforces them.
//!
//! HTTP and HTTPS share a port. Anyone on the network can forge an HTTP page, so an HTTPS request from an HTTP page counts as cross-site.
//!
//! A proxy may replace `Host`, and then `Origin` cannot be compared with it: see [`Guard::refusal_of_origin`].

use std::net::Ipv4Addr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::{ACCEPT, CONTENT_TYPE, HOST, LOCATION, ORIGIN, SET_COOKIE};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::http::acceptor::Arrival;
use crate::http::answer::Refused;
use crate::http::credentials::{
    CookieSuffix, FETCH_SITE, HasToken, SECURE_PREFIX, bearer, cookies, is_from_here, text,
};
use crate::login::{self, Logins};
use crate::{api, pages};

/// The Content Security Policy. It allows nothing external or inline, so markup in user text is harmless even if we forget to escape it.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
                      worker-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The name prefix of the cookie that holds the token.
const COOKIE_PREFIX: &str = "ticketrail-";
/// A header that our pages send with each change. A page of another origin would need our consent (CORS) to send it.
const OWN_PAGE: &str = "ticketrail-page";
const OTHER_SITE: &str = "this request came from another site's page";

/// Checks the host, origin and token of each request.
pub(crate) struct Guard {
    /// The console's access token. `None` if the console listens on loopback and has no login of its own.
    token: Option<String>,
    suffix: CookieSuffix,
}

/// The state of the [`check`] middleware.
pub(crate) struct Gate {
    pub(crate) guard: Guard,
    pub(crate) logins: Arc<Logins>,
    /// Whether visitors act with the console's own login. If so, they need the token even when the cluster itself requires logins.
    pub(crate) lends_login: bool,
}

/// What is known about a request apart from its content.
#[derive(Clone, Copy, Default)]
struct Circumstances {
    is_encrypted: bool,
    /// The request belongs to a session, or has a user's token.
    has_login: bool,
    /// The cluster requires a login for everything.
    is_closed: bool,
}

/// The guard's decision about a request.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Welcome,
    /// The token came in the URL. Set the cookie and redirect to this URL without it, so that the browser does not show or keep it.
    Enter(String),
    Refused(StatusCode, &'static str),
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
    let has_login = gate.logins.has_login(request.headers(), arrival);
    let is_closed = !gate.lends_login && gate.logins.is_closed().await;
    let is_api = api::is_api_path(request.uri().path());
    let accepted = request.headers().get(ACCEPT).map(HeaderValue::as_bytes);
    let wants_page = accepted.is_some_and(|kinds| kinds.starts_with(b"text/html"));
    let verdict = guard.judge(
        request.method(),
        request.uri().path(),
        request.uri().query().unwrap_or_default(),
        request.headers(),
        Circumstances {
            is_encrypted,
            has_login,
            is_closed,
        },
    );
    let mut response = match verdict {
        Verdict::Welcome => next.run(request).await,
        Verdict::Enter(address) => guard.enter(&address, request.headers(), is_encrypted),
        Verdict::Refused(code, message) if is_api => {
            Refused::new(code, "NOT_ALLOWED", message).into_response()
        }
        Verdict::Refused(code @ StatusCode::UNAUTHORIZED, message) if wants_page => {
            (code, pages::locked(message)).into_response()
        }
        Verdict::Refused(code, message) => (code, format!("{message}\n")).into_response(),
    };
    let caching = if is_api { "no-store" } else { "no-cache" };
    let headers = response.headers_mut();
    for (name, value) in [
        ("content-security-policy", POLICY),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "no-referrer"),
        ("cross-origin-opener-policy", "same-origin"),
        ("cross-origin-resource-policy", "same-origin"),
        // Disable nginx's buffering, which would hold back server-sent events until its buffer is full.
        ("x-accel-buffering", "no"),
        ("cache-control", caching),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    response
}

impl Guard {
    pub(crate) fn new(token: Option<String>, suffix: CookieSuffix) -> Self {
        Self { token, suffix }
    }

    fn judge(
        &self,
        method: &Method,
        path: &str,
        query: &str,
        headers: &HeaderMap,
        came: Circumstances,
    ) -> Verdict {
        let text = |name: HeaderName| text(headers, name);
        // Allow any `Host` where DNS rebinding cannot work: the attacking site has no login, and no certificate to be proxied over HTTPS.
        let is_any_name_safe =
            came.has_login || (came.is_closed && headers.contains_key(FETCH_SITE));
        match &self.token {
            None if !is_this_machine(text(HOST)) && !is_any_name_safe => {
                return Verdict::Refused(
                    StatusCode::MISDIRECTED_REQUEST,
                    "the console answers only to localhost and 127.0.0.1: open it by one of these names, let your proxy send one of them as `Host`, or let the console listen on another address",
                );
            }
            Some(token) => {
                let is_known = self.has_token(headers);
                let is_given = given_token(query).is_some_and(|given| is_same(given, token));
                if is_given && !(is_known && api::is_api_path(path)) {
                    return Verdict::Enter(without_token(path, query));
                }
                if !is_known && !came.has_login && !came.is_closed {
                    return Verdict::Refused(
                        StatusCode::UNAUTHORIZED,
                        "open the address that the console printed at startup: it contains the token",
                    );
                }
            }
            None => {}
        }
        let only_reads = method == Method::GET || method == Method::HEAD;
        if !is_from_here(headers) && (!only_reads || api::is_api_path(path)) {
            return Verdict::Refused(StatusCode::FORBIDDEN, OTHER_SITE);
        }
        if only_reads {
            return Verdict::Welcome;
        }
        if let Some(why) = self.refusal_of_origin(path, headers, came) {
            return Verdict::Refused(StatusCode::FORBIDDEN, why);
        }
        if !text(CONTENT_TYPE).starts_with("application/json") {
            let message = "send it as `content-type: application/json`";
            return Verdict::Refused(StatusCode::UNSUPPORTED_MEDIA_TYPE, message);
        }
        Verdict::Welcome
    }

    /// Returns the reason to refuse a change from the request's origin, if there is one.
    fn refusal_of_origin(
        &self,
        path: &str,
        headers: &HeaderMap,
        came: Circumstances,
    ) -> Option<&'static str> {
        let origin = text(headers, ORIGIN);
        let Some((scheme, at)) = origin.split_once("://") else {
            return (!origin.is_empty()).then_some(OTHER_SITE);
        };
        // Accept an `https` origin even on an unencrypted request: it may come from our own page through a proxy that terminates TLS.
        if at == text(headers, HOST) && (scheme == "https" || !came.is_encrypted) {
            return None;
        }
        if text(headers, FETCH_SITE) != "same-origin" && !headers.contains_key(OWN_PAGE) {
            return Some(OTHER_SITE);
        }
        // The request is same-origin, but a proxy rewrote `Host`. A proxy that accepts any host name is open to DNS rebinding, so require
        // something that an attacking site lacks: one of our secrets, HTTPS, or an origin that is localhost or an IP address.
        let needs_secret = self.token.is_some()
            || came.has_login
            || came.is_closed
            || login::PATHS.contains(&path);
        let is_safe = needs_secret || scheme == "https" || is_this_machine(at) || is_address(at);
        (!is_safe).then_some(
            "behind a proxy without HTTPS the console cannot tell its pages from another site's: log in, or open it by https:// or by the proxy's IP address",
        )
    }

    /// Whether the request has the token in a cookie or as a bearer token. True if the console has no token.
    fn has_token(&self, headers: &HeaderMap) -> bool {
        let Some(token) = &self.token else {
            return true;
        };
        let ours = cookies(headers).filter(|(name, _)| name.contains(COOKIE_PREFIX));
        let mut given = ours.map(|(_, value)| value).chain(bearer(headers));
        given.any(|given| is_same(given, token))
    }

    fn enter(&self, address: &str, headers: &HeaderMap, is_encrypted: bool) -> Response {
        let token = self.token.as_deref().unwrap_or_default();
        let suffix = self.suffix.of(headers);
        let cookie = format!("{COOKIE_PREFIX}{suffix}={token}; Path=/; HttpOnly; SameSite=Strict");
        let cookie = match is_encrypted {
            true => format!("{SECURE_PREFIX}{cookie}; Secure"),
            false => cookie,
        };
        // Keep only one leading slash, because `//host` would redirect to another site. Browsers treat a backslash as a slash.
        let address = format!("/{}", address.trim_start_matches(['/', '\\']));
        let headers = [(SET_COOKIE, cookie), (LOCATION, address)];
        (StatusCode::SEE_OTHER, headers).into_response()
    }
}

fn given_token(query: &str) -> Option<&str> {
    query
        .split('&')
        .find_map(|pair| pair.strip_prefix("token="))
}

/// Rebuilds the URL from `path` and `query`, without the `token` parameter.
fn without_token(path: &str, query: &str) -> String {
    let pairs = query.split('&');
    let kept: Vec<&str> = pairs.filter(|pair| !pair.starts_with("token=")).collect();
    match kept.is_empty() {
        true => path.to_owned(),
        false => format!("{path}?{}", kept.join("&")),
    }
}

/// Compares the whole token, so that the timing reveals nothing.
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
    let is_loopback = |ip: Ipv4Addr| ip.is_loopback();
    name.eq_ignore_ascii_case("localhost") || name.parse().is_ok_and(is_loopback)
}

/// Whether a host is an IP address, which DNS rebinding cannot redirect.
fn is_address(host: &str) -> bool {
    let name = host.split_once(':').map_or(host, |(name, _)| name);
    host.starts_with('[') || name.parse::<Ipv4Addr>().is_ok()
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
        let guard = Guard::new(None, CookieSuffix::new(7700));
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
        let guard = Guard::new(None, CookieSuffix::new(7700));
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
        // A cross-site GET of a page is allowed, so that links from other sites work.
        assert_eq!(code(&guard, Method::GET, "/cluster", &[host, cross]), 200);
    }

    #[test]
    fn on_another_address_everybody_needs_the_token() {
        let guard = Guard::new(Some("5f0c".to_owned()), CookieSuffix::new(7700));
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
                guard.enter(elsewhere, &HeaderMap::new(), false).headers()[LOCATION],
                "/evil.example"
            );
        }
    }

    #[test]
    fn the_token_leaves_the_address_and_the_rest_stays() {
        let guard = Guard::new(Some("5f0c".to_owned()), CookieSuffix::new(7700));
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
