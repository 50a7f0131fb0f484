//! The JSON object in the body of a request, read into AMQP's types.
//!
//! As in RabbitMQ, the content type does not matter, unknown fields are ignored, and flags and numbers may come as strings.

use std::future::ready;

use serde_json::{Map, Value as Json};
use ticketrail_broker::{CallBudgets, CallKind, MessageShare, Problem};
use ticketrail_gateway::http::{NoBody, RequestBody, read_body};

use super::limits::{
    FIELDS_BYTES_MAX, PAYLOAD_GROWTH_MAX, STRUCTURE_BYTES_MAX, STRUCTURE_GROWTH_MAX,
};
use super::request::Request;
use crate::exception::patiently;
use crate::limits::NESTING_MAX;
use crate::wire::{Array, ShortString, Table, Value};

/// Each field can be read once. Null counts as absent.
pub(super) struct Fields {
    object: Map<String, Json>,
    _share: Option<MessageShare>,
}

impl Request<'_> {
    /// Reads the body, which counts against the node's budgets until the result is dropped. Only a body that `publishes` may be large.
    pub(super) async fn fields(
        &self,
        body: RequestBody,
        publishes: bool,
    ) -> Result<Fields, Problem> {
        let (kind, payload_bytes) = match publishes {
            true => (CallKind::Publish, self.api.gateway.limits.body_bytes_max),
            false => (CallKind::Topology, 0),
        };
        let bytes_max = FIELDS_BYTES_MAX + PAYLOAD_GROWTH_MAX * payload_bytes;
        let admission = self.broker.admission();
        let read = read_body(body, bytes_max, publishes, admission).await;
        let (json, _arriving) = read.map_err(|why| no_body(why, bytes_max))?;
        let structure = structure_bytes(&json);
        if structure > STRUCTURE_BYTES_MAX {
            let must = format!("JSON with at most {STRUCTURE_BYTES_MAX} bytes beside its strings");
            return Err(Problem::invalid_field("body", must));
        }
        let budgets = CallBudgets::new(admission, kind, Some(&self.connection.publish));
        let parsed_bytes = json.len() + structure * STRUCTURE_GROWTH_MAX;
        let share = patiently(|_| ready(budgets.try_take(parsed_bytes))).await?;
        let object = match json.is_empty() {
            true => Ok(None),
            false => serde_json::from_slice::<Option<Map<String, Json>>>(&json),
        };
        let not_json = |why| Problem::invalid_field("body", format!("a JSON object: {why}"));
        Ok(Fields {
            object: object.map_err(not_json)?.unwrap_or_default(),
            _share: share,
        })
    }
}

impl Fields {
    pub(super) fn take(&mut self, name: &str) -> Option<Json> {
        self.object.remove(name).filter(|value| !value.is_null())
    }

    pub(super) fn text(&mut self, name: &str) -> Result<Option<String>, Problem> {
        self.read(name, "a string", |value| match value {
            Json::String(text) => Some(text),
            _ => None,
        })
    }

    pub(super) fn required_text(&mut self, name: &str) -> Result<String, Problem> {
        self.text(name)?.ok_or_else(|| missing(name))
    }

    pub(super) fn short(&mut self, name: &str) -> Result<Option<ShortString>, Problem> {
        self.text(name)?.map(|text| short(&text, name)).transpose()
    }

    /// An absent flag is false.
    pub(super) fn flag(&mut self, name: &str) -> Result<bool, Problem> {
        let flag = self.read(name, "true or false", |value| match value {
            Json::String(text) => text.parse::<bool>().ok(),
            other => other.as_bool(),
        });
        Ok(flag?.unwrap_or(false))
    }

    pub(super) fn number(&mut self, name: &str) -> Result<Option<u64>, Problem> {
        self.read(name, "a whole number, from 0", |value| match value {
            Json::String(text) => text.parse::<u64>().ok(),
            other => other.as_u64(),
        })
    }

    pub(super) fn byte(&mut self, name: &str) -> Result<Option<u8>, Problem> {
        let narrow = |number: u64| {
            u8::try_from(number).map_err(|_| Problem::invalid_field(name, "at most 255"))
        };
        self.number(name)?.map(narrow).transpose()
    }

