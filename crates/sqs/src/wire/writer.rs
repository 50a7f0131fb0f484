//! Writing an answer or an error, as JSON or as XML.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use ticketrail_broker::Share;

use super::Format;
use super::text::is_allowed;
use crate::error::{Error, Result};

/// Writes the fields of a result. A name in XML may have a dot: `Topics.member` is one `Topics` with a `member` for each item.
pub(crate) struct Writer {
    format: Format,
    action: &'static str,
    out: Vec<u8>,
    has_result: bool,
    share: Option<Share>,
}

impl Writer {
    /// Begins the answer to an action. `xmlns` identifies its service.
    pub(crate) fn new(format: Format, action: &'static str, xmlns: &str) -> Self {
        let mut writer = Self::empty(format, action);
        match format {
            Format::Json => writer.put(&["{"]),
            Format::Query => writer.put(&[
                PROLOGUE,
                "<",
                action,
                "Response xmlns=\"",
                xmlns,
                "\"><",
                action,
                "Result>",
            ]),
        }
        writer
    }

    /// The whole body of an error.
    pub(crate) fn error(format: Format, xmlns: &str, error: &Error, request_id: &str) -> Bytes {
        let (mut writer, kind) = (Self::empty(format, ""), error.kind());
        match format {
            Format::Json => {
                writer.put(&["{\"__type\":\"com.amazonaws.sqs#", kind.name, "\""]);
                writer.text("message", error.message());
                writer.put(&["}"]);
            }
            Format::Query => {
                writer.put(&[PROLOGUE, "<ErrorResponse xmlns=\"", xmlns, "\"><Error>"]);
                writer.text("Type", kind.fault());
                writer.text("Code", kind.code);
                writer.text("Message", error.message());
                writer.put(&[
                    "</Error><RequestId>",
                    request_id,
                    "</RequestId></ErrorResponse>",
                ]);
            }
        }
        writer.out.into()
    }

    /// For an action that returns nothing. Its XML has no element for a result.
    pub(crate) fn omit_result(&mut self) {
        if self.format == Format::Query {
            self.out
                .truncate(self.out.len() - self.action.len() - "<Result>".len());
        }
        self.has_result = false;
    }

    pub(crate) fn finish(mut self, request_id: &str) -> Bytes {
        let action = self.action;
        match self.format {
            Format::Json => self.put(&["}"]),
            Format::Query => {
                if self.has_result {
                    self.put(&["</", action, "Result>"]);
                }
                self.put(&["<ResponseMetadata><RequestId>", request_id]);
                self.put(&["</RequestId></ResponseMetadata></", action, "Response>"]);
            }
        }
        match self.share {
            Some(_) => Bytes::from_owner(self),
            None => self.out.into(),
        }
    }

    /// Keeps a share of a budget until the answer has left this node.
    pub(crate) fn hold(&mut self, share: Option<Share>) {
        self.share = share;
    }

    pub(crate) fn text(&mut self, name: &str, text: &str) {
        self.field(name, |writer| writer.escaped(text));
    }

    pub(crate) fn number(&mut self, name: &str, number: u64) {
        self.field(name, |writer| {
            writer.put(&[itoa::Buffer::new().format(number)])
        });
    }

    pub(crate) fn flag(&mut self, name: &str, flag: bool) {
        self.field(name, |writer| {
            writer.put(&[if flag { "true" } else { "false" }])
        });
    }

    pub(crate) fn binary(&mut self, name: &str, bytes: &[u8]) {
        self.text(name, &STANDARD.encode(bytes));
    }

    /// A list of structures, whose fields `write` writes.
    pub(crate) fn list<T>(
        &mut self,
        json: &str,
        xml: &str,
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        self.each(json, xml, ["[", "]"], items, |writer, item| {
            writer.structure(|writer| write(writer, item))
        });
    }

    pub(crate) fn texts(
        &mut self,
        json: &str,
        xml: &str,
        items: impl IntoIterator<Item: AsRef<str>>,
    ) {
        self.each(json, xml, ["[", "]"], items, |writer, item| {
            writer.escaped(item.as_ref())
        });
    }

    /// A map of structures. In XML, each entry has the two elements of `names`.
    pub(crate) fn map<K: AsRef<str>, V>(
        &mut self,
        json: &str,
        xml: &str,
        names: (&str, &str),
        entries: impl IntoIterator<Item = (K, V)>,
        mut write: impl FnMut(&mut Self, V),
    ) {
        self.each(json, xml, ["{", "}"], entries, |writer, (key, value)| {
            writer.entry(names, key.as_ref(), |writer| {
                writer.structure(|writer| write(writer, value))
            });
        });
    }

