//! Translates the definitions of one virtual host.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use ticketrail_api::v1::binding::Destination;
use ticketrail_api::v1::{self, ExchangeType, header_value};

use super::file::{DestinationType, RawBinding, RawObject};
use super::policy::Policies;
use super::{ImportError, ImportedHost, LeftOut};
use crate::binding::{arguments_as_headers, headers_rule, take_filter};
use crate::declaration::{Labels, Translation};
use crate::error::Refusal;
use crate::exchange::Exchange;
use crate::policy::Policy;
use crate::queue::arguments::{CONSUMER_TIMEOUT, DELIVERY_LIMIT, TYPE};
use crate::queue::{CONSUMER_TIMEOUT_LABEL, DEFAULT_TYPE_LABEL, Queue, QueueType};

const CYCLE: &str = "exchanges cannot form a cycle";

/// The parts of an export that belong to one virtual host.
#[derive(Default)]
pub(super) struct Definitions {
    pub(super) default_type: QueueType,
    pub(super) queues: BTreeMap<String, RawObject>,
    pub(super) exchanges: BTreeMap<String, RawObject>,
    pub(super) bindings: Vec<RawBinding>,
    pub(super) policies: Vec<Policy>,
}

struct Translator {
    /// Quorum queues have priorities and a default delivery limit only since RabbitMQ 4.0.
    is_before_4: bool,
    policies: Policies,
    queues: BTreeMap<String, v1::DeclaredQueue>,
    exchanges: BTreeMap<String, Translation<v1::ExchangeSettings>>,
    /// For each exchange, the exchanges that it routes to.
    routes: BTreeMap<String, Vec<String>>,
    left_out: Vec<LeftOut>,
}

impl Definitions {
    pub(super) fn translate(
        self,
        namespace: &str,
        is_before_4: bool,
    ) -> Result<ImportedHost, ImportError> {
        let mut host = Translator {
            is_before_4,
            policies: Policies::new(self.policies)?,
            queues: BTreeMap::new(),
            exchanges: BTreeMap::new(),
            routes: BTreeMap::new(),
            left_out: Vec::new(),
        };
        for raw in self.exchanges.into_values() {
            let exchange = Exchange {
                kind: raw.kind.unwrap_or_else(|| "direct".to_owned()),
                durable: raw.durable.unwrap_or(true),
                auto_delete: raw.auto_delete,
                internal: raw.internal,
                arguments: raw.arguments,
            };
            host.add_exchange(&raw.name, &exchange)?;
        }
        for raw in self.queues.into_values() {
            host.add_queue(raw, self.default_type)?;
        }
        let mut bindings = Vec::new();
        // The default exchange needs no bindings.
        for raw in self.bindings.iter().filter(|raw| !raw.source.is_empty()) {
            host.add_if_built_in(&raw.source)?;
            host.add_if_built_in(&raw.destination)?;
            match host.binding(raw) {
                Ok(binding) => bindings.push(binding),
                Err(why) => host.leave_out(
                    format!("binding of `{}` to `{}`", raw.source, raw.destination),
                    why,
                ),
            }
        }
        host.left_out.extend(host.policies.left_out());
        let exchanges = host
            .exchanges
            .into_iter()
            .map(|(name, exchange)| v1::DeclaredExchange {
                name,
                settings: Some(exchange.settings),
                labels: exchange.labels,
            });
        Ok(ImportedHost {
            namespace: namespace.to_owned(),
            topology: v1::Topology {
                queues: host.queues.into_values().collect(),
                exchanges: exchanges.collect(),
                bindings,
                labels: default_type_label(self.default_type),
                ..v1::Topology::default()
            },
            policies: host.policies.into_imported(),
            left_out: host.left_out,
        })
    }
}

