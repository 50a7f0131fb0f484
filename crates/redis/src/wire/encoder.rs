//! Writes the parts of replies.

use std::fmt::{Display, Write as _};

use bytes::{BufMut as _, BytesMut};
use itoa::{Buffer, Integer};

/// The version of the protocol, which a client chooses with `HELLO`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Version {
    #[default]
    Resp2 = 2,
    Resp3 = 3,
}

/// Appends to a buffer. The head of an array, set or map must be followed by its items.
pub(crate) struct Encoder<'a> {
    pub(crate) bytes: &'a mut BytesMut,
    pub(crate) version: Version,
}

impl Encoder<'_> {
    pub(crate) fn status(&mut self, text: &'static str) {
        self.line('+', text);
    }

    /// The text may contain what a client has sent, so line breaks become spaces.
    pub(crate) fn error(&mut self, text: &str) {
        self.line('-', text.replace(['\r', '\n'], " "));
    }

    pub(crate) fn integer(&mut self, number: i64) {
        self.number(b':', number);
    }

    pub(crate) fn bulk(&mut self, bytes: &[u8]) {
        self.number(b'$', bytes.len());
        self.bytes.reserve(bytes.len() + 2);
        self.bytes.put_slice(bytes);
        self.bytes.put_slice(b"\r\n");
    }

    /// Two numbers with a dash between them, as a string.
    pub(crate) fn id(&mut self, first: u64, second: u64) {
        let (mut one, mut other) = (Buffer::new(), Buffer::new());
        let (first, second) = (one.format(first), other.format(second));
        self.number(b'$', first.len() + 1 + second.len());
        for part in [first, "-", second, "\r\n"] {
            self.bytes.extend_from_slice(part.as_bytes());
        }
    }

    /// Text for people, which `redis-cli` prints without quotes.
    pub(crate) fn verbatim(&mut self, text: &str) {
        match self.version {
            Version::Resp2 => self.bulk(text.as_bytes()),
            Version::Resp3 => self.line('=', format_args!("{}\r\ntxt:{text}", text.len() + 4)),
        }
    }

    pub(crate) fn null(&mut self) {
        self.either(('$', -1), ('_', ""));
    }

    pub(crate) fn null_array(&mut self) {
        self.either(('*', -1), ('_', ""));
    }

    pub(crate) fn array(&mut self, items: usize) {
        self.number(b'*', items);
    }

    pub(crate) fn set(&mut self, items: usize) {
        self.either(('*', items), ('~', items));
    }

    pub(crate) fn map(&mut self, pairs: usize) {
        self.either(('*', 2 * pairs), ('%', pairs));
    }

    fn either(&mut self, resp2: (char, impl Display), resp3: (char, impl Display)) {
        match self.version {
            Version::Resp2 => self.line(resp2.0, resp2.1),
            Version::Resp3 => self.line(resp3.0, resp3.1),
        }
    }

    /// Every message has several of these lines, for which `write!` is too slow.
    fn number(&mut self, kind: u8, number: impl Integer) {
        for part in [
            &[kind][..],
            Buffer::new().format(number).as_bytes(),
            b"\r\n",
        ] {
            self.bytes.extend_from_slice(part);
        }
    }

    fn line(&mut self, kind: char, text: impl Display) {
        write!(self.bytes, "{kind}{text}\r\n").expect("the buffer grows");
    }
}
