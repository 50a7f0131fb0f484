//! Checks signatures of version 4: their form, then their value, then their time.

use std::sync::{Mutex, PoisonError};

use hmac::{Hmac, KeyInit as _, Mac};
use http::Uri;
use http::request::Parts;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use sha2::Sha256;
use ticketrail_broker::{Signature, is_same_secret};
use ticketrail_proto::error::Reason;

use super::canonical::Canonical;
use super::claim::{Claim, header};
use crate::error::{Error, Kind};
use crate::limits::{CLOCK_SKEW_S_MAX, PRESIGNED_S_MAX};
use crate::wire::hex;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";

type Key = Hmac<Sha256>;

/// Checks the signatures of one connection.
pub(crate) struct Signatures {
    /// The setting `sqs.url`.
    url: Option<Uri>,
    /// The last credential, and its key. Deriving one takes five HMACs, and a client keeps its credential for a day.
    last: Mutex<Option<(String, Key)>>,
}

/// Why a signature is refused, for the broker and for the client.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) signature: Signature,
    pub(super) error: Error,
}

impl Signatures {
    pub(crate) fn new(url: Option<&str>) -> Self {
        Self {
            url: url.and_then(|url| url.parse().ok()),
            last: Mutex::default(),
        }
    }

    /// `secret` gives the secret of the claim's access key. Without one, the signature counts as wrong.
    pub(super) fn verify(
        &self,
        claim: &Claim<'_>,
        (head, body): (&Parts, &[u8]),
        secret: impl FnOnce() -> Option<String>,
        now: Timestamp,
    ) -> Result<(), Fault> {
        if claim.algorithm != ALGORITHM {
            return Err(Fault::unsupported());
        }
        let (time, stamp) = time_of(claim, head)?;
        let valid_s = valid_seconds(claim)?;
        let scope = claim.key_and_scope().1;
        check_scope(scope, &stamp)?;
        check_signed_headers(&claim.signed_headers, head)?;

        let key = self.key(claim, secret).ok_or_else(|| Fault::wrong(head))?;
        let canonical = Canonical::new(head, body, &claim.signed_headers);
        let was_sent_to = |host: &str, path: &str| {
            let hash = canonical.hash(host, path);
            let signed = format!("{ALGORITHM}\n{stamp}\n{scope}\n{hash}");
            let signature = key.clone().chain_update(signed).finalize().into_bytes();
            is_same_secret(hex(&signature).as_bytes(), claim.signature.as_bytes())
        };
        if !was_sent_to(header(head, "host"), head.uri.path())
            && !self.passed_proxy(head, was_sent_to)
        {
            return Err(Fault::wrong(head));
        }

        let age_s = now.as_second() - time.as_second();
        match (-CLOCK_SKEW_S_MAX..=valid_s).contains(&age_s) {
            true => Ok(()),
            false => Err(Fault::outdated(time, now, valid_s)),
        }
    }

    /// Tries the addresses that a client may have signed before a proxy replaced the host, or removed the path of `sqs.url`.
    /// Trusting `X-Forwarded-Host` is safe: a node serves any host, and the signature needs the secret all the same.
    fn passed_proxy(&self, head: &Parts, was_sent_to: impl Fn(&str, &str) -> bool) -> bool {
        let forwarded = header(head, "x-forwarded-host").split(',').next();
        let public = self.url.as_ref().and_then(Uri::authority);
        let hosts = [
            Some(header(head, "host")),
            forwarded,
            public.map(|it| it.as_str()),
        ];
        let prefix = self
            .url
            .as_ref()
            .map_or("", Uri::path)
            .trim_end_matches('/');
        let path = head.uri.path();
        let whole = format!("{prefix}{path}");
        // SDKs differ in whether they add a slash to the path of their endpoint.
        let paths = match path {
            _ if prefix.is_empty() => vec![path],
            "/" => vec![path, &whole, prefix],
            _ => vec![path, &whole],
        };
        let mut hosts = hosts.into_iter().flatten().filter(|host| !host.is_empty());
        hosts.any(|host| paths.iter().any(|path| was_sent_to(host, path)))
    }

    fn key(&self, claim: &Claim<'_>, secret: impl FnOnce() -> Option<String>) -> Option<Key> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if last
            .as_ref()
            .is_none_or(|(known, _)| *known != claim.credential)
        {
            let first = keyed(format!("AWS4{}", secret()?).as_bytes());
            let next =
                |key: Key, part: &str| keyed(&key.chain_update(part).finalize().into_bytes());
            let key = claim.key_and_scope().1.split('/').fold(first, next);
            *last = Some((claim.credential.to_string(), key));
        }
        last.as_ref().map(|(_, key)| key.clone())
    }
}