impl Translator {
    fn add_queue(&mut self, raw: RawObject, default_type: QueueType) -> Result<(), ImportError> {
        let mut declared = Queue {
            durable: raw.durable.unwrap_or(true),
            exclusive: false,
            auto_delete: raw.auto_delete,
            arguments: raw.arguments,
        };
        if declared
            .arguments
            .get(TYPE)
            .is_none_or(|word| word == "undefined")
        {
            let kind = raw.kind.as_deref().and_then(QueueType::from_word);
            match kind.unwrap_or(default_type) {
                QueueType::Classic => declared.arguments.remove(TYPE),
                other => declared
                    .arguments
                    .insert(TYPE.to_owned(), other.word().into()),
            };
        }
        let applied = self
            .policies
            .apply(&raw.name, declared.queue_type(), &declared.arguments)?;
        let with_policies = Queue {
            arguments: applied.arguments,
            ..declared
        };
        // Only the settings get the policies. The labels must stay what a program declares.
        let translated = declared.translate().and_then(|own| {
            let settings = self.settings_of(&with_policies)?;
            Ok(Translation { settings, ..own })
        });
        let Some(Translation {
            settings,
            mut labels,
            ..
        }) = self.accept("queue", &raw.name, translated)
        else {
            return Ok(());
        };
        if let Some(ms) = with_policies.arguments.get(CONSUMER_TIMEOUT)
            && Some(ms) != declared.arguments.get(CONSUMER_TIMEOUT)
        {
            labels.insert(CONSUMER_TIMEOUT_LABEL.to_owned(), ms.to_string());
        }
        if let Some(why) = with_policies.missing_priorities() {
            self.leave_out(format!("some priorities of queue `{}`", raw.name), why);
        }
        labels.extend(default_type_label(default_type));
        if let Some(target) = &settings.dead_letter {
            self.add_if_built_in(&target.exchange)?;
        }
        let queue = v1::DeclaredQueue {
            name: raw.name.clone(),
            settings: Some(settings),
            labels,
            groups: Vec::new(),
        };
        if let Some((place, arguments)) = applied.under_rules
            && let Ok(settings) = self.settings_of(&Queue {
                arguments,
                ..declared
            })
        {
            let mut under_rules = queue.clone();
            under_rules.settings = Some(settings);
            self.policies.add_queue(place, under_rules);
        }
        self.queues.insert(raw.name, queue);
        Ok(())
    }

    fn settings_of(&self, queue: &Queue) -> Result<v1::QueueSettings, Refusal> {
        let mut settings = queue.translate()?.settings;
        if self.is_before_4 {
            settings.priority_threshold = None;
            if !queue.arguments.contains_key(DELIVERY_LIMIT) {
                settings.max_deliveries = None;
            }
        }
        Ok(settings)
    }

    fn add_exchange(&mut self, name: &str, declared: &Exchange) -> Result<(), ImportError> {
        let of_policy = self.policies.alternate(name)?;
        let Some(mut exchange) = self.accept("exchange", name, declared.translate()) else {
            return Ok(());
        };
        let alternate = &mut exchange.settings.alternate_exchange;
        if alternate.is_empty() {
            *alternate = of_policy.unwrap_or_default();
        }
        if !alternate.is_empty() && !self.add_route(name, alternate) {
            self.leave_out(
                format!("alternate `{alternate}` of exchange `{name}`"),
                CYCLE,
            );
            alternate.clear();
        }
        let alternate = alternate.clone();
        self.exchanges.insert(name.to_owned(), exchange);
        self.add_if_built_in(&alternate)
    }

    /// An export refers to exchanges such as `amq.topic` without listing them.
    fn add_if_built_in(&mut self, name: &str) -> Result<(), ImportError> {
        match Exchange::built_in(name) {
            Some(exchange) if !self.exchanges.contains_key(name) => {
                self.add_exchange(name, &exchange)
            }
            _ => Ok(()),
        }
    }

