//! The patterns of `KEYS`, `SCAN` and `CONFIG GET`.

use bytes::Bytes;

use crate::error::Error;
use crate::limits::PATTERN_BYTES_MAX;

/// A pattern with `*`, `?`, `[a-z]`, `[^a]` and `\`. It matches bytes, as in Redis.
pub(super) struct Glob(Bytes);

impl Glob {
    pub(super) fn new(pattern: &Bytes) -> Result<Self, Error> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(Error::unsupported(format_args!(
                "a pattern may have up to {PATTERN_BYTES_MAX} bytes"
            )));
        }
        Ok(Self(pattern.clone()))
    }

    /// Only the last `*` is ever tried again, so no pattern takes exponential time.
    pub(super) fn matches(&self, name: &str) -> bool {
        let (mut pattern, mut rest, mut star) = (&self.0[..], name.as_bytes(), None);
        loop {
            if let [b'*', after @ ..] = pattern {
                (pattern, star) = (after, Some((after, rest)));
                continue;
            }
            let [byte, after @ ..] = rest else {
                return pattern.is_empty();
            };
            match (step(pattern, *byte), star) {
                (Some(later), _) => (pattern, rest) = (later, after),
                (None, Some((later, [_, after @ ..]))) => {
                    (pattern, rest, star) = (later, after, Some((later, after)));
                }
                (None, _) => return false,
            }
        }
    }
}

/// The rest of the pattern, if its first part matches the byte.
fn step(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (matches, rest) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => (true, rest),
        [b'[', b'^', class @ ..] => {
            let (is_in, rest) = in_class(class, byte);
            (!is_in, rest)
        }
        [b'[', class @ ..] => in_class(class, byte),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (*literal == byte, rest),
    };
    matches.then_some(rest)
}

/// Whether a class has the byte, and what follows the class.
fn in_class(mut class: &[u8], byte: u8) -> (bool, &[u8]) {
    let mut is_in = false;
    loop {
        let (one, other, rest) = match class {
            [] => return (is_in, class),
            [b']', rest @ ..] => return (is_in, rest),
            [b'\\', one, rest @ ..] => (one, one, rest),
            [one, b'-', other, rest @ ..] => (one, other, rest),
            [one, rest @ ..] => (one, one, rest),
        };
        is_in |= (one.min(other)..=one.max(other)).contains(&&byte);
        class = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_redis() {
        let (stars, letters) = ("a*".repeat(100) + "b", "a".repeat(255));
        for (pattern, name, matches) in [
            ("*", "jobs", true),
            ("jobs*", "jobs", true),
            ("j*s", "jobs:1", false),
            ("*:*:x", "a:b:c:x", true),
            ("j?bs", "jbs", false),
            ("[a-k]obs", "jobs", true),
            ("[k-a]obs", "jobs", true),
            ("[^j]obs", "jobs", false),
            (r"a\*", "ab", false),
            (r"a[\]]", "a]", true),
            ("a[b", "ab", true),
            (&stars, &letters, false),
        ] {
            let glob = Glob::new(&pattern.to_owned().into()).unwrap();
            assert_eq!(glob.matches(name), matches, "{pattern} {name}");
        }
    }
}
