//! Reads the table of a queue, a stream, a consumer group or a policy. Its values are written as on the command line.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{DeserializeSeed, EnumAccess, Error, MapAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};
use ticketrail_client::{DeadLetterTarget, QueueSettings, StreamPosition, Target, proto};
use toml::{Spanned, Value};

use super::mistake::unknown_name;
use super::read::RawLabels;
use crate::settings::{
    Field, Owner, QueueOptions, RETRY_OPTIONS, SETTINGS, Setting, Word, declared, needs_value,
    parse_scope, parse_wait, written_name,
};
use crate::text::position::{self, Position, parse_position};
use crate::text::times::TimeInput;
use crate::text::units::parse_duration;

const TARGET_MUST: &str = "this must be the name of a queue in quotes, or { exchange = \"NAME\", routing_key = \"KEY\" }, where the key may \
                           be left out";

/// The TOML table of a work queue or a stream.
#[derive(Debug, Default)]
pub(super) struct RawQueue {
    options: QueueOptions,
    /// The start position in the stream; set only for a [`RawGroup`].
    from: Option<StreamPosition>,
    /// What a [`RawPolicy`] applies to.
    pattern: Option<String>,
    priority: i32,
    applies_to: Option<proto::PolicyScope>,
    pub(super) groups: BTreeMap<String, Spanned<RawGroup>>,
    pub(super) labels: RawLabels,
}

/// The table of a consumer group, which allows other keys than a queue's.
#[derive(Debug)]
pub(super) struct RawGroup(RawQueue);

/// The table of a policy.
#[derive(Debug)]
pub(super) struct RawPolicy(RawQueue);

impl RawQueue {
    pub(super) fn settings(&self) -> Result<QueueSettings, String> {
        declared(&self.options).map_err(|_| {
            "`retry_backoff = \"none\"` cannot be combined with other backoff settings".to_owned()
        })
    }
}

impl RawGroup {
    pub(super) fn declared(self, name: String) -> Result<proto::DeclaredGroup, String> {
        let missing =
            "this group needs a start position: add from = \"earliest\" or from = \"latest\"";
        Ok(proto::DeclaredGroup {
            name,
            start: Some(self.0.from.ok_or(missing)?.into()),
            settings: Some(self.0.settings()?),
        })
    }
}

impl RawPolicy {
    pub(super) fn declared(self, name: String) -> Result<proto::Policy, String> {
        let (settings, table) = (self.0.settings()?, self.0);
        if let Some(setting) = table.options.without_value(&settings) {
            return Err(needs_value(setting));
        }
        let missing = "this policy needs a pattern: add pattern = \".*\" for all names";
        let applies_to = table.applies_to.unwrap_or(proto::PolicyScope::Queues);
        Ok(proto::Policy {
            name,
            pattern: table.pattern.ok_or(missing)?,
            priority: table.priority,
            applies_to: applies_to.into(),
            settings: Some(settings),
            labels: table.labels.0,
        })
    }
}

impl<'de> Deserialize<'de> for RawQueue {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let keys = SETTINGS.iter().flat_map(keys).chain(["groups", "labels"]);
        from.deserialize_map(Keys(keys.collect()))
    }
}

impl<'de> Deserialize<'de> for RawGroup {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let keys = Owner::Group.settings().flat_map(keys);
        let keys = ["from"].into_iter().chain(keys);
        from.deserialize_map(Keys(keys.collect())).map(Self)
    }
}

impl<'de> Deserialize<'de> for RawPolicy {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let own = ["pattern", "applies_to", "priority", "labels"];
        let keys = SETTINGS.iter().filter(|row| row.in_policy).flat_map(keys);
        let keys = own.into_iter().chain(keys);
        from.deserialize_map(Keys(keys.collect())).map(Self)
    }
}

fn keys(setting: &Setting) -> Vec<&'static str> {
    match setting.field {
        Field::Backoff => RETRY_OPTIONS.to_vec(),
        _ => vec![written_name(setting.name)],
    }
}

/// Deserializes a table with these allowed keys. Checks run inside `DeserializeSeed`s, so that each error gets its own line number.
struct Keys(Vec<&'static str>);

impl<'de> Visitor<'de> for Keys {
    type Value = RawQueue;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("settings")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut table: A) -> Result<RawQueue, A::Error> {
        let mut queue = RawQueue::default();
        while let Some(key) = table.next_key_seed(&self)? {
            table.next_value_seed(Entry(key, &mut queue))?;
        }
        Ok(queue)
    }
}

