//! Translates RabbitMQ's policies into Ticketrail's, which are called rules here, and back.
//!
//! One policy can need two rules, because a rule is either for work queues or for streams.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use ticketrail_api::v1::{self, OverflowPolicy, PolicyScope, QueueKind, QueueSettings};

use crate::declaration::{Arguments, Labels, table};
use crate::exchange::ALTERNATE;
use crate::queue::QueueType;
use crate::queue::arguments::{
    CONSUMER_TIMEOUT, DEAD_LETTER_EXCHANGE, DEAD_LETTER_KEY, DELIVERY_LIMIT, EFFECTIVE,
    MAX_PRIORITY, OVERFLOW, SINGLE_ACTIVE, STORAGE_HINTS, TYPE, from_settings, to_settings,
};

/// The `apply-to` and the `definition` as they were given, in JSON. It is omitted if it would not fit among a rule's labels.
const ORIGINAL_LABEL: &str = "tr.amqp.policy";
const ORIGINAL_BYTES_MAX: usize = 960;
/// On the second rule of a policy, the name of the first.
const PART_OF_LABEL: &str = "tr.amqp.part_of";

const ONLY_QUEUES: &str =
    "policies apply only to queues here; declare each exchange with `alternate-exchange`";

/// A policy as RabbitMQ's HTTP API and its exports have it.
#[derive(Clone, Debug, Deserialize)]
pub struct Policy {
    pub(crate) vhost: Option<String>,
    /// Its name.
    #[serde(default)]
    pub name: String,
    pub(crate) pattern: String,
    #[serde(default, rename = "apply-to")]
    pub(crate) apply_to: ApplyTo,
    #[serde(default)]
    pub(crate) priority: i64,
    /// Its keys and values.
    #[serde(deserialize_with = "table")]
    pub definition: Arguments,
    #[serde(skip)]
    pub(crate) is_of_operator: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ApplyTo {
    #[default]
    All,
    Exchanges,
    Queues,
    ClassicQueues,
    QuorumQueues,
    Streams,
}

/// Why a policy cannot become rules.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct BadPolicy(String);

impl Policy {
    /// The policy that each rule stands for, by the name of the rule. Rules for consumer groups have no counterpart.
    #[must_use]
    pub fn all_of(rules: &[v1::Policy]) -> BTreeMap<String, Self> {
        let mut all = BTreeMap::new();
        for rule in rules {
            all.extend(Self::of(rule).map(|policy| (rule.name.clone(), policy)));
        }
        for rule in rules {
            let first = rule.labels.get(PART_OF_LABEL);
            let whole = first.and_then(|name| all.get(name));
            if let Some(whole) = whole.filter(|whole| whole.has_rule(rule)).cloned() {
                all.insert(rule.name.clone(), whole);
            }
        }
        all
    }

    /// Whether the policy of this name has made `rule` in addition to the rule of its own name.
    #[must_use]
    pub fn is_second_rule(name: &str, rule: &v1::Policy) -> bool {
        let first = rule.labels.get(PART_OF_LABEL);
        first.is_some_and(|first| first == name) && rule.name == second_name(name)
    }

    /// Whether two rules are the same in RabbitMQ's terms.
    #[must_use]
    pub fn is_same_rule(one: &v1::Policy, other: &v1::Policy) -> bool {
        (&one.name, &one.pattern, one.priority) == (&other.name, &other.pattern, other.priority)
            && one.applies_to == other.applies_to
            && definition_of(one) == definition_of(other)
    }

    /// The policy as the HTTP API shows it.
    #[must_use]
    pub fn json(&self, virtual_host: &str) -> Value {
        json!({
            "vhost": virtual_host,
            "name": self.name,
            "pattern": self.pattern,
            "apply-to": self.apply_to,
            "definition": self.definition,
            "priority": self.priority,
        })
    }

    /// The one or two rules that do all that the policy asks for.
    ///
    /// # Errors
    /// A part of the policy is invalid, or would have no effect.
    pub fn translate(&self) -> Result<Vec<v1::Policy>, BadPolicy> {
        if self.definition.is_empty() {
            return Err(BadPolicy("its `definition` is empty".to_owned()));
        }
        for (key, value) in &self.definition {
            let why = if let Some(why) = self.why_not_in_rule(key) {
                why
            } else if is_reject_publish_dlx(key, value) {
                "`reject-publish-dlx` is not supported; use `reject-publish` or `drop-head`"
            } else if argument_of(key).is_none() && !is_about_storage(key) {
                "Ticketrail has no such setting"
            } else {
                continue;
            };
            return Err(BadPolicy(format!("`{key}`: {why}")));
        }
        self.rules()
    }

