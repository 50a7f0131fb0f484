//! Finds the values at a path in JSON, in one pass and without a tree.
//!
//! What it accepts decides routes, so all releases must agree on it. A library could change that with an update.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::filter::Value;
use crate::data::limits::{JSON_DEPTH_MAX, ROUTE_HOPS_MAX};

/// The values at `path`, or none if `json` is invalid or nested too deeply. An array stands for its elements, at any place of the path.
/// A key with dots stands for nested keys, as in SNS.
///
/// The result stops growing at more values than any route may read.
#[must_use]
pub fn json_values(json: &[u8], path: &str) -> Vec<Value> {
    let scan = || {
        let text = str::from_utf8(json).ok()?;
        let mut scanner = Scanner {
            rest: text.strip_prefix('\u{feff}').unwrap_or(text),
            found: Vec::new(),
        };
        scanner.value(Some(path), 0)?;
        scanner.peek().is_none().then_some(scanner.found)
    };
    scan().unwrap_or_default()
}

/// Each method returns `None` for invalid JSON.
struct Scanner<'a> {
    rest: &'a str,
    found: Vec<Value>,
}

impl<'a> Scanner<'a> {
    /// Reads a value. `path` is what is left of the path here, or `None` off the path.
    fn value(&mut self, path: Option<&str>, depth: usize) -> Option<()> {
        let is_wanted = path == Some("") && self.found.len() <= ROUTE_HOPS_MAX;
        let value = match self.peek()? {
            b'[' | b'{' if depth == JSON_DEPTH_MAX => return None,
            b'[' => return self.list(b'[', b']', |this| this.value(path, depth + 1)),
            b'{' => {
                self.list(b'{', b'}', |this| this.member(path, depth + 1))?;
                Value::Object
            }
            b'"' => match self.string()? {
                text if is_wanted => Value::Text(unescaped(text)?),
                _ => return Some(()),
            },
            _ => match self.word() {
                "null" => Value::Null,
                "true" => Value::Boolean(true),
                "false" => Value::Boolean(false),
                // Python writes these.
                "NaN" | "Infinity" | "-Infinity" => Value::Opaque,
                word => Value::number(word)?,
            },
        };
        if is_wanted {
            self.found.push(value);
        }
        Some(())
    }

    fn member(&mut self, path: Option<&str>, depth: usize) -> Option<()> {
        let key = self.string()?;
        self.take(b':')?;
        let below = match path.and_then(|path| path.strip_prefix('.')) {
            Some(path) if key.contains('\\') => path.strip_prefix(&unescaped(key)?),
            Some(path) => path.strip_prefix(key),
            None => None,
        };
        self.value(below, depth)
    }

    fn list(&mut self, open: u8, close: u8, item: impl Fn(&mut Self) -> Option<()>) -> Option<()> {
        self.take(open)?;
        if self.take(close).is_some() {
            return Some(());
        }
        item(self)?;
        while self.take(b',').is_some() {
            item(self)?;
        }
        self.take(close)
    }

    /// The text between two quotes, with its escapes.
    fn string(&mut self) -> Option<&'a str> {
        self.take(b'"')?;
        let mut end = 0;
        loop {
            match self.rest.as_bytes().get(end)? {
                b'"' => break,
                b'\\' => end += 2,
                _ => end += 1,
            }
        }
        let (text, rest) = self.rest.split_at_checked(end)?;
        self.rest = rest.get(1..)?;
        Some(text)
    }

    fn word(&mut self) -> &'a str {
        let is_inside = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
        let length = self.rest.bytes().take_while(is_inside).count();
        let (word, rest) = self.rest.split_at(length);
        self.rest = rest;
        word
    }

    /// The next byte after white space.
    fn peek(&mut self) -> Option<u8> {
        self.rest = self.rest.trim_ascii_start();
        self.rest.bytes().next()
    }

    fn take(&mut self, byte: u8) -> Option<()> {
        self.peek().filter(|next| *next == byte)?;
        self.rest = self.rest.get(1..)?;
        Some(())
    }
}

/// Half of a surrogate pair becomes U+FFFD.
fn unescaped(text: &str) -> Option<String> {
    if !text.contains('\\') {
        return Some(text.into());
    }
    let (mut units, mut rest) = (Vec::new(), text);
    while let Some((plain, escape)) = rest.split_once('\\') {
        units.extend(plain.encode_utf16());
        let (unit, length) = match escape.bytes().next()? {
            b'u' => (u16::from_str_radix(escape.get(1..5)?, 16).ok()?, 5),
            byte @ (b'"' | b'\\' | b'/') => (byte.into(), 1),
            b'b' => (0x08, 1),
            b't' => (0x09, 1),
            b'n' => (0x0a, 1),
            b'f' => (0x0c, 1),
            b'r' => (0x0d, 1),
            _ => return None,
        };
        units.push(unit);
        rest = escape.get(length..)?;
    }
    units.extend(rest.encode_utf16());
    Some(String::from_utf16_lossy(&units))
}
