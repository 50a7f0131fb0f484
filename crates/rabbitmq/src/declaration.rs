//! What the declarations of queues and exchanges share: arguments, and the labels that keep them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::error::{Inequivalent, Refusal};

/// The arguments of a declaration.
pub type Arguments = serde_json::Map<String, Value>;

/// The labels of a queue or an exchange.
pub type Labels = BTreeMap<String, String>;

/// The prefix of all labels that this crate writes and reads.
pub const LABEL_PREFIX: &str = "tr.amqp.";

/// Always set, so it also tells that the labels have a declaration.
const DURABLE: &str = "tr.amqp.durable";
const AUTO_DELETE: &str = "tr.amqp.auto_delete";
const ARGUMENTS: &str = "tr.amqp.arguments";

/// What to create for a declaration.
#[derive(Clone, Debug, PartialEq)]
pub struct Translation<Settings> {
    /// The settings of the queue or exchange.
    pub settings: Settings,
    /// The labels that keep the declaration.
    pub labels: Labels,
    /// The names of the unknown arguments. They are kept, and have no effect.
    pub ignored: Vec<String>,
}

pub(crate) fn to_labels(durable: bool, auto_delete: bool, arguments: &Arguments) -> Labels {
    let mut labels = Labels::from([(DURABLE.to_owned(), durable.to_string())]);
    set_flag(&mut labels, AUTO_DELETE, auto_delete);
    if !arguments.is_empty() {
        let mut json = Value::Object(arguments.clone());
        json.sort_all_objects();
        labels.insert(ARGUMENTS.to_owned(), json.to_string());
    }
    labels
}

/// What was given to [`to_labels`]. `None` if the labels have no declaration, or somebody has spoiled it.
pub(crate) fn from_labels(labels: &Labels) -> Option<(bool, bool, Arguments)> {
    let durable = labels.get(DURABLE)?.parse().ok()?;
    let arguments = match labels.get(ARGUMENTS) {
        Some(json) => serde_json::from_str(json).ok()?,
        None => Arguments::new(),
    };
    Some((durable, has_flag(labels, AUTO_DELETE), arguments))
}

pub(crate) fn set_flag(labels: &mut Labels, key: &str, is_set: bool) {
    if is_set {
        labels.insert(key.to_owned(), "true".to_owned());
    }
}

pub(crate) fn has_flag(labels: &Labels, key: &str) -> bool {
    labels.get(key).is_some_and(|text| text == "true")
}

/// Some releases write a table as a list of pairs.
pub(crate) fn table<'de, D: Deserializer<'de>>(from: D) -> Result<Arguments, D::Error> {
    match Value::deserialize(from)? {
        Value::Object(table) => Ok(table),
        Value::Null => Ok(Arguments::new()),
        pairs => Vec::<(String, Value)>::deserialize(pairs)
            .map(Arguments::from_iter)
            .map_err(|_| Error::custom("expected an object of keys and values")),
    }
}

/// Reads an argument that may be absent. `convert` returns `None` for a value that is not as `expected` says.
pub(crate) fn read<'a, T>(
    arguments: &'a Arguments,
    name: &'static str,
    expected: &str,
    convert: impl FnOnce(&'a Value) -> Option<T>,
) -> Result<Option<T>, Refusal> {
    let convert = |value| convert(value).ok_or_else(|| Refusal::must_be(name, expected, value));
    arguments.get(name).map(convert).transpose()
}

pub(crate) fn text<'a>(
    arguments: &'a Arguments,
    name: &'static str,
) -> Result<Option<&'a str>, Refusal> {
    read(arguments, name, "a string", Value::as_str)
}

pub(crate) fn number(
    arguments: &Arguments,
    name: &'static str,
    range: RangeInclusive<u64>,
) -> Result<Option<u64>, Refusal> {
    let expected = match (range.start(), *range.end()) {
        (min, u64::MAX) => format!("an integer of at least {min}"),
        (min, max) => format!("an integer from {min} to {max}"),
    };
    read(arguments, name, &expected, |value| {
        value.as_u64().filter(|number| range.contains(number))
    })
}

pub(crate) fn check_same(
    name: &'static str,
    received: &Arguments,
    current: &Arguments,
) -> Result<(), Inequivalent> {
    Inequivalent::check(
        name,
        received.get(name).cloned(),
        current.get(name).cloned(),
    )
}
