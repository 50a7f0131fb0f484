//! The cookies, the bearer token and the origin of a request, as browsers, scripts and proxies write them.

use std::hash::{DefaultHasher, Hash, Hasher};

use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, AsHeaderName, COOKIE, HOST};

/// The name prefix of cookies set over HTTPS. If HTTP used the same name, a browser would not let a plain page set it afterwards.
pub(crate) const SECURE_PREFIX: &str = "__Host-";
/// The header that says which site caused a request. No page can set it, and browsers send it only by HTTPS and to loopback.
pub(crate) const FETCH_SITE: &str = "sec-fetch-site";

/// Keeps the cookies of two consoles apart. Cookies know no ports, and through tunnels all consoles are on `localhost`.
///
/// It is not random, because each restart would then leave a cookie behind.
#[derive(Clone)]
pub(crate) struct CookieSuffix(DefaultHasher);

impl CookieSuffix {
    pub(crate) fn new(console: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        console.hash(&mut hasher);
        Self(hasher)
    }

    /// Consoles with equal settings still differ in `Host`, which has the port of the tunnel.
    pub(crate) fn of(&self, headers: &HeaderMap) -> String {
        let mut hasher = self.0.clone();
        headers.get(HOST).hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    }
}

/// Names and values. A proxy for HTTP/2 may send several headers, and another program on this host may set a cookie that is not ASCII.
pub(crate) fn cookies(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let lines = headers.get_all(COOKIE).into_iter();
    let all = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    all.filter_map(|one| str::from_utf8(one).ok()?.trim().split_once('='))
}

pub(crate) fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Whether a request that was let in may use the console's own client: it has the token, or there is none.
#[derive(Clone, Copy)]
pub(crate) struct HasToken(pub(crate) bool);

/// Returns a new, unguessable token.
pub(crate) fn fresh_token() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// Whether no other site has caused a request, as far as the browser tells.
pub(crate) fn is_from_here(headers: &HeaderMap) -> bool {
    let site = text(headers, FETCH_SITE);
    matches!(site, "" | "none" | "same-origin")
}

pub(crate) fn text(headers: &HeaderMap, name: impl AsHeaderName) -> &str {
    let value = headers.get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default()
}
