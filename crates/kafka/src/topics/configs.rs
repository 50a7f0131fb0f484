//! A topic's settings as those of its stream. Retention is the stream's own, and all else is kept in labels.

use std::collections::BTreeMap;

use ticketrail_broker::limits::RECORD_BYTES_MAX;
use ticketrail_broker::{BatchRules, StreamShape};
use ticketrail_core::Labels;
use ticketrail_core::limits::{AGE_MS_MAX, AGE_MS_MIN};

use super::table::{
    AFTER_MAX, BEFORE_MAX, CONFIGS, Config, DIFFERENCE_MAX, DROPPED, LOG_APPEND_TIME,
    MAX_MESSAGE_BYTES, MAX_MESSAGE_BYTES_DEFAULT, RETENTION_BYTES, RETENTION_MS, Support,
    TIMESTAMP_TYPE, Values,
};
use crate::call::{Call, NOTICES};
use crate::error::{Code, Error};
use crate::limits::CONFIG_VALUE_BYTES_MAX;
use crate::wire::{ConfigEdit, ConfigValue};

const LABEL_PREFIX: &str = "tr.kafka.";

// The operations of IncrementalAlterConfigs.
pub(super) const SET: i8 = 0;
pub(super) const DELETE: i8 = 1;
pub(super) const APPEND: i8 = 2;
pub(super) const SUBTRACT: i8 = 3;

/// The settings of a topic that concern a new batch.
pub(crate) fn batch_rules(labels: &Labels) -> BatchRules {
    let number = |name| label(labels, name)?.parse::<i64>().ok();
    let bytes_max = number(MAX_MESSAGE_BYTES).and_then(|it| it.try_into().ok());
    let bound = |name| number(name).or(number(DIFFERENCE_MAX)).unwrap_or(i64::MAX);
    BatchRules {
        bytes_max: bytes_max
            .unwrap_or(MAX_MESSAGE_BYTES_DEFAULT)
            .min(RECORD_BYTES_MAX),
        has_log_append_time: label(labels, TIMESTAMP_TYPE) == Some(LOG_APPEND_TIME),
        past_ms_max: bound(BEFORE_MAX),
        future_ms_max: bound(AFTER_MAX),
    }
}

/// The settings of topics, with this node's default.
#[derive(Clone, Copy)]
pub(crate) struct Configs {
    pub(super) default_age_ms: Option<u64>,
}

/// A setting as it is shown.
pub(crate) struct Shown {
    pub(crate) config: &'static Config,
    /// `None` if the topic has the default.
    pub(crate) own: Option<String>,
    pub(crate) default: String,
}

/// Checked changes of a topic's settings.
pub(crate) struct Changes {
    /// `None` restores the default.
    values: BTreeMap<&'static str, Option<String>>,
    default_age_ms: Option<u64>,
}

impl Configs {
    pub(crate) fn of(call: &Call) -> Self {
        Self {
            default_age_ms: call
                .settings()
                .default_retention
                .map(|it| it.as_millis() as u64),
        }
    }

    /// The shape of a topic that has no settings of its own.
    pub(crate) fn default_shape(self, partitions: u64) -> StreamShape {
        StreamShape {
            partitions,
            max_age_ms: self.default_age_ms,
            max_bytes: None,
        }
    }

    /// All settings of a topic.
    pub(crate) fn show(self, shape: StreamShape, labels: &Labels) -> Vec<Shown> {
        let show = |config: &'static Config| {
            let default = retention(self.default_shape(1), config.name)
                .unwrap_or_else(|| config.default.to_owned());
            // Labels and retention can also be changed over other protocols. Only what is in force is shown.
            let asked = label(labels, config.name).and_then(|it| read(config, it).ok());
            let asked = asked.filter(|it| with_value(shape, config.name, it) == shape);
            let own = asked.or_else(|| retention(shape, config.name).filter(|it| *it != default));
            Shown {
                config,
                own,
                default,
            }
        };
        let is_shown = |it: &Shown| it.own.is_some() || !DROPPED.contains(&it.config.name);
        CONFIGS.iter().map(show).filter(is_shown).collect()
    }

    /// The changes that set these values, and restore the defaults of all other settings.
    pub(crate) fn replace(self, values: Vec<ConfigValue>) -> Result<Changes, Error> {
        let set = |ConfigValue { name, value }| ConfigEdit {
            name,
            operation: SET,
            value,
        };
        let mut changes = self.edit(values.into_iter().map(set).collect())?;
        for config in CONFIGS {
            changes.values.entry(config.name).or_default();
        }
        Ok(changes)
    }

    /// The changes that leave all other settings as they are.
    pub(crate) fn edit(self, edits: Vec<ConfigEdit>) -> Result<Changes, Error> {
        let mut values = BTreeMap::new();
        for edit in edits {
            let refuse = |code, why: &str| Error::new(code, format!("`{:.100}` {why}", edit.name));
            let config = CONFIGS.iter().find(|it| it.name == edit.name);
            let config = config.ok_or_else(|| {
                refuse(
                    Code::InvalidConfig,
                    "is not a setting of a topic in Kafka 3 or 4; leave it out",
                )
            })?;
            let value = Self::value_after(config, &edit).map_err(|why| {
                NOTICES.once(&format!("the topic setting `{}` {why}", config.name));
                refuse(Code::InvalidConfig, &why)
            })?;
            if values.insert(config.name, value).is_some() {
                return Err(refuse(Code::InvalidRequest, "is named twice; name it once"));
            }
        }
        Ok(Changes {
            values,
            default_age_ms: self.default_age_ms,
        })
    }

    fn value_after(config: &Config, edit: &ConfigEdit) -> Result<Option<String>, String> {
        let text = match (edit.operation, edit.value.as_deref(), config.values) {
            (DELETE, ..) => return Ok(None),
            (_, None, _) => return Err("needs a value".into()),
            // Every list has its default, which is at most one word.
            (SET, Some(text), _) | (APPEND, Some(text), Values::List) => text,
            (SUBTRACT, Some(text), Values::List) => {
                match text.split(',').any(|it| it.trim() == config.default) {
                    true => "",
                    false => config.default,
                }
            }
            _ => return Err("can only be set or deleted".into()),
        };
        read(config, text.trim()).map(Some)
    }
}