    /// The fields of an inner object.
    pub(super) fn inner(&mut self, name: &str) -> Result<Self, Problem> {
        Ok(Self {
            object: self.map(name)?.unwrap_or_default(),
            _share: None,
        })
    }

    pub(super) fn table(&mut self, name: &str) -> Result<Option<Table>, Problem> {
        let object = self.map(name)?;
        object.map(|object| table(object, name, 1)).transpose()
    }

    /// Erlang and PHP write an empty object as `[]`.
    fn map(&mut self, name: &str) -> Result<Option<Map<String, Json>>, Problem> {
        self.read(name, "an object", |value| match value {
            Json::Object(object) => Some(object),
            Json::Array(items) if items.is_empty() => Some(Map::new()),
            _ => None,
        })
    }

    fn read<T>(
        &mut self,
        name: &str,
        must: &str,
        convert: impl FnOnce(Json) -> Option<T>,
    ) -> Result<Option<T>, Problem> {
        let checked = |value| convert(value).ok_or_else(|| Problem::invalid_field(name, must));
        self.take(name).map(checked).transpose()
    }
}

pub(super) fn missing(name: &str) -> Problem {
    Problem::invalid_field(name, "given")
}

/// A name or a key. `field` is for the error.
pub(super) fn short(text: &str, field: &str) -> Result<ShortString, Problem> {
    ShortString::new(text.to_owned())
        .ok_or_else(|| Problem::invalid_field(field, "at most 255 bytes"))
}

/// Converts an object whose values are inside `depth` tables and arrays.
fn table(object: Map<String, Json>, field: &str, depth: usize) -> Result<Table, Problem> {
    let mut entries = Vec::new();
    for (key, json) in object {
        let too_long = || Problem::invalid_field(field, "without names of over 255 bytes");
        let key = ShortString::new(key).ok_or_else(too_long)?;
        entries.push((key, value(json, field, depth)?));
    }
    Ok(Table::from_iter(entries))
}

fn value(json: Json, field: &str, depth: usize) -> Result<Value, Problem> {
    Ok(match json {
        Json::Array(_) | Json::Object(_) if depth == NESTING_MAX => {
            let must = format!("nested at most {NESTING_MAX} deep");
            return Err(Problem::invalid_field(field, must));
        }
        Json::Null => Value::Null,
        Json::Bool(flag) => Value::Bool(flag),
        Json::Number(number) => match number.as_i64() {
            Some(whole) => Value::I64(whole),
            None => Value::F64(number.as_f64().unwrap_or_default()),
        },
        Json::String(text) => Value::String(text.into()),
        Json::Array(items) => {
            let items = items.into_iter().map(|item| value(item, field, depth + 1));
            Value::Array(items.collect::<Result<Array, Problem>>()?)
        }
        Json::Object(object) => Value::Table(table(object, field, depth + 1)?),
    })
}

/// The bytes that are neither spaces nor inside strings. They bound the number of values, each of which is far larger in memory.
fn structure_bytes(json: &[u8]) -> usize {
    let (mut count, mut is_in_string, mut is_escaped) = (0, false, false);
    for &byte in json {
        count += usize::from(!is_in_string && !byte.is_ascii_whitespace());
        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = is_in_string && byte == b'\\' && !is_escaped;
    }
    count
}

fn no_body(why: NoBody, bytes_max: usize) -> Problem {
    match why {
        NoBody::TooLarge => Problem::invalid_field("body", format!("at most {bytes_max} bytes")),
        NoBody::Unreadable(why) => Problem::invalid_field("body", format!("readable: {why}")),
        NoBody::Interrupted(problem) | NoBody::Late(problem) => problem,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_string_counts_as_one_byte_of_structure_whatever_it_holds() {
        for (json, bytes) in [
            (r#"{ "a": [1, 2] }"#, 9),
            (r#"["[1,2]\"[3]", 4]"#, 5),
            (r#"["\\", 4]"#, 5),
        ] {
            assert_eq!(structure_bytes(json.as_bytes()), bytes, "{json}");
        }
    }
}