    /// The rules for those keys that a rule can have. A rule without values still keeps lower ones from its queues, as in RabbitMQ.
    pub(crate) fn rules(&self) -> Result<Vec<v1::Policy>, BadPolicy> {
        let refusal = |why: &str| BadPolicy(why.to_owned());
        if self.is_of_operator {
            return Err(refusal("there are no operator policies here"));
        }
        if self.apply_to == ApplyTo::Exchanges {
            return Err(refusal(ONLY_QUEUES));
        }
        let priority =
            i32::try_from(self.priority).map_err(|_| refusal("its priority must fit 32 bits"))?;
        let reaches = |kind| self.covers(Some(kind)) && self.unsuitable_key(kind).is_none();
        let for_work = match (reaches(QueueType::Classic), reaches(QueueType::Quorum)) {
            (true, true) => Some(PolicyScope::Queues),
            (true, false) => Some(PolicyScope::ClassicQueues),
            (false, true) => Some(PolicyScope::QuorumQueues),
            (false, false) => None,
        };
        let for_streams = reaches(QueueType::Stream).then_some(PolicyScope::Streams);
        let mut rules = Vec::new();
        for scope in for_work.into_iter().chain(for_streams) {
            let (name, labels) = match rules.is_empty() {
                true => (self.name.clone(), self.labels()),
                false => (
                    second_name(&self.name),
                    Labels::from([(PART_OF_LABEL.to_owned(), self.name.clone())]),
                ),
            };
            rules.push(v1::Policy {
                name,
                pattern: self.pattern.clone(),
                priority,
                applies_to: scope.into(),
                settings: Some(self.settings(scope)?),
                labels,
            });
        }
        if rules.is_empty() {
            let why = "no type of queue that it applies to takes all of its keys";
            return Err(refusal(why));
        }
        Ok(rules)
    }

    /// Why a rule cannot have a key that a single queue or exchange can have. `None` for all other keys.
    pub(crate) fn why_not_in_rule(&self, key: &str) -> Option<&'static str> {
        let exchange = self.definition.get(key_of(DEAD_LETTER_EXCHANGE));
        let has_key = self.definition.contains_key(key_of(DEAD_LETTER_KEY));
        match argument_of(key) {
            None if key == ALTERNATE => Some(ONLY_QUEUES),
            Some(CONSUMER_TIMEOUT | MAX_PRIORITY | SINGLE_ACTIVE) => {
                Some("a policy cannot have it here; declare each queue with that argument")
            }
            Some(DEAD_LETTER_KEY) if exchange.is_none() => {
                Some("a policy needs `dead-letter-exchange` with it here")
            }
            Some(DEAD_LETTER_EXCHANGE) if !has_key && exchange.is_some_and(|name| name == "") => {
                Some("a policy needs `dead-letter-routing-key` with the default exchange here")
            }
            _ => None,
        }
    }

    /// Whether `apply-to` includes this type of queue. An exchange has no `kind`.
    pub(crate) fn covers(&self, kind: Option<QueueType>) -> bool {
        match self.apply_to {
            ApplyTo::All => true,
            ApplyTo::Exchanges => kind.is_none(),
            ApplyTo::Queues => kind.is_some(),
            ApplyTo::ClassicQueues => kind == Some(QueueType::Classic),
            ApplyTo::QuorumQueues => kind == Some(QueueType::Quorum),
            ApplyTo::Streams => kind == Some(QueueType::Stream),
        }
    }

    /// A key that is for another type of queue. RabbitMQ then passes over the whole policy.
    pub(crate) fn unsuitable_key(&self, kind: QueueType) -> Option<&String> {
        self.definition.keys().find(|key| !suits(key, kind))
    }

    /// The policy that made a rule, unless the rule has been changed since. Otherwise the rule in RabbitMQ's words.
    fn of(rule: &v1::Policy) -> Option<Self> {
        let apply_to = match rule.applies_to() {
            PolicyScope::Unspecified | PolicyScope::Queues => ApplyTo::Queues,
            PolicyScope::ClassicQueues => ApplyTo::ClassicQueues,
            PolicyScope::QuorumQueues => ApplyTo::QuorumQueues,
            PolicyScope::Streams => ApplyTo::Streams,
            PolicyScope::Groups => return None,
        };
        let with = |(apply_to, definition): (ApplyTo, Arguments)| Self {
            vhost: None,
            name: rule.name.clone(),
            pattern: rule.pattern.clone(),
            apply_to,
            priority: rule.priority.into(),
            definition,
            is_of_operator: false,
        };
        let original = rule.labels.get(ORIGINAL_LABEL);
        let original = original.and_then(|json| serde_json::from_str(json).ok());
        let original = original.map(with).filter(|policy| policy.has_rule(rule));
        Some(original.unwrap_or_else(|| with((apply_to, definition_of(rule)))))
    }

