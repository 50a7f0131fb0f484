//! The cookies and the bearer token of a request, as browsers, scripts and proxies write them.

use std::hash::{DefaultHasher, Hash, Hasher};

use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, COOKIE, HOST};

/// The name prefix of cookies set over HTTPS. If HTTP used the same name, a browser would not let a plain page set it afterwards.
pub(crate) const SECURE_PREFIX: &str = "__Host-";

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
