//! A frame is a command and headers on one line each, an empty line, a body, and a NUL.

use std::collections::HashSet;

use bytes::{BufMut as _, Bytes, BytesMut};
use memchr::{memchr, memchr_iter};
use ticketrail_destinations::{Frame as Extent, Refusal};

pub(crate) type Result<T> = std::result::Result<T, Refusal>;

/// The command and all headers together.
const HEAD_BYTES_MAX: usize = 120 << 10;
const HEADERS_MAX: usize = 2_048;
pub(crate) const CONTENT_LENGTH: &str = "content-length";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Version {
    /// It has no escapes, and spaces around a value do not count.
    #[default]
    V10,
    V11,
    V12,
}

/// Finds the ends of frames, and looks at no byte twice.
#[derive(Default)]
pub(crate) struct Splitter {
    searched: usize,
    /// Where the body begins, and its length if a header gives that.
    body: Option<(usize, Option<usize>)>,
}

pub(crate) struct Frame {
    pub(crate) command: String,
    /// Of several with one name, only the first.
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Bytes,
}

fn malformed(why: &str) -> Refusal {
    Refusal::other(format!("malformed STOMP frame: {why}"))
}

/// Heartbeats, and what clients put between frames.
fn is_padding(byte: &u8) -> bool {
    matches!(byte, b'\n' | b'\r' | 0)
}

/// Where the body begins, if the empty line ends at or after `from`.
fn body_start(input: &[u8], from: usize) -> Option<usize> {
    let mut ends = memchr_iter(b'\n', &input[from..]).map(|at| from + at + 1);
    ends.find(|end| input[..*end].ends_with(b"\n\n") || input[..*end].ends_with(b"\n\r\n"))
}

impl Splitter {
    pub(crate) fn extent(&mut self, input: &[u8]) -> Result<Extent> {
        let padding = input.iter().take_while(|byte| is_padding(byte)).count();
        if padding > 0 {
            return Ok(Extent::Whole(padding));
        }
        let mut from = std::mem::replace(&mut self.searched, input.len());
        if self.body.is_none() {
            let start = body_start(input, from);
            let head = &input[..start.unwrap_or(input.len())];
            if head.len() > HEAD_BYTES_MAX {
                return Err(malformed(&format!(
                    "its headers have more than {HEAD_BYTES_MAX} bytes"
                )));
            }
            if memchr(0, &head[from..]).is_some() {
                return Err(malformed("an empty line must follow its headers"));
            }
            let Some(start) = start else {
                return Ok(Extent::Partial(None));
            };
            (self.body, from) = (Some((start, content_length(head)?)), start);
        }
        let end = match self.body {
            Some((start, Some(length))) => Some(start + length + 1),
            _ => memchr(0, &input[from..]).map(|at| from + at + 1),
        };
        match end.and_then(|end| Some((end, input.get(end - 1)?))) {
            Some((end, 0)) => {
                *self = Self::default();
                Ok(Extent::Whole(end))
            }
            Some(_) => Err(malformed(
                "no NUL follows the bytes of its `content-length`, which must not count characters",
            )),
            None => Ok(Extent::Partial(end)),
        }
    }
}

fn content_length(head: &[u8]) -> Result<Option<usize>> {
    let mut lines = head.split(|byte| *byte == b'\n');
    let Some(given) = lines.find_map(|line| line.strip_prefix(b"content-length:")) else {
        return Ok(None);
    };
    let length = str::from_utf8(given.trim_ascii())
        .ok()
        .and_then(|it| it.parse::<u32>().ok());
    let length = length.ok_or_else(|| malformed("its `content-length` is no number"))?;
    Ok(Some(length as usize))
}