    fn has_rule(&self, rule: &v1::Policy) -> bool {
        let rules = self.rules().unwrap_or_default();
        rules.iter().any(|own| Self::is_same_rule(own, rule))
    }

    fn labels(&self) -> Labels {
        let original = json!([self.apply_to, self.definition]).to_string();
        let fits = original.len() <= ORIGINAL_BYTES_MAX;
        Labels::from_iter(fits.then(|| (ORIGINAL_LABEL.to_owned(), original)))
    }

    fn settings(&self, scope: PolicyScope) -> Result<QueueSettings, BadPolicy> {
        let mut arguments = Arguments::new();
        for (key, value) in &self.definition {
            if let Some(name) = argument_of(key).filter(|_| self.why_not_in_rule(key).is_none()) {
                arguments.insert(name.to_owned(), supported_value(key, value));
            }
        }
        if scope == PolicyScope::Streams {
            arguments.insert(TYPE.to_owned(), QueueType::Stream.word().into());
        }
        let all = to_settings(&arguments)
            .map_err(|refusal| BadPolicy(format!("`{}`: {}", key_of(refusal.name), refusal.why)))?;
        // In a rule, 0 lifts the default limit of a quorum queue.
        let no_limit = arguments.contains_key(DELIVERY_LIMIT).then_some(0);
        Ok(QueueSettings {
            message_ttl: all.message_ttl,
            idle_expiry: all.idle_expiry,
            max_messages: all.max_messages,
            max_bytes: all.max_bytes,
            max_age: all.max_age,
            overflow: all.overflow,
            dead_letter: all.dead_letter,
            max_deliveries: all.max_deliveries.or(no_limit),
            ..QueueSettings::default()
        })
    }
}

/// The argument of a queue that a key stands for.
pub(crate) fn argument_of(key: &str) -> Option<&'static str> {
    let mut all = EFFECTIVE.into_iter().chain([CONSUMER_TIMEOUT]);
    all.find(|name| key_of(name) == key)
}

/// Whether a key tells RabbitMQ how to store or replicate a queue.
pub(crate) fn is_about_storage(key: &str) -> bool {
    key.starts_with("ha-") || STORAGE_HINTS.into_iter().any(|name| key_of(name) == key)
}

pub(crate) fn is_reject_publish_dlx(key: &str, value: &Value) -> bool {
    key == key_of(OVERFLOW) && value == "reject-publish-dlx"
}

/// The value, or the nearest one that is supported.
pub(crate) fn supported_value(key: &str, value: &Value) -> Value {
    match is_reject_publish_dlx(key, value) {
        true => "reject-publish".into(),
        false => value.clone(),
    }
}

fn key_of(argument: &str) -> &str {
    argument.strip_prefix("x-").unwrap_or(argument)
}

fn second_name(name: &str) -> String {
    format!("{name} (streams)")
}

fn suits(key: &str, kind: QueueType) -> bool {
    match key {
        "delivery-limit" | "dead-letter-strategy" => kind == QueueType::Quorum,
        "stream-max-segment-size-bytes" | "initial-cluster-size" => kind == QueueType::Stream,
        "queue-mode" | "queue-master-locator" => kind == QueueType::Classic,
        "consumer-timeout" => true,
        _ if key.starts_with("ha-") => kind == QueueType::Classic,
        _ => argument_of(key).is_none_or(|name| kind.takes(name)),
    }
}

/// The values of a rule for which RabbitMQ has a key.
fn definition_of(rule: &v1::Policy) -> Arguments {
    let mut settings = rule.settings.clone().unwrap_or_default();
    if rule.applies_to() == PolicyScope::Streams {
        settings.set_kind(QueueKind::Stream);
    }
    let mut arguments = from_settings(&settings);
    // Unlike a queue, a rule has a use for an overflow without a limit.
    let overflow = match settings.overflow() {
        OverflowPolicy::Unspecified => None,
        OverflowPolicy::RejectPublish => Some("reject-publish"),
        OverflowPolicy::DropHead | OverflowPolicy::DeadLetterHead => Some("drop-head"),
    };
    if let Some(word) = overflow {
        arguments.insert(OVERFLOW.to_owned(), word.into());
    }
    if settings.max_deliveries == Some(0) {
        arguments.insert(DELIVERY_LIMIT.to_owned(), Value::from(-1));
    }
    let keys = arguments.into_iter();
    keys.map(|(name, value)| (key_of(&name).to_owned(), value))
        .collect()
}
