//! Exports a namespace as a topology file. The output is deterministic, so that it can be kept in git.

use std::collections::BTreeMap;

use ticketrail_client::proto::{
    Binding, DeclaredGroup, ExchangeSettings, HeadersMatch, Policy, PolicyScope, Topology,
};
use ticketrail_client::{DeadLetterTarget, Labels, QueueSettings, RetryBackoff};
use toml::{Table, Value};

use super::{header, schedule};
use crate::json;
use crate::json::exchange::{alternate, type_word};
use crate::settings::{
    Field, Owner, RETRY_OPTIONS, SETTINGS, Setting, Wait, Word, retry_options, scope_word,
    written_name,
};
use crate::text::units::show_duration;

/// Names and values, in the order in which they are written.
type Settings = Vec<(&'static str, Value)>;

/// The contents of a topology file to export, with each section sorted.
#[derive(Debug, Default)]
pub struct Document {
    queues: BTreeMap<String, Settings>,
    /// The groups, by the name of their stream.
    groups: BTreeMap<String, BTreeMap<String, Settings>>,
    exchanges: BTreeMap<String, Settings>,
    bindings: Vec<Settings>,
    /// The schedules, each with the headers of its message.
    schedules: BTreeMap<String, (Settings, Vec<(String, Value)>)>,
    policies: BTreeMap<String, Settings>,
    /// The labels of the namespace, if it has any.
    namespace: Settings,
}

impl Document {
    /// The file that declares this topology.
    pub fn new(topology: Topology) -> Self {
        let mut document = Self {
            namespace: labelled(Settings::new(), topology.labels),
            ..Self::default()
        };
        for queue in topology.queues {
            let groups = queue.groups.iter().map(group).collect();
            document.groups.insert(queue.name.clone(), groups);
            let settings = queue_settings(&queue.settings.unwrap_or_default());
            let settings = labelled(settings, queue.labels);
            document.queues.insert(queue.name, settings);
        }
        for exchange in topology.exchanges {
            let settings = exchange_settings(&exchange.settings.unwrap_or_default());
            let settings = labelled(settings, exchange.labels);
            document.exchanges.insert(exchange.name, settings);
        }
        for binding in topology.bindings {
            let settings = labelled(binding_settings(&binding), binding.labels);
            document.bindings.push(settings);
        }
        for declared in topology.schedules {
            let settings = declared.settings.unwrap_or_default();
            let headers = schedule::written_headers(&settings);
            let written = (set(schedule::written(&settings)), headers);
            document.schedules.insert(declared.name, written);
        }
        for policy in topology.policies {
            let settings = labelled(policy_table(&policy), policy.labels);
            document.policies.insert(policy.name, settings);
        }
        document.bindings.sort_by_cached_key(lines);
        document
    }

    /// Whether it declares nothing, not even labels.
    pub fn is_empty(&self) -> bool {
        self.queues.is_empty()
            && self.exchanges.is_empty()
            && self.bindings.is_empty()
            && self.schedules.is_empty()
            && self.policies.is_empty()
            && self.namespace.is_empty()
    }

    /// The document as TOML.
    pub fn text(&self) -> String {
        let table = |parent: &str, name: &str, settings: &Settings| {
            format!("[{parent}.{}]\n{}", key(name), lines(settings))
        };
        let mut parts =
            Vec::from_iter((!self.namespace.is_empty()).then(|| lines(&self.namespace)));
        for (name, settings) in &self.queues {
            parts.push(table("queues", name, settings));
            let parent = format!("queues.{}.groups", key(name));
            let groups = self.groups.get(name).into_iter().flatten();
            parts.extend(groups.map(|(name, settings)| table(&parent, name, settings)));
        }
        let exchanges = self.exchanges.iter();
        parts.extend(exchanges.map(|(name, settings)| table("exchanges", name, settings)));
        let bindings = self.bindings.iter();
        parts.extend(bindings.map(|binding| format!("[[bindings]]\n{}", lines(binding))));
        for (name, (settings, headers)) in &self.schedules {
            parts.push(table("schedules", name, settings));
            // An inline table would sort the headers, and so change the message.
            let line = |(name, value): &(String, Value)| format!("{} = {value}\n", key(name));
            let headers: String = headers.iter().map(line).collect();
            if !headers.is_empty() {
                parts.push(format!("[schedules.{}.headers]\n{headers}", key(name)));
            }
        }
        let policies = self.policies.iter();
        parts.extend(policies.map(|(name, settings)| table("policies", name, settings)));
        parts.join("\n")
    }

    /// The document as JSON.
    pub fn json(&self) -> serde_json::Value {
        let named = |(name, settings): (&String, &Settings)| (name.clone(), object(settings));
        let mut all = object(&self.namespace);
        all["queues"] = self.queues.iter().map(named).collect();
        for (stream, groups) in &self.groups {
            for (name, settings) in groups {
                all["queues"][stream]["groups"][name] = object(settings);
            }
        }
        all["exchanges"] = self.exchanges.iter().map(named).collect();
        all["bindings"] = self.bindings.iter().map(object).collect();
        for (name, (settings, headers)) in &self.schedules {
            all["schedules"][name] = object(settings);
            for (key, value) in headers {
                all["schedules"][name]["headers"][key] = serde_json::json!(value);
            }
        }
        for (name, settings) in &self.policies {
            all["policies"][name] = object(settings);
        }
        all
    }
}

/// The values that a policy gives, each with its key in a file. Texts have no quotes.
pub fn policy_values(policy: &Policy) -> Vec<(&'static str, String)> {
    let text = |value: Value| match value {
        Value::String(text) => text,
        other => other.to_string(),
    };
    let values = policy_settings(policy).into_iter();
    values.map(|(key, value)| (key, text(value))).collect()
}

fn policy_table(policy: &Policy) -> Settings {
    let scope = scope_word(policy.applies_to());
    let is_usual = scope == scope_word(PolicyScope::Queues);
    let mut table = set([
        ("pattern", Some(Value::from(policy.pattern.as_str()))),
        ("applies_to", (!is_usual).then(|| Value::from(scope))),
        (
            "priority",
            (policy.priority != 0).then(|| Value::from(policy.priority)),
        ),
    ]);
    table.extend(policy_settings(policy));
    table
}

/// In a policy, a choice that names the default differs from none, so it is written, too.
fn policy_settings(policy: &Policy) -> Settings {
    written_settings(&policy.settings.clone().unwrap_or_default(), true)
}

/// Exports a group with `from = "earliest"`, so that a group created from the file gets all that its stream keeps.
fn group(group: &DeclaredGroup) -> (String, Settings) {
    let mut settings = vec![("from", Value::String("earliest".to_owned()))];
    settings.extend(group.settings.iter().flat_map(queue_settings));
    (group.name.clone(), settings)
}

/// Appends the labels, if there are any.
fn labelled(mut settings: Settings, labels: Labels) -> Settings {
    if !labels.is_empty() {
        settings.push(("labels", labels.into()));
    }
    settings
}

fn lines(settings: &Settings) -> String {
    let lines = settings.iter();
    lines
        .map(|(name, value)| format!("{name} = {value}\n"))
        .collect()
}

fn object(settings: &Settings) -> serde_json::Value {
    let entry = |(name, value): &(&'static str, Value)| (*name, serde_json::json!(value));
    settings.iter().map(entry).collect()
}

/// A name as a TOML key, quoted if necessary.
fn key(name: &str) -> String {
    let is_bare = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if !name.is_empty() && name.bytes().all(is_bare) {
        return name.to_owned();
    }
    let mut quoted = String::from('"');
    for character in name.chars() {
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            _ if character.is_control() => {
                quoted.push_str(&format!("\\u{:04X}", u32::from(character)));
            }
            _ => quoted.push(character),
        }
    }
    quoted.push('"');
    quoted
}

/// The settings that differ from their defaults. Those that only a stream has come first.
fn queue_settings(queue: &QueueSettings) -> Settings {
    written_settings(queue, false)
}

fn written_settings(queue: &QueueSettings, with_defaults: bool) -> Settings {
    let mut rows = Vec::from_iter(SETTINGS);
    rows.sort_by_key(|row| row.owners != [Owner::Stream]);
    let entry = |row: &Setting| Some((written_name(row.name), value(row, queue, with_defaults)?));
    let backoff = queue.retry_backoff.iter().flat_map(backoff);
    rows.into_iter().filter_map(entry).chain(backoff).collect()
}

fn value(setting: &Setting, queue: &QueueSettings, with_defaults: bool) -> Option<Value> {
    match setting.field {
        Field::Count(field) => {
            let count = (field.get)(queue)?;
            // TOML integers are limited to `i64`, so write a larger count as a string.
            Some(i64::try_from(count).map_or_else(|_| count.to_string().into(), Value::Integer))
        }
        Field::CountOrNever(field) if (field.get)(queue)? == 0 => Some("never".into()),
        Field::CountOrNever(field) => (field.get)(queue).map(Value::from),
        Field::Rate(field) => (field.get)(queue).map(rate),
        Field::Switch(field) => (field.get)(queue).then_some(Value::Boolean(true)),
        Field::Choice(field, _, words) if with_defaults || setting.exports_default => {
            Word::name_of(words, (field.get)(queue)).map(Value::from)
        }
        Field::Target => target(queue.dead_letter.as_ref()?),
        field => field.text(queue).map(Value::String),
    }
}

fn backoff(backoff: &RetryBackoff) -> Settings {
    let retry = retry_options(backoff);
    let values = [
        retry.retry_backoff.map(|wait| match wait {
            Wait::Never => "none".into(),
            Wait::Default => "default".into(),
            Wait::For(base) => show_duration(base).into(),
        }),
        retry.retry_backoff_factor.map(Value::Float),
        retry.retry_backoff_max.map(|max| show_duration(max).into()),
        retry.retry_backoff_jitter.map(Value::from),
        retry.retry_backoff_first_at_once.map(Value::Boolean),
    ];
    set(RETRY_OPTIONS.into_iter().zip(values))
}

/// A dead-letter target: the name of a queue, or a table with an exchange and a routing key.
fn target(target: &DeadLetterTarget) -> Option<Value> {
    let key = target.routing_key.as_deref().map(Value::from);
    if target.exchange.is_empty() && key.is_some() {
        return key;
    }
    let exchange = Some(target.exchange.as_str().into());
    let settings = set([("exchange", exchange), ("routing_key", key)]);
    Some(BTreeMap::from_iter(settings).into())
}

/// A rate, written as an integer if it is whole.
fn rate(rate: f64) -> Value {
    match rate.fract() == 0.0 {
        true => Value::Integer(rate as i64),
        false => Value::Float(rate),
    }
}

fn exchange_settings(settings: &ExchangeSettings) -> Settings {
    let flag = |is_on: bool| is_on.then_some(Value::Boolean(true));
    set([
        ("type", Some(type_word(settings).into())),
        ("alternate", alternate(settings).map(Value::from)),
        ("auto_delete", flag(settings.auto_delete)),
        ("rabbitmq_rules", flag(settings.rabbitmq_rules)),
    ])
}

fn binding_settings(binding: &Binding) -> Settings {
    let (queue, to_exchange) = json::binding::destination(binding);
    let headers = binding.headers.iter().map(|wanted| {
        let value = header::written(json::binding::value(wanted));
        (wanted.key.clone(), value)
    });
    let headers = Some(Table::from_iter(headers)).filter(|headers| !headers.is_empty());
    let any = binding.r#match() == HeadersMatch::Any;
    set([
        ("exchange", Some(binding.exchange.as_str().into())),
        ("queue", queue.map(Value::from)),
        ("to_exchange", to_exchange.map(Value::from)),
        ("key", json::text(&binding.routing_key).map(Value::from)),
        ("headers", headers.map(Value::Table)),
        ("match", any.then(|| Value::String("any".to_owned()))),
        ("filter", json::text(&binding.filter).map(Value::from)),
    ])
}

fn set(settings: impl IntoIterator<Item = (&'static str, Option<Value>)>) -> Settings {
    let settings = settings.into_iter();
    settings
        .filter_map(|(name, value)| Some((name, value?)))
        .collect()
}
