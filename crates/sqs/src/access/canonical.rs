//! The canonical request of Signature Version 4: the one spelling of a request that client and server both hash.
//!
//! The rules are those of "Create a signed AWS API request" in the IAM User Guide, for services other than S3.

use http::request::Parts;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode, percent_encode};
use sha2::{Digest, Sha256};

use super::claim::{pairs, query};
use crate::wire::hex;

/// All but the unreserved characters of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

/// A request, with the parts worked out that no proxy changes.
pub(super) struct Canonical<'a> {
    head: &'a Parts,
    signed_headers: &'a str,
    query: String,
    body_hash: String,
}

impl<'a> Canonical<'a> {
    /// The body is always hashed, whatever `x-amz-content-sha256` says: only S3 takes unsigned bodies.
    pub(super) fn new(head: &'a Parts, body: &[u8], signed_headers: &'a str) -> Self {
        Self {
            head,
            signed_headers,
            query: canonical_query(query(head)),
            body_hash: hex(&Sha256::digest(body)),
        }
    }

    /// The hash of the request as it was sent to this host and path.
    pub(super) fn hash(&self, host: &str, path: &str) -> String {
        let mut text = Vec::with_capacity(512);
        for line in [
            self.head.method.as_str(),
            &canonical_path(path),
            &self.query,
        ] {
            text.extend_from_slice(line.as_bytes());
            text.push(b'\n');
        }
        for name in self.signed_headers.split(';') {
            text.extend_from_slice(name.as_bytes());
            text.push(b':');
            if name == "host" {
                text.extend_from_slice(host.as_bytes());
            } else {
                let values = self.head.headers.get_all(name).into_iter();
                join(&mut text, b',', values, |text, value| {
                    let words = value.as_bytes().split(u8::is_ascii_whitespace);
                    let words = words.filter(|word| !word.is_empty());
                    join(text, b' ', words, |text, word| text.extend_from_slice(word));
                });
            }
            text.push(b'\n');
        }
        for line in [self.signed_headers, &self.body_hash] {
            text.push(b'\n');
            text.extend_from_slice(line.as_bytes());
        }
        hex(&Sha256::digest(text))
    }
}

/// Without empty and relative segments, and escaped once more than it was sent.
fn canonical_path(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => segments.truncate(segments.len().saturating_sub(1)),
            _ => segments.push(segment),
        }
    }
    let mut canonical = String::new();
    for segment in segments {
        canonical.push('/');
        canonical.extend(percent_encode(segment.as_bytes(), ESCAPED));
    }
    if canonical.is_empty() || path.ends_with('/') {
        canonical.push('/');
    }
    canonical
}

fn canonical_query(query: &[u8]) -> String {
    // A `+` is a blank for the operation, so it must be one here. Otherwise it could replace a signed `%2B`.
    let escape = |raw: &[u8]| {
        let blanks: Vec<u8> = raw
            .iter()
            .map(|&byte| if byte == b'+' { b' ' } else { byte })
            .collect();
        let bytes: Vec<u8> = percent_decode(&blanks).collect();
        percent_encode(&bytes, ESCAPED).to_string()
    };
    let signed = pairs(query).filter(|(name, _)| *name != b"X-Amz-Signature");
    let mut signed: Vec<_> = signed
        .map(|(name, value)| (escape(name), escape(value)))
        .collect();
    signed.sort();
    let signed: Vec<_> = signed
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    signed.join("&")
}

fn join<T>(
    text: &mut Vec<u8>,
    between: u8,
    items: impl Iterator<Item = T>,
    write: impl Fn(&mut Vec<u8>, T),
) {
    for (place, item) in items.enumerate() {
        if place > 0 {
            text.push(between);
        }
        write(text, item);
    }
}
