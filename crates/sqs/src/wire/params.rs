//! Reading the parameters of a request by their names and types.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::Format;
use super::text::{is_plain_name, page_start};
use super::tree::Node;
use crate::error::{Error, Kind, Result, quoted};
use crate::limits::BATCH_ENTRIES_MAX;

/// A request, or a part of it such as an entry of a batch. A name in a form may have dots, as `Tags.member` has.
#[derive(Clone, Copy)]
pub(crate) struct Params<'a> {
    pub(super) node: &'a Node<'a>,
    pub(super) format: Format,
}

impl<'a> Params<'a> {
    pub(crate) fn has(self, name: &str) -> bool {
        self.get(name).is_some()
    }

    pub(crate) fn text(self, name: &str) -> Result<Option<&'a str>> {
        self.get(name).map(|value| value.as_text(name)).transpose()
    }

    /// A text that is neither absent nor empty.
    pub(crate) fn required(self, name: &str) -> Result<&'a str> {
        let text = self.text(name)?.filter(|text| !text.is_empty());
        text.ok_or_else(|| Error::missing(name))
    }

    pub(crate) fn integer(self, name: &str, range: RangeInclusive<u32>) -> Result<Option<u32>> {
        let text: &str = match self.get(name).map(|value| value.node) {
            None => return Ok(None),
            Some(Node::Text(text)) => text,
            Some(Node::Scalar(text)) => text,
            Some(_) => return Err(self.must_be(name, "a number")),
        };
        let number = text.parse().ok().filter(|number| range.contains(number));
        number.map(Some).ok_or_else(|| {
            let why = format!("{name} must be >= {} and <= {}", range.start(), range.end());
            Error::invalid_value(name, text, why)
        })
    }

    pub(crate) fn binary(self, name: &str) -> Result<Option<Vec<u8>>> {
        let decode = |text| {
            STANDARD
                .decode(text)
                .map_err(|_| self.must_be(name, "base64"))
        };
        self.text(name)?.map(decode).transpose()
    }

    /// An absent list is empty.
    pub(crate) fn list(self, json: &str, form: &str) -> Result<Vec<Self>> {
        let name = self.choose(json, form);
        // Some clients of SQS, such as kombu, write the name of JSON into their forms. SNS's names contain it already.
        let list = self
            .get(name)
            .or_else(|| self.get(json).filter(|_| !form.contains('.')));
        let is_number = |key: &str| key.starts_with(|letter: char| letter.is_ascii_digit());
        match (list.map(|list| list.node), self.format) {
            (None, _) => Ok(Vec::new()),
            (Some(Node::List(items)), _) => Ok(items.iter().map(|item| self.at(item)).collect()),
            (Some(Node::Text(text)), Format::Query) if text.is_empty() => Ok(Vec::new()),
            // Amazon's examples write a single item without its number.
            (Some(item @ Node::Text(_)), Format::Query) => Ok(vec![self.at(item)]),
            (Some(item @ Node::Fields(fields)), Format::Query)
                if !fields.keys().any(|key| is_number(key)) =>
            {
                Ok(vec![self.at(item)])
            }
            (Some(Node::Fields(fields)), Format::Query) => {
                let mut items = Vec::with_capacity(fields.len());
                for (number, item) in fields {
                    let number = number
                        .parse::<u32>()
                        .map_err(|_| self.must_be(name, "followed by numbers"))?;
                    items.push((number, self.at(item)));
                }
                items.sort_by_key(|(number, _)| *number);
                Ok(items.into_iter().map(|(_, item)| item).collect())
            }
            (Some(_), _) => Err(self.must_be(name, "a list")),
        }
    }

    pub(crate) fn texts(self, json: &str, form: &str) -> Result<Vec<&'a str>> {
        let items = self.list(json, form)?.into_iter();
        items
            .map(|item| item.as_text(self.choose(json, form)))
            .collect()
    }

    /// An absent map is empty. In a form, each entry has the parameters `key` and `value`.
    pub(crate) fn map(
        self,
        json: &str,
        form: &str,
        (key, value): (&str, &str),
    ) -> Result<Vec<(&'a str, Self)>> {
        if self.format == Format::Json {
            return match self.get(json).map(|map| map.node) {
                None => Ok(Vec::new()),
                // PHP encodes an empty map so.
                Some(Node::List(items)) if items.is_empty() => Ok(Vec::new()),
                Some(Node::Fields(fields)) => Ok(fields
                    .iter()
                    .map(|(key, value)| (&**key, self.at(value)))
                    .collect()),
                Some(_) => Err(self.must_be(json, "an object")),
            };
        }
        let mut keys = BTreeSet::new();
        let entry = |entry: Self| {
            let missing = |part| Error::missing(&format!("{form}.N.{part}"));
            let key = entry.text(key)?.ok_or_else(|| missing(key))?;
            if !keys.insert(key) {
                return Err(Error::invalid_value(form, key, "It appears twice"));
            }
            Ok((key, entry.get(value).ok_or_else(|| missing(value))?))
        };
        self.list(json, form)?.into_iter().map(entry).collect()
    }

    pub(crate) fn text_map(
        self,
        json: &str,
        form: &str,
        names: (&str, &str),
    ) -> Result<Vec<(&'a str, &'a str)>> {
        let entries = self.map(json, form, names)?.into_iter();
        entries
            .map(|(key, value)| Ok((key, value.as_text(key)?)))
            .collect()
    }

    /// The entries of a batch, each with its id.
    pub(crate) fn batch(self, json: &str, form: &str) -> Result<Vec<(&'a str, Self)>> {
        let entries = self.list(json, form)?;
        let count = entries.len();
        if count == 0 {
            let entry = form.split('.').next().unwrap_or(form);
            let message = format!("There should be at least one {entry} in the request.");
            return Err(Error::new(Kind::EMPTY_BATCH, message));
        }
        if count > BATCH_ENTRIES_MAX as usize {
            let message = format!(
                "Maximum number of entries per request are {BATCH_ENTRIES_MAX}. You have sent {count}."
            );
            return Err(Error::new(Kind::TOO_MANY_ENTRIES, message));
        }
        let mut batch: Vec<(&str, Self)> = Vec::with_capacity(count);
        for entry in entries {
            let id = entry.text("Id")?.ok_or_else(|| Error::missing("Id"))?;
            if !is_plain_name(id) {
                let message = "A batch entry id can only contain alphanumeric characters, hyphens and underscores. \
                    It can be at most 80 letters long.";
                return Err(Error::new(Kind::INVALID_ENTRY_ID, message));
            }
            if batch.iter().any(|(earlier, _)| *earlier == id) {
                return Err(Error::new(
                    Kind::IDS_NOT_DISTINCT,
                    format!("Id {id} repeated."),
                ));
            }
            batch.push((id, entry));
        }
        Ok(batch)
    }

    /// The name after which the requested page begins.
    pub(crate) fn page_start(self) -> Result<Option<String>> {
        let token = self.text("NextToken")?.filter(|token| !token.is_empty());
        let start =
            |token| page_start(token).ok_or_else(|| Error::invalid("Invalid NextToken value."));
        token.map(start).transpose()
    }

    fn get(self, name: &str) -> Option<Self> {
        let mut node = self.node;
        for part in name.split('.') {
            let Node::Fields(fields) = node else {
                return None;
            };
            node = fields.get(part)?;
        }
        (!matches!(node, Node::Null)).then(|| self.at(node))
    }

    fn at(self, node: &'a Node<'a>) -> Self {
        Self { node, ..self }
    }

    fn as_text(self, name: &str) -> Result<&'a str> {
        match self.node {
            Node::Text(text) => Ok(text),
            _ => Err(self.must_be(name, "a string")),
        }
    }

    fn choose<T>(self, json: T, form: T) -> T {
        match self.format {
            Format::Json => json,
            Format::Query => form,
        }
    }

    fn must_be(self, name: &str, what: &str) -> Error {
        let kind = self.choose(Kind::SERIALIZATION, Kind::INVALID_PARAMETER_VALUE);
        Error::new(
            kind,
            format!("The parameter {} must be {what}.", quoted(name)),
        )
    }
}