impl<'de> DeserializeSeed<'de> for &Keys {
    type Value = &'static str;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<&'static str, D::Error> {
        let key = String::deserialize(from)?;
        let found = self.0.iter().copied().find(|known| *known == key);
        found.ok_or_else(|| unknown_name("field", &key, &self.0))
    }
}

/// Reads the value of a known key into a queue.
struct Entry<'a>(&'static str, &'a mut RawQueue);

impl<'de> DeserializeSeed<'de> for Entry<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        let Self(key, queue) = self;
        let QueueOptions {
            values,
            retry,
            named,
            ..
        } = &mut queue.options;
        match key {
            "from" => queue.from = Some(typed(from, start)?),
            "pattern" => queue.pattern = Some(String::deserialize(from)?),
            "priority" => queue.priority = i32::deserialize(from)?,
            "applies_to" => queue.applies_to = Some(typed(from, parse_scope)?),
            "groups" => queue.groups = BTreeMap::deserialize(from)?,
            "labels" => queue.labels = RawLabels::deserialize(from)?,
            "retry_backoff" => retry.retry_backoff = Some(typed(from, parse_wait)?),
            "retry_backoff_factor" => retry.retry_backoff_factor = Option::deserialize(from)?,
            "retry_backoff_max" => retry.retry_backoff_max = Some(typed(from, parse_duration)?),
            "retry_backoff_jitter" => retry.retry_backoff_jitter = Option::deserialize(from)?,
            "retry_backoff_first_at_once" => {
                retry.retry_backoff_first_at_once = Option::deserialize(from)?
            }
            _ => {
                let setting = SETTINGS.iter().find(|row| written_name(row.name) == key);
                let setting = setting.expect("the other keys come from the table");
                named.push(setting.name);
                match setting.field {
                    Field::Switch(field) => (field.set)(values, bool::deserialize(from)?),
                    Field::Choice(field, _, words) => {
                        (field.set)(values, from.deserialize_enum(key, &[], Words(words))?);
                    }
                    Field::Target => {
                        let target = target(Value::deserialize(from)?);
                        values.dead_letter =
                            Some(target.ok_or_else(|| Error::custom(TARGET_MUST))?);
                    }
                    field => typed(from, |text| field.parse(text, values))?,
                }
            }
        }
        Ok(())
    }
}

/// Deserializes one of the listed enum names to its protobuf number.
struct Words(&'static [Word]);

impl<'de> Visitor<'de> for Words {
    type Value = i32;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a word")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, from: A) -> Result<i32, A::Error> {
        let (name, variant): (String, _) = from.variant()?;
        let known: Vec<&str> = self.0.iter().map(|word| word.name).collect();
        match Word::number_of(self.0, &name) {
            Ok(number) => variant.unit_variant().map(|()| number),
            Err(_) => Err(unknown_name("variant", &name, &known)),
        }
    }
}

/// Deserializes a TOML string or number by passing its text to `parse`, the parser of the corresponding command-line option.
pub(super) fn typed<'de, D: Deserializer<'de>, T>(
    from: D,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<T, D::Error> {
    let text = match Value::deserialize(from)? {
        Value::String(text) => text,
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        _ => return Err(Error::custom("this must be text in quotes, or a number")),
    };
    parse(&text).map_err(Error::custom)
}

/// Parses a dead-letter target: the name of a queue, or a table with an exchange and an optional routing key.
fn target(value: Value) -> Option<DeadLetterTarget> {
    let Value::Table(mut table) = value else {
        return Some(Target::queue(value.as_str()?).into());
    };
    let exchange = table.remove("exchange")?;
    let mut target = Target::exchange(exchange.as_str()?);
    // Accept both `routing_key` and `key`, as bindings do.
    if let Some(key) = table.remove("routing_key").or_else(|| table.remove("key")) {
        target = target.key(key.as_str()?);
    }
    table.is_empty().then(|| target.into())
}

/// Parses a group's start position. Relative and local times are refused, so that a file means the same wherever and whenever it is applied.
fn start(text: &str) -> Result<StreamPosition, String> {
    match parse_position(text) {
        Ok(Position::Earliest) => Ok(StreamPosition::Earliest),
        Ok(Position::Latest) => Ok(StreamPosition::Latest),
        Ok(Position::Offset(offset)) => Ok(StreamPosition::Offset(offset)),
        Ok(Position::Time(TimeInput::Exact(time))) => Ok(position::at(time)),
        _ => Err(
            "write earliest, latest, an offset, or a time with its zone: 2026-01-31T18:30:00Z"
                .to_owned(),
        ),
    }
}