fn keyed(key: &[u8]) -> Key {
    Key::new_from_slice(key).expect("HMAC takes a key of any length")
}

/// The time of the signature, and its spelling in the signed text.
fn time_of(claim: &Claim<'_>, head: &Parts) -> Result<(Timestamp, String), Fault> {
    let time = match &*claim.date {
        "" => {
            let date = header(head, "date");
            DateTimeParser::new()
                .parse_timestamp(date)
                .or_else(|_| date.parse())
        }
        date => date.parse(),
    };
    let time: Timestamp = time
        .map_err(|_| Fault::unreadable("`X-Amz-Date` must be a time such as 20150830T123600Z"))?;
    Ok((time, time.strftime(TIME_FORMAT).to_string()))
}

/// How long after its time a signature is accepted.
fn valid_seconds(claim: &Claim<'_>) -> Result<i64, Fault> {
    let Some(expires) = &claim.expires else {
        return Ok(CLOCK_SKEW_S_MAX);
    };
    let seconds = expires
        .parse()
        .ok()
        .filter(|seconds| (1..=PRESIGNED_S_MAX).contains(seconds));
    seconds.ok_or_else(|| {
        Fault::unreadable(&format!(
            "`X-Amz-Expires` must be 1 to {PRESIGNED_S_MAX} seconds"
        ))
    })
}

/// Any region and service are accepted: a key works in one cluster only, and the signature covers the operation.
fn check_scope(scope: &str, stamp: &str) -> Result<(), Fault> {
    let day = stamp.split('T').next();
    let mut parts = scope.split('/');
    match parts.next() == day && parts.nth(2) == Some("aws4_request") && parts.next().is_none() {
        true => Ok(()),
        false => Err(Fault::unreadable(
            "the credential must be KEY/DAY/REGION/SERVICE/aws4_request, with the day of `X-Amz-Date`",
        )),
    }
}

fn check_signed_headers(list: &str, head: &Parts) -> Result<(), Fault> {
    let names = || list.split(';');
    // No name may be repeated, or a short request could make this node hash one long header thousands of times.
    if !names().is_sorted_by(|one, next| one < next)
        || list.bytes().any(|letter| letter.is_ascii_uppercase())
    {
        return Err(Fault::unreadable(
            "the signed headers must be sorted, distinct and in lower case",
        ));
    }
    // The target names the operation of a JSON request.
    let is_unsigned =
        |needed: &&str| head.headers.contains_key(*needed) && names().all(|name| name != *needed);
    match ["host", "x-amz-target"].into_iter().find(is_unsigned) {
        Some(name) => Err(Fault::unreadable(&format!(
            "the header `{name}` must be signed"
        ))),
        None => Ok(()),
    }
}

impl Fault {
    pub(super) fn unsupported() -> Self {
        Self::unreadable(&format!(
            "an access key needs Signature Version 4 ({ALGORITHM}), in the header `Authorization` or in the query string"
        ))
    }

    pub(super) fn unreadable(why: &str) -> Self {
        let message = format!("the signature is not accepted: {why}");
        Self::new(Signature::Unreadable, ("IncompleteSignature", 400), message)
    }

    fn wrong(head: &Parts) -> Self {
        let host = header(head, "host");
        let message = format!(
            "the signature does not match the request, which arrived for the host `{host:.255}`; check AWS_SECRET_ACCESS_KEY. A proxy must \
             keep the signed headers and the body; if it changes the host or the path, set `sqs.url` to the clients' endpoint"
        );
        Self::new(Signature::Wrong, ("SignatureDoesNotMatch", 403), message)
    }

    /// Several SDKs correct their clock after this error, by the header `Date` of the answer.
    fn outdated(time: Timestamp, now: Timestamp, valid_s: i64) -> Self {
        let message = format!(
            "the request was signed at {time:.0} and is valid for {valid_s} s, but this node's time is {now:.0}; sign it again, and \
             check both clocks"
        );
        Self::new(Signature::Outdated, ("RequestExpired", 400), message)
    }

    fn new(signature: Signature, (code, status): (&'static str, u16), message: String) -> Self {
        let error = Error::new(Kind::plain(code, status, Reason::NotLoggedIn), message);
        Self { signature, error }
    }
}