    fn binding(&mut self, raw: &RawBinding) -> Result<v1::Binding, String> {
        let missing = |name: &str| format!("`{name}` is not imported");
        let source = self
            .exchanges
            .get(&raw.source)
            .ok_or_else(|| missing(&raw.source))?;
        let mut arguments = raw.arguments.clone();
        let mut binding = v1::Binding {
            exchange: raw.source.clone(),
            filter: take_filter(&mut arguments).map_err(|refusal| refusal.to_string())?,
            routing_key: raw.routing_key.clone(),
            ..v1::Binding::default()
        };
        if source.settings.r#type() == ExchangeType::Headers {
            let arguments = arguments.iter().map(header).collect::<Result<_, _>>()?;
            let (headers, rule) = headers_rule(arguments).map_err(|refusal| refusal.to_string())?;
            if headers.is_empty() && rule == v1::HeadersMatch::Any {
                return Err("it matches no message".to_owned());
            }
            binding.headers = headers;
            binding.set_match(rule);
        } else {
            binding.headers = arguments_as_headers(&arguments);
        }
        let to = raw.destination.clone();
        binding.destination = Some(match raw.destination_type {
            DestinationType::Queue if self.queues.contains_key(&to) => Destination::Queue(to),
            DestinationType::Exchange if self.exchanges.contains_key(&to) => {
                if !self.add_route(&raw.source, &to) {
                    return Err(CYCLE.to_owned());
                }
                Destination::ToExchange(to)
            }
            _ => return Err(missing(&to)),
        });
        Ok(binding)
    }

    /// Records a route between two exchanges. Returns `false` instead if it would close a cycle.
    fn add_route(&mut self, from: &str, to: &str) -> bool {
        let (mut open, mut seen) = (vec![to], BTreeSet::new());
        while let Some(exchange) = open.pop() {
            if exchange == from {
                return false;
            }
            if seen.insert(exchange) {
                open.extend(
                    self.routes
                        .get(exchange)
                        .into_iter()
                        .flatten()
                        .map(String::as_str),
                );
            }
        }
        self.routes
            .entry(from.to_owned())
            .or_default()
            .push(to.to_owned());
        true
    }

    /// Returns the translation of a queue or an exchange that can be made, and records what is left out of it.
    fn accept<S>(
        &mut self,
        kind: &str,
        name: &str,
        translated: Result<Translation<S>, Refusal>,
    ) -> Option<Translation<S>> {
        let what = format!("{kind} `{name}`");
        match translated {
            Err(refusal) => self.leave_out(what, refusal.to_string()),
            Ok(_) if name.starts_with("tr.") => {
                self.leave_out(what, "names that begin with `tr.` are reserved")
            }
            Ok(translation) => {
                for argument in &translation.ignored {
                    self.leave_out(
                        format!("`{argument}` of {what}"),
                        "it is kept in a label, and has no effect",
                    );
                }
                return Some(translation);
            }
        }
        None
    }

    fn leave_out(&mut self, what: String, why: impl Into<String>) {
        self.left_out.push(LeftOut::new(what, why));
    }
}

fn default_type_label(kind: QueueType) -> Labels {
    let label = (DEFAULT_TYPE_LABEL.to_owned(), kind.word().to_owned());
    Labels::from_iter((kind != QueueType::Classic).then_some(label))
}

fn header((key, value): (&String, &Value)) -> Result<v1::HeaderMatch, String> {
    use header_value::Value::{Boolean, Integer, Real, Text};
    let value = match value {
        Value::Null => None,
        // RabbitMQ exports a void value as this text.
        Value::String(text) if text == "undefined" => None,
        Value::String(text) => Some(Text(text.clone())),
        Value::Bool(flag) => Some(Boolean(*flag)),
        Value::Number(number) => number.as_i64().map(Integer).or(number.as_f64().map(Real)),
        Value::Array(_) | Value::Object(_) => {
            return Err(format!(
                "the file lacks the exact types within `{key}`; let the program bind it"
            ));
        }
    };
    Ok(v1::HeaderMatch {
        key: key.clone(),
        value: value.map(|value| v1::HeaderValue { value: Some(value) }),
    })
}
