//! A filter policy on exact values of attributes.
//!
//! A binding compares the bytes of one header value. That misses the elements of a `String.Array`, and a number that is spelled `5.0`
//! or `05`. For such a message the publishing node asks [`Filter::matches`].

use std::collections::HashSet;
use std::fmt::Display;

use serde_json::Value as Json;
use ticketrail_proto::v1::{self, header_value::Value};

use super::errors::invalid;
use super::topic_attributes::json_object;
use crate::error::{Error, Result};
use crate::limits::{FILTER_COMBINATIONS_MAX, FILTER_KEYS_MAX};

/// A value of a policy or an attribute. `None` is JSON's `null`, which only an array can contain.
type Exact = Option<Value>;

/// For each attribute, the values of which a message must have one.
#[derive(Debug)]
pub(super) struct Filter(Vec<(String, Vec<Exact>)>);

impl Filter {
    /// `None` for the empty policy, which lets all messages pass.
    pub(super) fn parse(policy: &str) -> Result<Option<Self>> {
        let policy = json_object("FilterPolicy", policy)?;
        if policy.len() > FILTER_KEYS_MAX {
            return Err(refusal(format_args!(
                "Filter policy can not have more than {FILTER_KEYS_MAX} keys"
            )));
        }
        let (mut keys, mut combinations) = (Vec::new(), 1);
        for (name, values) in policy {
            let values = match values {
                _ if name == "$or" => return Err(unsupported("`$or`")),
                Json::Array(values) if !values.is_empty() => values,
                Json::Object(_) => {
                    return Err(unsupported(format_args!(
                        "the nested policy under `{name}`"
                    )));
                }
                _ => {
                    return Err(refusal(format_args!(
                        "`{name}` must have an array of one or more values"
                    )));
                }
            };
            combinations *= values.len();
            if combinations > FILTER_COMBINATIONS_MAX {
                return Err(refusal(format_args!(
                    "Filter policy is too complex: its values make more than {FILTER_COMBINATIONS_MAX} combinations"
                )));
            }
            keys.push((
                name,
                values.iter().map(policy_value).collect::<Result<_>>()?,
            ));
        }
        Ok((!keys.is_empty()).then_some(Self(keys)))
    }

    /// The headers of a binding, for each way to choose one value of each attribute.
    pub(super) fn combinations(&self) -> Vec<Vec<v1::HeaderMatch>> {
        let mut all = vec![Vec::new()];
        for (name, values) in &self.0 {
            let with = |value: &Value| v1::HeaderMatch {
                key: name.clone(),
                value: Some(value.clone().into()),
            };
            let mut longer = Vec::new();
            for begun in &all {
                let choices = values.iter().flatten();
                longer.extend(choices.map(|value| [begun.as_slice(), &[with(value)]].concat()));
            }
            all = longer;
        }
        all
    }

    pub(super) fn matches(&self, message: &Offered<'_>) -> bool {
        self.0.iter().all(|(name, wanted)| {
            let attribute = message.0.iter().find(|(key, _)| key == name);
            attribute.is_some_and(|(_, values)| {
                wanted.iter().any(|value| values.contains(&encoded(value)))
            })
        })
    }
}

/// The values of each attribute of a message, as a policy means them. They are sets, since an array may be long.
pub(super) struct Offered<'a>(Vec<(&'a str, HashSet<Vec<u8>>)>);

impl<'a> Offered<'a> {
    pub(super) fn of(headers: &'a [v1::Header]) -> Self {
        let offered = |header: &'a v1::Header| {
            let values = respelled(header).unwrap_or_else(|| vec![value_of(header).cloned()]);
            (header.key.as_str(), values.iter().map(encoded).collect())
        };
        Self(headers.iter().map(offered).collect())
    }
}

/// Whether a message may match a policy, and yet none of its [`Filter::combinations`].
pub(super) fn escapes_bindings(headers: &[v1::Header]) -> bool {
    headers.iter().any(|header| respelled(header).is_some())
}

/// The bytes that a binding would compare.
fn encoded(value: &Exact) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(value) = value {
        value.encode(&mut bytes);
    }
    bytes
}

fn value_of(header: &v1::Header) -> Option<&Value> {
    header.value.as_ref()?.value.as_ref()
}

/// The values of an attribute, unless they are just the value of its header.
fn respelled(header: &v1::Header) -> Option<Vec<Exact>> {
    let stored = value_of(header)?;
    let number = match stored {
        Value::Text(text) if header.type_label == "String.Array" => {
            return Some(match serde_json::from_str(text).ok()? {
                Json::Array(elements) => elements.iter().filter_map(scalar).collect(),
                single => scalar(&single).into_iter().collect(),
            });
        }
        Value::Text(text) if header.type_label.starts_with("Number") => number(text)?,
        Value::Real(real) => number(&real.to_string())?,
        _ => return None,
    };
    (number != *stored).then(|| vec![Some(number)])
}

fn policy_value(value: &Json) -> Result<Exact> {
    let Json::Object(operator) = value else {
        return scalar(value)
            .ok_or_else(|| refusal("Match value must be String, number, true, false, or null"));
    };
    let mut operators = operator.iter();
    match (operators.next(), operators.next()) {
        (Some((name, operands)), None) => {
            match (name.as_str(), operands.as_array().map(Vec::as_slice)) {
                ("numeric", Some([equals, number @ Json::Number(_)])) if equals == "=" => {
                    policy_value(number)
                }
                ("numeric", _) => Err(unsupported("`numeric` with anything but `=`")),
                _ => Err(unsupported(format_args!("the operator `{name}`"))),
            }
        }
        _ => Err(refusal(
            "an object among the values must have exactly one operator",
        )),
    }
}

/// `None` for an array or an object.
fn scalar(value: &Json) -> Option<Exact> {
    Some(match value {
        Json::Null => None,
        Json::Bool(flag) => Some(Value::Boolean(*flag)),
        Json::String(text) => Some(Value::Text(text.clone())),
        Json::Number(number) => Some(match number.as_i64() {
            Some(integer) => Value::Integer(integer),
            None => whole_or_real(number.as_f64()?),
        }),
        Json::Array(_) | Json::Object(_) => return None,
    })
}

/// Reads a number as a policy's is read, so that both round alike. Attributes also have spellings that JSON lacks, such as `+.5`.
fn number(text: &str) -> Option<Value> {
    match (text.parse(), serde_json::from_str(text)) {
        (Ok(integer), _) => Some(Value::Integer(integer)),
        (_, Ok(real)) => Some(whole_or_real(real)),
        _ => text.parse().ok().map(whole_or_real),
    }
}

fn whole_or_real(real: f64) -> Value {
    match real.fract() == 0.0 && real.abs() < i64::MAX as f64 {
        true => Value::Integer(real as i64),
        false => Value::Real(real),
    }
}

fn refusal(why: impl Display) -> Error {
    invalid(format_args!("FilterPolicy: {why}"))
}

fn unsupported(what: impl Display) -> Error {
    refusal(format_args!(
        "{what} is not supported. Ticketrail filters by exact values of attributes, such as {{\"kind\": [\"paid\", \"sent\"]}}"
    ))
}
