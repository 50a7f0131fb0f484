//! Chooses the policies of a queue or an exchange, and merges them with its arguments, by RabbitMQ's rules.

use std::cmp::Reverse;

use serde_json::Value;

use super::file::{ApplyTo, RawPolicy};
use super::{ImportError, LeftOut};
use crate::declaration::Arguments;
use crate::exchange::ALTERNATE;
use crate::pattern::Pattern;
use crate::queue::QueueType;
use crate::queue::arguments::{
    CONSUMER_TIMEOUT, DEAD_LETTER_EXCHANGE, DEAD_LETTER_KEY, EFFECTIVE, OVERFLOW, STORAGE_HINTS,
};

/// The policies of a virtual host, the highest priority first.
pub(super) struct Policies(Vec<Policy>);

struct Policy {
    raw: RawPolicy,
    pattern: Pattern,
    is_used: bool,
    /// The first queue that matched but was of the wrong type, and the key that it does not take.
    passed_over: Option<(String, String)>,
}

impl Policies {
    pub(super) fn new(mut all: Vec<RawPolicy>) -> Result<Self, ImportError> {
        all.sort_by_cached_key(|raw| (Reverse(raw.priority), raw.name.clone()));
        let compiled = all.into_iter().map(|raw| {
            let pattern =
                Pattern::new(&raw.pattern).map_err(|why| ImportError::policy(&raw.name, why))?;
            Ok(Policy {
                raw,
                pattern,
                is_used: false,
                passed_over: None,
            })
        });
        compiled.collect::<Result<_, _>>().map(Self)
    }

    /// The alternate exchange that a policy gives to an exchange.
    pub(super) fn alternate(&mut self, exchange: &str) -> Result<Option<String>, ImportError> {
        let definition = self.choose(exchange, None, false)?;
        Ok(definition
            .get(ALTERNATE)
            .and_then(Value::as_str)
            .map(str::to_owned))
    }

    /// The arguments of a queue together with those that its policy and its operator policy stand for.
    pub(super) fn apply(
        &mut self,
        queue: &str,
        kind: QueueType,
        mut arguments: Arguments,
    ) -> Result<Arguments, ImportError> {
        let mut definition = self.choose(queue, Some(kind), false)?;
        for (key, value) in self.choose(queue, Some(kind), true)? {
            let value = lower(definition.get(&key), &value).unwrap_or(value);
            definition.insert(key, value);
        }
        for (key, mut value) in definition {
            let Some(name) = argument_of(&key) else {
                continue;
            };
            if is_reject_publish_dlx(&key, &value) {
                value = "reject-publish".into();
            }
            let value = match arguments.get(name) {
                Some(own) if kind != QueueType::Stream => {
                    lower(Some(own), &value).unwrap_or_else(|| own.clone())
                }
                _ => value,
            };
            arguments.insert(name.to_owned(), value);
        }
        if !arguments.contains_key(DEAD_LETTER_EXCHANGE) {
            arguments.remove(DEAD_LETTER_KEY);
        }
        Ok(arguments)
    }

    /// What was not applied. Call it after all queues and exchanges.
    pub(super) fn left_out(&self) -> Vec<LeftOut> {
        let mut all = Vec::new();
        for Policy {
            raw,
            is_used,
            passed_over,
            ..
        } in &self.0
        {
            let policy = format!("policy `{}`", raw.name);
            if let Some((queue, key)) = passed_over {
                let why = format!("RabbitMQ passes over a policy with `{key}` for their type");
                all.push(LeftOut::new(
                    format!("{policy} for queues such as `{queue}`"),
                    why,
                ));
            } else if !is_used {
                all.push(LeftOut::new(&policy, "it applies to nothing in the file"));
            }
            for (key, value) in &raw.definition {
                let why = if is_reject_publish_dlx(key, value) {
                    "`reject-publish-dlx` is not supported, so its queues get `reject-publish`"
                } else if key == ALTERNATE && value == "" {
                    "the default exchange cannot be an alternate"
                } else if key == ALTERNATE || argument_of(key).is_some() {
                    continue;
                } else if key.starts_with("ha-") || STORAGE_HINTS.contains(&&*format!("x-{key}")) {
                    "every queue is stored on every node"
                } else {
                    "Ticketrail has no such setting"
                };
                all.push(LeftOut::new(format!("`{key}` of {policy}"), why));
            }
        }
        all
    }

    /// The definition of the one policy that applies, or an empty one. An exchange has no `kind`.
    fn choose(
        &mut self,
        name: &str,
        kind: Option<QueueType>,
        is_of_operator: bool,
    ) -> Result<Arguments, ImportError> {
        for Policy {
            raw,
            pattern,
            is_used,
            passed_over,
        } in &mut self.0
        {
            let failed = |why| ImportError::policy(&raw.name, why);
            if raw.is_of_operator != is_of_operator
                || !covers(raw.apply_to, kind)
                || !pattern.matches(name).map_err(failed)?
            {
                continue;
            }
            let mut keys = raw.definition.keys();
            if let Some(key) = kind.and_then(|kind| keys.find(|key| !suits(key, kind))) {
                passed_over.get_or_insert_with(|| (name.to_owned(), key.clone()));
                continue;
            }
            *is_used = true;
            return Ok(raw.definition.clone());
        }
        Ok(Arguments::new())
    }
}

pub(super) fn covers(apply_to: ApplyTo, kind: Option<QueueType>) -> bool {
    match apply_to {
        ApplyTo::All => true,
        ApplyTo::Exchanges => kind.is_none(),
        ApplyTo::Queues => kind.is_some(),
        ApplyTo::ClassicQueues => kind == Some(QueueType::Classic),
        ApplyTo::QuorumQueues => kind == Some(QueueType::Quorum),
        ApplyTo::Streams => kind == Some(QueueType::Stream),
    }
}

/// RabbitMQ passes over a whole policy if one of its keys is for another type of queue.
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

fn argument_of(key: &str) -> Option<&'static str> {
    EFFECTIVE
        .into_iter()
        .chain([CONSUMER_TIMEOUT])
        .find(|name| name.strip_prefix("x-") == Some(key))
}

fn is_reject_publish_dlx(key: &str, value: &Value) -> bool {
    argument_of(key) == Some(OVERFLOW) && value == "reject-publish-dlx"
}

/// The lower of two limits, if both are numbers. A negative one means no limit.
pub(super) fn lower(one: Option<&Value>, other: &Value) -> Option<Value> {
    let both = [one?.as_i64()?, other.as_i64()?].into_iter();
    both.min_by_key(|limit| limit.cast_unsigned())
        .map(Value::from)
}
