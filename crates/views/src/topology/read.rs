//! Parses the text of a topology file.

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use ticketrail_client::{Binding, Error, Labels, proto};
use toml::{Spanned, Value};

use super::error_recovery::{self, Mistakes};
use super::header::HeaderCondition;
use super::mistake::Lines;
use super::queue::{RawPolicy, RawQueue};
use super::schedule::RawSchedule;
use crate::settings::{ExchangeType, HeadersMatch, X_MATCH, written_name};

const LABELS_MUST: &str = "labels must be strings in quotes, and so must keys with dots: { team = \"billing\", \"app.tier\" = \"1\" }";

/// A parsed topology file, with the line number of each declaration.
#[derive(Debug, Default)]
pub struct Declared {
    /// The queues, exchanges, bindings, schedules and policies.
    pub topology: proto::Topology,
    /// The line numbers of the queues, the exchanges, the bindings, the schedules and the policies, each list in the same order as in `topology`.
    lines: [Vec<usize>; 5],
    /// For each queue, the line numbers of its groups.
    group_lines: Vec<Vec<usize>>,
    /// The line of the namespace's own labels.
    labels_line: Option<usize>,
}

/// The file as it is written.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct RawFile {
    queues: BTreeMap<String, Spanned<RawQueue>>,
    exchanges: BTreeMap<String, Spanned<RawExchange>>,
    bindings: Vec<Spanned<RawBinding>>,
    schedules: BTreeMap<String, Spanned<RawSchedule>>,
    policies: BTreeMap<String, Spanned<RawPolicy>>,
    /// The namespace's labels.
    labels: Option<Spanned<RawLabels>>,
}

#[derive(Debug, Default)]
pub(super) struct RawLabels(pub(super) Labels);

impl<'de> Deserialize<'de> for RawLabels {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let labels = Value::deserialize(from)?.try_into();
        labels.map(Self).map_err(|_| D::Error::custom(LABELS_MUST))
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "settings")]
struct RawExchange {
    #[serde(rename = "type")]
    kind: ExchangeType,
    alternate: Option<String>,
    #[serde(default)]
    auto_delete: bool,
    #[serde(default)]
    rabbitmq_rules: bool,
    #[serde(default)]
    labels: RawLabels,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a binding")]
struct RawBinding {
    exchange: String,
    queue: Option<String>,
    to_exchange: Option<String>,
    #[serde(default, alias = "routing_key")]
    key: String,
    #[serde(default)]
    headers: BTreeMap<String, HeaderCondition>,
    #[serde(default, rename = "match")]
    headers_match: HeadersMatch,
    #[serde(default)]
    filter: String,
    #[serde(default)]
    labels: RawLabels,
}

impl Declared {
    /// Parses a file, or returns all its mistakes with their lines.
    pub fn read(text: &str) -> Result<Self, String> {
        let lines = Lines::new(text);
        let mut mistakes = Mistakes::default();
        let written: RawFile = error_recovery::read(text, &lines, &mut mistakes);
        let mut declared = Self::default();
        if let Some(labels) = written.labels {
            declared.labels_line = Some(lines.number(labels.span().start));
            declared.topology.labels = labels.into_inner().0;
        }
        for (name, written) in written.queues {
            let line = lines.number(written.span().start);
            let mut written = written.into_inner();
            let labels = std::mem::take(&mut written.labels.0);
            let (mut groups, mut group_lines) = (Vec::new(), Vec::new());
            for (name, group) in std::mem::take(&mut written.groups) {
                let line = lines.number(group.span().start);
                group_lines.push(line);
                match group.into_inner().declared(name) {
                    Ok(group) => groups.push(group),
                    Err(mistake) => mistakes.add(line, mistake),
                }
            }
            match written.settings() {
                Ok(settings) => {
                    declared.topology.queues.push(proto::DeclaredQueue {
                        name,
                        settings: Some(settings),
                        labels,
                        groups,
                    });
                    declared.lines[0].push(line);
                    declared.group_lines.push(group_lines);
                }
                Err(mistake) => mistakes.add(line, mistake),
            }
        }
        for (name, written) in written.exchanges {
            declared.lines[1].push(lines.number(written.span().start));
            let written = written.into_inner();
            declared.topology.exchanges.push(proto::DeclaredExchange {
                name,
                settings: Some(proto::ExchangeSettings {
                    auto_delete: written.auto_delete,
                    rabbitmq_rules: written.rabbitmq_rules,
                    ..written.kind.settings(written.alternate)
                }),
                labels: written.labels.0,
            });
        }
        for written in written.bindings {
            let line = lines.number(written.span().start);
            match written.into_inner().binding() {
                Ok(binding) => {
                    declared.topology.bindings.push(binding);
                    declared.lines[2].push(line);
                }
                Err(mistake) => mistakes.add(line, mistake),
            }
        }
        for (name, written) in written.schedules {
            let line = lines.number(written.span().start);
            match written.into_inner().settings() {
                Ok(settings) => {
                    let settings = Some(settings);
                    let schedule = proto::DeclaredSchedule { name, settings };
                    declared.topology.schedules.push(schedule);
                    declared.lines[3].push(line);
                }
                Err(mistake) => mistakes.add(line, mistake.to_owned()),
            }
        }
        for (name, written) in written.policies {
            let line = lines.number(written.span().start);
            match written.into_inner().declared(name) {
                Ok(policy) => {
                    declared.topology.policies.push(policy);
                    declared.lines[4].push(line);
                }
                Err(mistake) => mistakes.add(line, mistake),
            }
        }
        mistakes.in_words().map_or(Ok(declared), Err)
    }

