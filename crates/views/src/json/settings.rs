//! Queue settings as JSON, with durations in seconds and enum values as words.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use ticketrail_client::{DeadLetterTarget, QueueSettings, RetryBackoff};

use super::seconds;
use crate::settings::{Field, SETTINGS, Setting, Word, written_name};

/// All settings, also those that are not set.
pub fn json(values: &QueueSettings) -> Value {
    let entry = |setting| (key(setting), get(setting, values));
    SETTINGS.iter().map(entry).collect()
}

/// Only the settings that have a value, as in a policy.
pub fn given(values: &QueueSettings) -> Value {
    let given = SETTINGS.iter().filter(|row| row.field.is_given(values));
    given.map(|row| (key(row), get(row, values))).collect()
}

/// The JSON key of a setting. The key of a duration ends in `_seconds`.
pub fn key(setting: &Setting) -> String {
    let name = written_name(setting.name);
    match setting.field {
        Field::Duration(_) | Field::DurationOrNone(_) => format!("{name}_seconds"),
        _ => name.to_owned(),
    }
}

/// Changes the setting whose key is `name`; null means the default. Returns its name in the proto file.
pub fn set(values: &mut QueueSettings, name: &str, value: Value) -> Result<&'static str, String> {
    let found = SETTINGS
        .iter()
        .find(|row| row.form.is_some() && key(row) == name);
    let setting = found.ok_or("a queue has no such setting that can be changed")?;
    match setting.field {
        Field::Duration(field) | Field::DurationOrNone(field) => {
            (field.set)(values, read(value)?.map(duration).transpose()?);
        }
        Field::Count(field) | Field::Size(field) => (field.set)(values, read(value)?),
        Field::CountOrNever(field) => (field.set)(values, read(value)?),
        Field::Rate(field) => (field.set)(values, read(value)?),
        Field::Switch(field) => (field.set)(values, read(value)?.unwrap_or_default()),
        Field::Choice(field, _, words) => {
            let number = read(value)?.map(|word: String| Word::number_of(words, &word));
            (field.set)(values, number.transpose()?.unwrap_or_default());
        }
        Field::Target => {
            values.dead_letter = read::<Target>(value)?.map(|target| DeadLetterTarget {
                exchange: target.exchange,
                routing_key: target.routing_key,
            });
        }
        Field::Backoff => {
            values.retry_backoff = read(value)?.map(Backoff::into_proto).transpose()?
        }
    }
    Ok(setting.name)
}

pub(super) fn get(setting: &Setting, values: &QueueSettings) -> Value {
    match setting.field {
        Field::Duration(field) | Field::DurationOrNone(field) => {
            seconds((field.get)(values).as_ref())
        }
        Field::Count(field) | Field::Size(field) => (field.get)(values).into(),
        Field::CountOrNever(field) => (field.get)(values).into(),
        Field::Rate(field) => (field.get)(values).into(),
        Field::Switch(field) => (field.get)(values).into(),
        Field::Choice(field, _, words) => Word::name_of(words, (field.get)(values))
            .unwrap_or(words[0].name)
            .into(),
        Field::Target => values.dead_letter.as_ref().map_or(
            Value::Null,
            |target| json!({ "exchange": target.exchange, "routing_key": target.routing_key }),
        ),
        Field::Backoff => values.retry_backoff.map_or(Value::Null, |backoff| {
            json!({
                "base_seconds": seconds(backoff.base.as_ref()),
                "factor": backoff.factor,
                "max_seconds": seconds(backoff.max.as_ref()),
                "jitter_percent": backoff.jitter_percent,
                "first_at_once": backoff.first_at_once,
            })
        }),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Target {
    #[serde(default)]
    exchange: String,
    routing_key: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Backoff {
    base_seconds: f64,
    factor: Option<f64>,
    max_seconds: Option<f64>,
    jitter_percent: Option<u32>,
    #[serde(default)]
    first_at_once: bool,
}

impl Backoff {
    fn into_proto(self) -> Result<RetryBackoff, String> {
        Ok(RetryBackoff {
            base: Some(duration(self.base_seconds)?),
            factor: self.factor,
            max: self.max_seconds.map(duration).transpose()?,
            jitter_percent: self.jitter_percent,
            first_at_once: self.first_at_once,
        })
    }
}

fn read<T: DeserializeOwned>(value: Value) -> Result<Option<T>, String> {
    serde_json::from_value(value).map_err(|error| error.to_string())
}

fn duration(seconds: f64) -> Result<prost_types::Duration, String> {
    let duration = std::time::Duration::try_from_secs_f64(seconds).ok();
    let duration = duration.and_then(|duration| duration.try_into().ok());
    duration.ok_or_else(|| format!("{seconds} is not a valid number of seconds"))
}
