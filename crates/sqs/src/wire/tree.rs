//! A parsed request. Its texts borrow from the request's bytes unless they have escapes.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;

use percent_encoding::percent_decode;
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use super::Format;
use super::params::Params;
use crate::error::{Error, Kind, Result, quoted};
use crate::limits::{DEPTH_MAX, VALUES_MAX};

/// The parameters of a request.
pub(crate) struct Tree<'a> {
    root: Node<'a>,
    format: Format,
}

#[derive(Debug)]
pub(super) enum Node<'a> {
    Null,
    Text(Cow<'a, str>),
    /// A number or a boolean of JSON.
    Scalar(String),
    List(Vec<Node<'a>>),
    /// An object of JSON, or the parameters of a form that share the start of their names, by the next part of these.
    Fields(BTreeMap<Cow<'a, str>, Node<'a>>),
}

impl<'a> Tree<'a> {
    pub(crate) fn json(body: &'a [u8]) -> Result<Self> {
        let body: &[u8] = if body.is_empty() { b"{}" } else { body };
        let (mut reader, values) = (serde_json::Deserializer::from_slice(body), Cell::new(0));
        let root = Json {
            values: &values,
            depth: 0,
        }
        .deserialize(&mut reader);
        match root.and_then(|root| reader.end().map(|()| root)) {
            Ok(root @ Node::Fields(_)) => Ok(Self {
                root,
                format: Format::Json,
            }),
            Ok(_) => Err(Error::new(
                Kind::SERIALIZATION,
                "The request must be a JSON object.",
            )),
            Err(error) => {
                let why = error.to_string();
                // Half of a surrogate pair is JSON, but no character.
                let kind = match why.contains("surrogate") || why.contains("end of hex escape") {
                    true => Kind::INVALID_MESSAGE_CONTENTS,
                    false => Kind::SERIALIZATION,
                };
                Err(Error::new(
                    kind,
                    format!("The JSON of the request cannot be read: {why}."),
                ))
            }
        }
    }

    /// Reads the query of a URL and a body as one form.
    pub(crate) fn form(query: &'a [u8], body: &'a [u8]) -> Result<Self> {
        let pairs = [query, body]
            .into_iter()
            .flat_map(|part| part.split(|byte| *byte == b'&'));
        let (mut root, mut values) = (Node::Null, 0);
        for pair in pairs.filter(|pair| !pair.is_empty()) {
            let mut halves = pair.splitn(2, |byte| *byte == b'=');
            let name = decoded(halves.next().unwrap_or_default())?;
            let value = decoded(halves.next().unwrap_or_default())?;
            let mut node = &mut root;
            for (depth, part) in name.split('.').enumerate() {
                if let Node::Null = node {
                    *node = Node::Fields(BTreeMap::new());
                }
                let Node::Fields(fields) = node else {
                    return Err(repeated(&name));
                };
                node = fields.entry(part.to_owned().into()).or_insert_with(|| {
                    values += 1;
                    Node::Null
                });
                if values > VALUES_MAX || depth > DEPTH_MAX {
                    return Err(malformed(TOO_MANY));
                }
            }
            match node {
                Node::Null => *node = Node::Text(value),
                // Some clients name the action both in the URL and in the body.
                Node::Text(earlier) if *earlier == value => {}
                _ => return Err(repeated(&name)),
            }
        }
        Ok(Self {
            root,
            format: Format::Query,
        })
    }

    pub(crate) fn params(&self) -> Params<'_> {
        Params {
            node: &self.root,
            format: self.format,
        }
    }
}

const TOO_MANY: &str = "it has more parameters than any operation takes";

fn decoded(encoded: &[u8]) -> Result<Cow<'_, str>> {
    let is_escape = |rest: &[u8]| matches!(rest, [high, low, ..] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit());
    if !encoded.split(|byte| *byte == b'%').skip(1).all(is_escape) {
        return Err(malformed("two hexadecimal digits must follow each %"));
    }
    let text = if encoded.contains(&b'+') {
        let spaced: Vec<u8> = encoded
            .iter()
            .map(|&byte| if byte == b'+' { b' ' } else { byte })
            .collect();
        percent_decode(&spaced)
            .decode_utf8()
            .map(|text| text.into_owned().into())
    } else {
        percent_decode(encoded).decode_utf8()
    };
    text.map_err(|_| malformed("its names and values must be UTF-8"))
}

fn repeated(name: &str) -> Error {
    malformed(&format!("the parameter {} has two values", quoted(name)))
}

fn malformed(why: &str) -> Error {
    Error::new(
        Kind::MALFORMED_QUERY,
        format!("The form of the request cannot be read: {why}."),
    )
}

/// Reads one value of JSON. Unlike `serde_json::Value`, it stops before a few bytes of input have become many of memory.
#[derive(Clone, Copy)]
struct Json<'c> {
    values: &'c Cell<usize>,
    depth: usize,
}

impl<'de> DeserializeSeed<'de> for Json<'_> {
    type Value = Node<'de>;

    fn deserialize<D: Deserializer<'de>>(mut self, reader: D) -> Result<Node<'de>, D::Error> {
        self.values.set(self.values.get() + 1);
        self.depth += 1;
        if self.values.get() > VALUES_MAX || self.depth > DEPTH_MAX {
            return Err(de::Error::custom(TOO_MANY));
        }
        reader.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Json<'_> {
    type Value = Node<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Node<'de>, E> {
        Ok(Node::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Node<'de>, E> {
        Ok(Node::Scalar(value.to_string()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Node<'de>, E> {
        Ok(Node::Scalar(value.to_string()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Node<'de>, E> {
        Ok(Node::Scalar(value.to_string()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Node<'de>, E> {
        Ok(Node::Scalar(value.to_string()))
    }

    fn visit_borrowed_str<E>(self, value: &'de str) -> Result<Node<'de>, E> {
        Ok(Node::Text(value.into()))
    }

    fn visit_str<E>(self, value: &str) -> Result<Node<'de>, E> {
        Ok(Node::Text(value.to_owned().into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Node<'de>, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(self)? {
            list.push(item);
        }
        Ok(Node::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Node<'de>, A::Error> {
        let mut fields = BTreeMap::new();
        while let Some((Node::Text(name), value)) = entries.next_entry_seed(self, self)? {
            fields.insert(name, value);
        }
        Ok(Node::Fields(fields))
    }
}