    /// Whether the file declares no queue, exchange, binding, schedule or policy.
    pub fn is_empty(&self) -> bool {
        let it = &self.topology;
        it.queues.len()
            + it.exchanges.len()
            + it.bindings.len()
            + it.schedules.len()
            + it.policies.len()
            == 0
    }

    /// The mistakes for which the cluster refuses the whole file, with their lines.
    pub fn refused_for(&self, error: &Error) -> Option<String> {
        // If some changes were already made, return `None`: the user needs the original error, which says how many.
        let is_mistake = error.reason() == "INVALID_FIELD" && error.metadata("made").is_none();
        self.mistakes(error.violations()).filter(|_| is_mistake)
    }

    /// The cluster's field violations, with the file's lines and names; `None` if they are about anything else.
    pub(super) fn mistakes(&self, violations: &[(String, String)]) -> Option<String> {
        let mut mistakes = Mistakes::default();
        for (field, text) in violations {
            let text = self.with_line(text);
            let mistake = match setting(field) {
                Some(setting) => format!("`{setting}` {text}"),
                None if text.starts_with("must ") => format!("this {text}"),
                None => text,
            };
            mistakes.add(self.line(field)?, mistake);
        }
        mistakes.in_words()
    }

    /// Rewrites the cluster's error text: a path such as `topology.bindings[3]` becomes its line, and `delete_others` its flag.
    fn with_line(&self, text: &str) -> String {
        let text = text.replace("`delete_others`", "--delete-others");
        let mut names = text.split('`').filter(|name| name.starts_with("topology."));
        let named = names.find_map(|name| Some((format!("`{name}`"), self.line(name)?)));
        match named {
            Some((name, line)) => text.replace(&name, &format!("that in line {line}")),
            None => text,
        }
    }

    /// The line number of the declaration that a field path in an error refers to, such as `topology.bindings[3].routing_key`.
    pub fn line(&self, field: &str) -> Option<usize> {
        if field == "topology.labels" {
            return self.labels_line;
        }
        let place = |part: &str| -> Option<usize> {
            let (_, rest) = field.split_once(part)?;
            rest.split_once(']')?.0.parse().ok()
        };
        if let (Some(queue), Some(group)) = (place("queues["), place("groups[")) {
            return self.group_lines.get(queue)?.get(group).copied();
        }
        let parts = [
            "queues[",
            "exchanges[",
            "bindings[",
            "schedules[",
            "policies[",
        ];
        let mut parts = parts.into_iter().zip(&self.lines);
        parts.find_map(|(part, lines)| lines.get(place(part)?).copied())
    }
}

/// Maps a field path such as `topology.bindings[3].routing_key` to its key in the file. `None` if the path names a whole declaration.
fn setting(field: &str) -> Option<&str> {
    if field == "topology.labels" {
        return Some("labels");
    }
    let (_, name) = field.split_once("].")?;
    let name = match name.starts_with("groups[") {
        true => name.split_once("].")?.1,
        false => name,
    };
    let name = name.strip_prefix("settings.").unwrap_or(name);
    let name = name.strip_prefix("message.").unwrap_or(name);
    let name = name.strip_prefix("properties.").unwrap_or(name);
    Some(match name {
        "routing_key" if field.contains("schedules[") => "queue` or `key",
        "routing_key" => "key",
        "start" | "start.offset" | "start.time" => "from",
        same => written_name(same),
    })
}

impl RawBinding {
    fn binding(self) -> Result<proto::Binding, String> {
        let mut binding = match (self.queue, self.to_exchange) {
            (Some(queue), None) => Binding::to_queue(self.exchange, queue),
            (None, Some(other)) => Binding::to_exchange(self.exchange, other),
            (Some(_), Some(_)) => {
                let text = "a binding has one destination: write a second one, for `queue` or for `to_exchange`";
                return Err(text.to_owned());
            }
            (None, None) => {
                let text = "this binding needs a destination: add `queue` or `to_exchange`";
                return Err(text.to_owned());
            }
        };
        if self.headers.contains_key(X_MATCH) {
            return Err(format!(
                "`{X_MATCH}` is a setting here: write match = \"any\" below the headers, or nothing for all"
            ));
        }
        binding = binding.key(self.key).filter(self.filter);
        for (key, text) in self.labels.0 {
            binding = binding.label(key, text);
        }
        for (key, HeaderCondition(value)) in self.headers {
            binding = match value {
                Some(value) => binding.header(key, value),
                None => binding.header_exists(key),
            };
        }
        Ok(match self.headers_match {
            HeadersMatch::Any => binding.any_header().into(),
            HeadersMatch::All => binding.into(),
        })
    }
}
