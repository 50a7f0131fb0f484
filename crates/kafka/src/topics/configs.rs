//! A topic's settings as those of its stream. Retention and compaction are the stream's own (see `shape`). Labels keep all
//! other values, and those that the stream's settings would not tell.

use std::collections::BTreeMap;

use ticketrail_broker::limits::RECORD_BYTES_MAX;
use ticketrail_broker::{BatchRules, StreamShape};
use ticketrail_core::Labels;
use ticketrail_core::version::COMPACTION;

use super::shape::{OF_STREAM, OwnValues, has_policy, number, value_in};
use super::table::{
    AFTER_MAX, BEFORE_MAX, CLEANUP_POLICY, COMPACT, CONFIGS, Config, DELETE_OLD, DIFFERENCE_MAX,
    DROPPED, LOG_APPEND_TIME, MAX_LAG, MAX_MESSAGE_BYTES, MAX_MESSAGE_BYTES_DEFAULT, MIN_LAG,
    RETENTION_BYTES, RETENTION_MS, Support, TIMESTAMP_TYPE, Values, words,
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
    /// Whether all nodes know compaction, and limits for each partition.
    pub(super) is_upgraded: bool,
}

/// A setting as it is shown.
pub(crate) struct Shown {
    pub(crate) config: &'static Config,
    /// `None` if the topic has the default.
    pub(crate) own: Option<String>,
    pub(crate) default: String,
}

/// Changes of a topic's settings, each of which is valid by itself.
pub(crate) struct Changes {
    edits: BTreeMap<&'static str, (&'static Config, Edit)>,
    configs: Configs,
}

enum Edit {
    Set(String),
    RestoreDefault,
    Append(String),
    Subtract(String),
}

/// A topic after its changes.
pub(crate) struct Changed {
    pub(crate) shape: StreamShape,
    /// All labels that its settings need.
    pub(crate) labels: BTreeMap<String, String>,
}

impl Configs {
    pub(crate) fn of(call: &Call) -> Self {
        Self {
            default_age_ms: call
                .settings()
                .default_retention
                .map(|it| it.as_millis() as u64),
            is_upgraded: call.broker.is_upgraded_to(COMPACTION),
        }
    }

    /// The shape of a topic that has no settings of its own.
    pub(crate) fn default_shape(self, partitions: u64) -> StreamShape {
        self.shape(&OwnValues::new(), partitions)
    }

    /// All settings of a topic.
    pub(crate) fn show(self, shape: StreamShape, labels: &Labels) -> Vec<Shown> {
        let (mut own, default) = (self.own_values(shape, labels), self.default_shape(1));
        let show = |config: &'static Config| Shown {
            config,
            own: own.remove(config.name),
            default: value_in(default, config.name).unwrap_or_else(|| config.default.to_owned()),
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
            let edit = changes.edits.entry(config.name);
            edit.or_insert((config, Edit::RestoreDefault));
        }
        Ok(changes)
    }

    /// The changes that leave all other settings as they are.
    pub(crate) fn edit(self, asked: Vec<ConfigEdit>) -> Result<Changes, Error> {
        let mut edits = BTreeMap::new();
        for edit in asked {
            let refuse = |code, why: &str| Error::new(code, format!("`{:.100}` {why}", edit.name));
            let config = CONFIGS.iter().find(|it| it.name == edit.name);
            let config = config.ok_or_else(|| {
                refuse(
                    Code::InvalidConfig,
                    "is not a setting of a topic in Kafka 3 or 4; leave it out",
                )
            })?;
            let checked = Edit::of(config, &edit).map_err(|why| invalid(config.name, &why))?;
            if edits.insert(config.name, (config, checked)).is_some() {
                return Err(refuse(Code::InvalidRequest, "is named twice; name it once"));
            }
        }
        Ok(Changes {
            edits,
            configs: self,
        })
    }

    fn own_values(self, shape: StreamShape, labels: &Labels) -> OwnValues {
        let asked = CONFIGS.iter().filter_map(|config| {
            Some((config.name, read(config, label(labels, config.name)?).ok()?))
        });
        self.in_force(asked.collect(), shape)
    }

    /// Refuses values that do not go together, or that some node would not know.
    fn check(self, own: &OwnValues) -> Result<(), Error> {
        if has_policy(own, COMPACT) && !self.is_upgraded {
            let why = "must be `delete` until all nodes are upgraded and know compaction; `ticketrail cluster status` lists those that are not";
            return Err(invalid(CLEANUP_POLICY, why));
        }
        match (number(own, MIN_LAG), number(own, MAX_LAG)) {
            (Some(min), Some(max)) if max < min => {
                Err(invalid(MAX_LAG, &format!("must be at least `{MIN_LAG}`")))
            }
            _ => Ok(()),
        }
    }

    /// The labels that keep these values. One that the stream's settings tell needs none.
    fn labels(self, own: &OwnValues, shape: StreamShape) -> BTreeMap<String, String> {
        let mut kept = own.clone();
        for name in OF_STREAM {
            let mut fewer = kept.clone();
            if fewer.remove(name).is_some() && self.in_force(fewer.clone(), shape) == *own {
                kept = fewer;
            }
        }
        let label = |(name, value)| (format!("{LABEL_PREFIX}{name}"), value);
        kept.into_iter().map(label).collect()
    }
}

