//! The cookies, the bearer token and the origin of a request, as browsers, scripts and proxies write them.

use std::hash::{DefaultHasher, Hash, Hasher};

use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, AsHeaderName, COOKIE, HOST};

/// The name prefix of cookies set over HTTPS. HTTP needs a different name, because browsers do not let it overwrite a secure cookie.
pub(crate) const SECURE_PREFIX: &str = "__Host-";
/// The header that says which site caused a request. No page can set it, and browsers send it only by HTTPS and to loopback.
pub(crate) const FETCH_SITE: &str = "sec-fetch-site";

/// A cookie-name suffix that distinguishes consoles. Cookies are not scoped by port, and tunnelled consoles all appear as `localhost`.
///
/// The suffix is not random, because each restart would then leave a stale cookie behind.
#[derive(Clone)]
pub(crate) struct CookieSuffix(DefaultHasher);

impl CookieSuffix {
    pub(crate) fn new(console: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        console.hash(&mut hasher);
        Self(hasher)
    }

    /// The suffix for this request. It hashes in `Host`, whose port distinguishes tunnelled consoles that have identical settings.
    pub(crate) fn of(&self, headers: &HeaderMap) -> String {
        let mut hasher = self.0.clone();
        headers.get(HOST).hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    }
}

/// The request's cookies as (name, value). Tolerates several `Cookie` headers (from HTTP/2 proxies) and other programs' non-ASCII cookies.
pub(crate) fn cookies(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let lines = headers.get_all(COOKIE).into_iter();
    let all = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    all.filter_map(|one| str::from_utf8(one).ok()?.trim().split_once('='))
}

pub(crate) fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Whether an admitted request may use the console's own client: it carries the console's token, or the console has no token.
#[derive(Clone, Copy)]
pub(crate) struct HasToken(pub(crate) bool);

/// Returns a new, unguessable token.
pub(crate) fn fresh_token() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// False if the browser's `Sec-Fetch-Site` header says that another origin caused the request.
pub(crate) fn is_from_here(headers: &HeaderMap) -> bool {
    let site = text(headers, FETCH_SITE);
    matches!(site, "" | "none" | "same-origin")
}

pub(crate) fn text(headers: &HeaderMap, name: impl AsHeaderName) -> &str {
    let value = headers.get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default()
}