impl Changes {
    pub(crate) fn apply(&self, mut shape: StreamShape) -> StreamShape {
        for (name, value) in &self.values {
            match (*name, value) {
                (_, Some(value)) => shape = with_value(shape, name, value),
                (RETENTION_MS, None) => shape.max_age_ms = self.default_age_ms,
                (RETENTION_BYTES, None) => shape.max_bytes = None,
                _ => {}
            }
        }
        shape
    }

    /// The first retention that these changes set, and whose value `in_effect` differs from the one `asked`, with that value.
    pub(super) fn overridden(
        &self,
        asked: StreamShape,
        in_effect: StreamShape,
    ) -> Option<(&'static str, String)> {
        let is_set = |name: &&str| matches!(self.values.get(*name), Some(Some(_)));
        let mut set = [RETENTION_MS, RETENTION_BYTES].into_iter().filter(is_set);
        let name = set.find(|name| retention(asked, name) != retention(in_effect, name))?;
        Some((name, retention(in_effect, name)?))
    }

    /// The labels to set, and those to remove. Retention gets a label only if the stream's settings would not tell what was asked for.
    pub(crate) fn labels(&self) -> (BTreeMap<String, String>, Vec<String>) {
        let default = StreamShape {
            partitions: 1,
            max_age_ms: self.default_age_ms,
            max_bytes: None,
        };
        let (shape, mut set, mut remove) = (self.apply(default), BTreeMap::new(), Vec::new());
        for (name, value) in &self.values {
            let key = format!("{LABEL_PREFIX}{name}");
            let is_evident = retention(shape, name) == *value && retention(default, name) != *value;
            match value {
                Some(value) if !is_evident => set.extend([(key, value.clone())]),
                _ => remove.push(key),
            }
        }
        (set, remove)
    }
}

fn label<'a>(labels: &'a Labels, name: &str) -> Option<&'a str> {
    let found = labels
        .iter()
        .find(|(key, _)| key.strip_prefix(LABEL_PREFIX) == Some(name));
    found.map(|(_, text)| text)
}

fn read(config: &Config, text: &str) -> Result<String, String> {
    let value = config
        .values
        .read(text)
        .map_err(|must| format!("must be {must}"))?;
    match config.support {
        Support::OnlyDefault(why) if value != config.default => {
            Err(format!("must be \"{}\": {why}", config.default))
        }
        _ if value.len() > CONFIG_VALUE_BYTES_MAX => {
            Err(format!("must have at most {CONFIG_VALUE_BYTES_MAX} bytes"))
        }
        _ => Ok(value),
    }
}

/// The value of a setting, if it is one of retention.
fn retention(shape: StreamShape, name: &str) -> Option<String> {
    let limit = match name {
        RETENTION_MS => shape.max_age_ms,
        RETENTION_BYTES => shape.max_bytes.map(|it| it.div_ceil(shape.partitions)),
        _ => return None,
    };
    Some(
        limit
            .and_then(|it| i64::try_from(it).ok())
            .unwrap_or(-1)
            .to_string(),
    )
}

/// Kafka keeps at least what retention says. So a limit that a stream cannot have becomes the next larger one, or none.
fn with_value(mut shape: StreamShape, name: &str, value: &str) -> StreamShape {
    let limit = value.parse::<u64>().ok();
    match name {
        RETENTION_MS => {
            shape.max_age_ms = limit
                .map(|it| it.max(AGE_MS_MIN))
                .filter(|it| *it <= AGE_MS_MAX)
        }
        RETENTION_BYTES => {
            shape.max_bytes = limit.and_then(|it| it.max(1).checked_mul(shape.partitions))
        }
        _ => {}
    }
    shape
}
