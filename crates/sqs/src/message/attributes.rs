//! The attributes of a message: their rules, and their checksum.

use bytes::Bytes;
use md5::{Digest, Md5};

use crate::error::{Error, Result, quoted};
use crate::limits::{ATTRIBUTE_NAME_BYTES_MAX, NUMBER_DIGITS_MAX};
use crate::wire::{Params, Writer, hex, is_allowed_text};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Attribute {
    pub(crate) name: String,
    /// `String`, `Number` or `Binary`, perhaps with a dot and a label.
    pub(crate) data_type: String,
    pub(crate) value: Value,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Text(String),
    Binary(Bytes),
}

/// Attributes with distinct names, in the order of these.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attributes(pub(super) Vec<Attribute>);

impl Attributes {
    /// Checks each attribute that a sender gives, but not their number.
    pub(crate) fn read(entries: Vec<(&str, Params<'_>)>) -> Result<Self> {
        let mut attributes = Self::default();
        for (name, value) in entries {
            if let Some(why) = wrong_with_name(name) {
                let name = quoted(name);
                return Err(Error::invalid(format!(
                    "The message attribute name '{name}' is invalid. {why}."
                )));
            }
            attributes.add(Attribute::read(name, value)?);
        }
        Ok(attributes)
    }

    /// Adds an attribute unless one has its name.
    pub(crate) fn add(&mut self, attribute: Attribute) {
        if let Err(place) = self.0.binary_search_by(|one| one.name.cmp(&attribute.name)) {
            self.0.insert(place, attribute);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Attribute> {
        self.0.iter()
    }

    pub(crate) fn retain(&mut self, keep: impl FnMut(&Attribute) -> bool) {
        self.0.retain(keep);
    }

    /// What they count towards the size of their message.
    pub(crate) fn bytes(&self) -> usize {
        let bytes =
            |one: &Attribute| one.name.len() + one.data_type.len() + one.value.bytes().len();
        self.iter().map(bytes).sum()
    }

    /// The checksum, as Amazon's guide defines it under "Calculating the MD5 message digest for message attributes".
    pub(crate) fn md5(&self) -> Option<String> {
        if self.is_empty() {
            return None;
        }
        let mut md5 = Md5::new();
        let with_length = |md5: &mut Md5, bytes: &[u8]| {
            md5.update((bytes.len() as u32).to_be_bytes());
            md5.update(bytes);
        };
        for attribute in self.iter() {
            with_length(&mut md5, attribute.name.as_bytes());
            with_length(&mut md5, attribute.data_type.as_bytes());
            md5.update(match attribute.value {
                Value::Text(_) => [1],
                Value::Binary(_) => [2],
            });
            with_length(&mut md5, attribute.value.bytes());
        }
        Some(hex(&md5.finalize()))
    }

    /// Writes them into a received message, with their checksum.
    pub(crate) fn write(&self, answer: &mut Writer) {
        let Some(md5) = self.md5() else { return };
        answer.text("MD5OfMessageAttributes", &md5);
        let entries = self.iter().map(|one| (&one.name, one));
        answer.map(
            "MessageAttributes",
            "MessageAttribute",
            ("Name", "Value"),
            entries,
            |answer, one| {
                match &one.value {
                    Value::Text(text) => answer.text("StringValue", text),
                    Value::Binary(bytes) => answer.binary("BinaryValue", bytes),
                }
                answer.text("DataType", &one.data_type);
            },
        );
    }
}

impl Attribute {
    pub(crate) fn text(name: &str, text: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            data_type: "String".to_owned(),
            value: Value::Text(text.into()),
        }
    }

    /// Reads and checks a type and a value.
    pub(crate) fn read(name: &str, params: Params<'_>) -> Result<Self> {
        let wrong = |why: &str| Error::invalid(format!("The message attribute '{name}' {why}."));
        for (json, form) in [
            ("StringListValues", "StringListValue"),
            ("BinaryListValues", "BinaryListValue"),
        ] {
            if !params.list(json, form)?.is_empty() {
                return Err(wrong("has a list of values, which SQS does not support"));
            }
        }
        let data_type = params.text("DataType")?.unwrap_or_default();
        let text = params.text("StringValue")?.filter(|text| !text.is_empty());
        let bytes = params
            .binary("BinaryValue")?
            .filter(|bytes| !bytes.is_empty());
        let value = match (text, bytes) {
            (Some(_), Some(_)) => {
                return Err(wrong("must have only one of StringValue and BinaryValue"));
            }
            (None, Some(bytes)) => Value::Binary(bytes.into()),
            (text, None) => Value::Text(text.unwrap_or_default().to_owned()),
        };
        match wrong_with_value(data_type, &value) {
            Some(why) => Err(wrong(why)),
            None => Ok(Self {
                name: name.to_owned(),
                data_type: data_type.to_owned(),
                value,
            }),
        }
    }
}

impl Value {
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Binary(bytes) => bytes,
        }
    }
}

/// A type without its label.
pub(super) fn base_of(data_type: &str) -> &str {
    data_type.split('.').next().unwrap_or(data_type)
}

pub(super) fn wrong_with_name(name: &str) -> Option<&'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
    let begins_with = |prefix: &str| {
        name.get(..prefix.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(prefix))
    };
    Some(if !name.bytes().all(is_allowed) {
        "Attribute name can contain A-Z, a-z, 0-9, underscore (_), hyphen (-), and period (.) characters"
    } else if !(1..=ATTRIBUTE_NAME_BYTES_MAX).contains(&name.len()) {
        "Attribute name must have 1 to 255 characters"
    } else if name.split('.').any(str::is_empty) {
        "Attribute name must not start or end with a period, or have two in a row"
    } else if begins_with("AWS.") || begins_with("Amazon.") {
        "The prefixes 'AWS.' and 'Amazon.' are reserved"
    } else {
        return None;
    })
}

pub(super) fn wrong_with_value(data_type: &str, value: &Value) -> Option<&'static str> {
    Some(match (base_of(data_type), value) {
        (base, _) if !matches!(base, "String" | "Number" | "Binary") => {
            "has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String"
        }
        _ if data_type.len() > ATTRIBUTE_NAME_BYTES_MAX || !is_allowed_text(data_type) => {
            "must have a type of at most 255 bytes, without control characters"
        }
        _ if value.bytes().is_empty() => "must contain a non-empty value",
        ("Binary", Value::Binary(_)) => return None,
        ("Binary", Value::Text(_)) => "with type 'Binary' must use the field BinaryValue",
        (_, Value::Binary(_)) => "with type 'String' or 'Number' must use the field StringValue",
        ("Number", Value::Text(text)) if !is_number(text) => {
            "must be a number of up to 38 digits, between 10^-128 and 10^126"
        }
        (_, Value::Text(text)) if !is_allowed_text(text) => {
            "contains characters that SQS does not allow; send it as Binary"
        }
        _ => return None,
    })
}

fn is_number(text: &str) -> bool {
    let mantissa = text.split(['e', 'E']).next().unwrap_or(text);
    let significant = mantissa.trim_matches(['+', '-', '0', '.']);
    let digits = significant.bytes().filter(u8::is_ascii_digit).count();
    let is_in_range = |number: f64| match digits {
        0 => number == 0.0,
        _ => (1e-128..=1e126).contains(&number.abs()),
    };
    digits <= NUMBER_DIGITS_MAX && text.parse().is_ok_and(is_in_range)
}