impl Frame {
    /// Reads a whole frame; `None` for a heartbeat.
    pub(crate) fn read(frame: Bytes, version: Version) -> Result<Option<Self>> {
        let Some(start) = body_start(&frame, 0).filter(|_| !is_padding(&frame[0])) else {
            return Ok(None);
        };
        let head =
            str::from_utf8(&frame[..start]).map_err(|_| malformed("its headers are not UTF-8"))?;
        let mut lines = head.lines();
        let command = lines.next().unwrap_or_default().trim().to_owned();
        let (mut headers, mut names) = (Vec::new(), HashSet::new());
        for line in lines.take_while(|line| !line.is_empty()) {
            let (name, value) = line.split_once(':').unwrap_or((line, ""));
            let (name, value) = match version {
                Version::V10 => (name.to_owned(), value.trim().to_owned()),
                _ => (unescape(name), unescape(value)),
            };
            if names.insert(name.clone()) {
                headers.push((name, value));
            }
            if headers.len() > HEADERS_MAX {
                return Err(malformed(&format!(
                    "it has more than {HEADERS_MAX} headers"
                )));
            }
        }
        let body = frame.slice(start..frame.len() - 1);
        Ok(Some(Self {
            command,
            headers,
            body,
        }))
    }

    /// Removes a header, and returns its value.
    pub(crate) fn take(&mut self, name: &str) -> Option<String> {
        let place = self.headers.iter().position(|(it, _)| it == name)?;
        Some(self.headers.remove(place).1)
    }

    pub(crate) fn require(&mut self, name: &str) -> Result<String> {
        let value = self.take(name).filter(|value| !value.is_empty());
        value.ok_or_else(|| Refusal::other(format!("{} needs the header `{name}`", self.command)))
    }

    pub(crate) fn flag(&mut self, name: &str) -> bool {
        self.take(name)
            .is_some_and(|it| it.eq_ignore_ascii_case("true"))
    }

    pub(crate) fn number<T: std::str::FromStr>(&mut self, name: &str) -> Result<Option<T>> {
        let wrong = |_| {
            Refusal::other(format!(
                "the header `{name}` must be a whole number within its range"
            ))
        };
        self.take(name)
            .map(|it| it.trim().parse().map_err(wrong))
            .transpose()
    }
}

/// As in ActiveMQ, an unknown escape stays as it is.
fn unescape(text: &str) -> String {
    let (mut plain, mut rest) = (String::with_capacity(text.len()), text);
    while let Some((before, after)) = rest.split_once('\\') {
        let known = [('n', '\n'), ('r', '\r'), ('c', ':'), ('\\', '\\')];
        let found = known
            .into_iter()
            .find(|(letter, _)| after.starts_with(*letter));
        plain.push_str(before);
        plain.push(found.map_or('\\', |(_, meant)| meant));
        rest = &after[usize::from(found.is_some())..];
    }
    plain + rest
}

/// Writes one frame.
pub(crate) struct Writer<'a> {
    out: &'a mut BytesMut,
    version: Version,
}

impl<'a> Writer<'a> {
    pub(crate) fn begin(command: &str, version: Version, out: &'a mut BytesMut) -> Self {
        out.put_slice(command.as_bytes());
        out.put_u8(b'\n');
        Self { out, version }
    }

    pub(crate) fn header(&mut self, name: &str, value: &str) -> &mut Self {
        self.escaped(name, true);
        self.out.put_u8(b':');
        self.escaped(value, false);
        self.out.put_u8(b'\n');
        self
    }

    pub(crate) fn header_if_any(&mut self, name: &str, value: &str) -> &mut Self {
        if value.is_empty() {
            self
        } else {
            self.header(name, value)
        }
    }

    pub(crate) fn end(&mut self, body: &[u8]) {
        self.out.put_u8(b'\n');
        self.out.put_slice(body);
        self.out.put_slice(b"\0\n");
    }

    /// Version 1.0 has no escapes. It still gets those without which a text would become another header or frame.
    fn escaped(&mut self, text: &str, is_name: bool) {
        let has_escapes = self.version > Version::V10;
        for byte in text.bytes() {
            match byte {
                b'\n' => self.out.put_slice(b"\\n"),
                b'\r' if self.version == Version::V12 => self.out.put_slice(b"\\r"),
                b':' if has_escapes || is_name => self.out.put_slice(b"\\c"),
                b'\\' if has_escapes => self.out.put_slice(b"\\\\"),
                0 => self.out.put_slice("\u{FFFD}".as_bytes()),
                byte => self.out.put_u8(byte),
            }
        }
    }
}