    pub(crate) fn text_map<K: AsRef<str>, V: AsRef<str>>(
        &mut self,
        json: &str,
        xml: &str,
        names: (&str, &str),
        entries: impl IntoIterator<Item = (K, V)>,
    ) {
        self.each(json, xml, ["{", "}"], entries, |writer, (key, value)| {
            writer.entry(names, key.as_ref(), |writer| writer.escaped(value.as_ref()));
        });
    }

    /// The answers to the entries of a batch, by their ids.
    pub(crate) fn batch_results<T>(
        &mut self,
        (successful_xml, failed_xml): (&str, &str),
        results: Vec<(&str, Result<T>)>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        let mut failed = Vec::new();
        let successful = results.into_iter().filter_map(|(id, result)| {
            let value = result.map_err(|error| failed.push((id, error))).ok()?;
            Some((id, value))
        });
        self.list(
            "Successful",
            successful_xml,
            successful,
            |writer, (id, value)| {
                writer.text("Id", id);
                write(writer, value);
            },
        );
        self.list("Failed", failed_xml, failed, |writer, (id, error)| {
            writer.text("Id", id);
            writer.flag("SenderFault", error.kind().is_senders_fault());
            writer.text("Code", error.kind().code);
            writer.text("Message", error.message());
        });
    }

    fn empty(format: Format, action: &'static str) -> Self {
        Self {
            format,
            action,
            out: Vec::with_capacity(512),
            has_result: true,
            share: None,
        }
    }

    fn each<T>(
        &mut self,
        json: &str,
        xml: &str,
        [open, close]: [&str; 2],
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        let (wrapper, element) = xml.split_once('.').unwrap_or(("", xml));
        let elements = |writer: &mut Self| {
            for item in items {
                match writer.format {
                    Format::Json => {
                        writer.comma();
                        write(writer, item);
                    }
                    Format::Query => writer.field(element, |writer| write(writer, item)),
                }
            }
        };
        match self.format {
            Format::Json => self.field(json, |writer| {
                writer.put(&[open]);
                elements(writer);
                writer.put(&[close]);
            }),
            Format::Query if wrapper.is_empty() => elements(self),
            Format::Query => self.field(wrapper, elements),
        }
    }

    fn entry(
        &mut self,
        (key_name, value_name): (&str, &str),
        key: &str,
        value: impl FnOnce(&mut Self),
    ) {
        match self.format {
            Format::Json => {
                self.escaped(key);
                self.put(&[":"]);
                value(self);
            }
            Format::Query => {
                self.text(key_name, key);
                self.field(value_name, value);
            }
        }
    }

    fn structure(&mut self, fields: impl FnOnce(&mut Self)) {
        let is_json = self.format == Format::Json;
        self.out.extend(is_json.then_some(b'{'));
        fields(self);
        self.out.extend(is_json.then_some(b'}'));
    }

    fn field(&mut self, name: &str, value: impl FnOnce(&mut Self)) {
        match self.format {
            Format::Json => {
                self.comma();
                self.put(&["\"", name, "\":"]);
                value(self);
            }
            Format::Query => {
                self.put(&["<", name, ">"]);
                value(self);
                self.put(&["</", name, ">"]);
            }
        }
    }

    fn comma(&mut self) {
        if !matches!(self.out.last(), Some(b'{' | b'[')) {
            self.out.push(b',');
        }
    }

    fn escaped(&mut self, text: &str) {
        if self.format == Format::Json {
            return serde_json::to_writer(&mut self.out, text).expect("a vector takes every text");
        }
        let mut written = 0;
        for (at, letter) in text.char_indices() {
            let escape = match letter {
                '&' => "&amp;",
                '<' => "&lt;",
                '>' => "&gt;",
                '"' => "&quot;",
                // A parser would turn it into a line feed, and the checksum would fail.
                '\r' => "&#xD;",
                _ if is_allowed(letter) => continue,
                _ => "\u{fffd}",
            };
            self.put(&[&text[written..at], escape]);
            written = at + letter.len_utf8();
        }
        self.put(&[&text[written..]]);
    }

    fn put(&mut self, parts: &[&str]) {
        for part in parts {
            self.out.extend_from_slice(part.as_bytes());
        }
    }
}

const PROLOGUE: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>";

impl AsRef<[u8]> for Writer {
    fn as_ref(&self) -> &[u8] {
        &self.out
    }
}