impl Edit {
    fn of(config: &Config, edit: &ConfigEdit) -> Result<Self, String> {
        let is_list = matches!(config.values, Values::List | Values::Policies);
        match (edit.operation, edit.value.as_deref()) {
            (DELETE, _) => Ok(Self::RestoreDefault),
            (_, None) => Err("needs a value".into()),
            (SET, Some(text)) => read(config, text.trim()).map(Self::Set),
            (APPEND, Some(text)) if is_list => Ok(Self::Append(text.to_owned())),
            (SUBTRACT, Some(text)) if is_list => Ok(Self::Subtract(text.to_owned())),
            _ => Err("can only be set or deleted".into()),
        }
    }

    /// The setting's own value after this edit; `now` is its value before.
    fn apply(&self, config: &Config, now: &str) -> Result<Option<String>, String> {
        let list: Vec<&str> = match self {
            Self::Set(value) => return Ok(Some(value.clone())),
            Self::RestoreDefault => return Ok(None),
            Self::Append(more) => words(now).chain(words(more)).collect(),
            Self::Subtract(less) => words(now)
                .filter(|word| words(less).all(|it| it != *word))
                .collect(),
        };
        read(config, &list.join(",")).map(Some)
    }
}

impl Changes {
    /// What becomes of a topic with this shape of its own and these labels.
    pub(crate) fn apply(&self, now: StreamShape, labels: &Labels) -> Result<Changed, Error> {
        let mut own = self.configs.own_values(now, labels);
        for (&name, (config, edit)) in &self.edits {
            let before = own.get(name).map_or(config.default, String::as_str);
            match edit
                .apply(config, before)
                .map_err(|why| invalid(name, &why))?
            {
                Some(value) => own.insert(name, value),
                None => own.remove(name),
            };
        }
        self.configs.check(&own)?;
        let mut shape = self.configs.shape(&own, now.partitions);
        if has_policy(&own, DELETE_OLD) {
            // Kafka has no values for the limits of a whole stream, so they stay. The exception is a `max_bytes` that stands for
            // `retention.bytes`, as in release 0.4.0: a new value replaces it.
            shape.max_messages = now.max_messages;
            if now.max_bytes.is_some() && !self.edits.contains_key(RETENTION_BYTES) {
                shape.max_bytes = now.max_bytes;
                shape.max_partition_bytes = now.max_partition_bytes;
            } else if now.max_partition_bytes.is_some() && shape.max_partition_bytes.is_some() {
                shape.max_bytes = now.max_bytes;
            }
        }
        Ok(Changed {
            shape,
            labels: self.configs.labels(&own, shape),
        })
    }

    /// The first retention that these changes set, and whose value `in_effect` differs from the one `asked`, with that value.
    pub(super) fn overridden(
        &self,
        asked: StreamShape,
        in_effect: StreamShape,
    ) -> Option<(&'static str, String)> {
        let is_set = |name: &&str| matches!(self.edits.get(*name), Some((_, Edit::Set(_))));
        let mut set = [RETENTION_MS, RETENTION_BYTES].into_iter().filter(is_set);
        let name = set.find(|name| value_in(asked, name) != value_in(in_effect, name))?;
        Some((name, value_in(in_effect, name)?))
    }
}

impl Changed {
    /// The labels of settings that a topic has and no longer needs.
    pub(super) fn obsolete(&self, labels: &Labels) -> Vec<String> {
        let is_of_setting = |key: &str| {
            let name = key.strip_prefix(LABEL_PREFIX);
            CONFIGS.iter().any(|config| Some(config.name) == name)
        };
        let keys = labels.iter().map(|(key, _)| key);
        keys.filter(|key| is_of_setting(key) && !self.labels.contains_key(*key))
            .map(str::to_owned)
            .collect()
    }
}

fn invalid(name: &str, why: &str) -> Error {
    NOTICES.once(&format!("the topic setting `{name}` {why}"));
    Error::new(Code::InvalidConfig, format!("`{name}` {why}"))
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
