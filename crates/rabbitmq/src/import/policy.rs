//! Chooses the policies of a queue or an exchange, and merges them with its arguments, by RabbitMQ's rules.

use std::cmp::Reverse;

use serde_json::Value;
use ticketrail_api::v1;

use super::{ImportError, ImportedPolicy, LeftOut};
use crate::declaration::Arguments;
use crate::exchange::ALTERNATE;
use crate::pattern::Pattern;
use crate::policy::{
    ApplyTo, Policy, argument_of, is_about_storage, is_reject_publish_dlx, supported_value,
};
use crate::queue::QueueType;
use crate::queue::arguments::{DEAD_LETTER_EXCHANGE, DEAD_LETTER_KEY};

/// The policies of a virtual host, the highest priority first.
pub(super) struct Policies(Vec<Candidate>);

/// The arguments of a queue together with those that its policy and its operator policy stand for.
pub(super) struct Applied {
    pub(super) arguments: Arguments,
    /// The place of its policy, and the arguments without those that the policy's rules give.
    pub(super) under_rules: Option<(usize, Arguments)>,
}

struct Candidate {
    raw: Policy,
    pattern: Pattern,
    is_used: bool,
    /// The first queue that matched but was of the wrong type, and the key that it does not take.
    passed_over: Option<(String, String)>,
    queues: Vec<v1::DeclaredQueue>,
}

impl Policies {
    pub(super) fn new(mut all: Vec<Policy>) -> Result<Self, ImportError> {
        all.sort_by_cached_key(|raw| (Reverse(raw.priority), raw.name.clone()));
        let compiled = all.into_iter().map(|raw| {
            let pattern =
                Pattern::new(&raw.pattern).map_err(|why| ImportError::policy(&raw.name, why))?;
            Ok(Candidate {
                raw,
                pattern,
                is_used: false,
                passed_over: None,
                queues: Vec::new(),
            })
        });
        compiled.collect::<Result<_, _>>().map(Self)
    }

    /// The alternate exchange that a policy gives to an exchange.
    pub(super) fn alternate(&mut self, exchange: &str) -> Result<Option<String>, ImportError> {
        let place = self.choose(exchange, None, false)?;
        let value = place.and_then(|place| self.0[place].raw.definition.get(ALTERNATE));
        Ok(value.and_then(Value::as_str).map(str::to_owned))
    }

    pub(super) fn apply(
        &mut self,
        queue: &str,
        kind: QueueType,
        own: &Arguments,
    ) -> Result<Applied, ImportError> {
        let place = self.choose(queue, Some(kind), false)?;
        let of_operator = self.choose(queue, Some(kind), true)?;
        let definition = |place: Option<usize>| {
            let found = place.map(|place| self.0[place].raw.definition.clone());
            found.unwrap_or_default()
        };
        let under_rules = place.map(|place| {
            let mut rest = definition(Some(place));
            rest.retain(|key, _| self.0[place].raw.why_not_in_rule(key).is_some());
            (place, merged(own, kind, rest, definition(of_operator)))
        });
        Ok(Applied {
            arguments: merged(own, kind, definition(place), definition(of_operator)),
            under_rules,
        })
    }

    /// Records a queue as it is under the rules of the policy at `place`.
    pub(super) fn add_queue(&mut self, place: usize, queue: v1::DeclaredQueue) {
        self.0[place].queues.push(queue);
    }

    /// What was not applied, or is applied only to what the file has. Call it after all queues and exchanges.
    pub(super) fn left_out(&self) -> Vec<LeftOut> {
        let mut all = Vec::new();
        for Candidate {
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
            }
            if !is_for_queues(raw)
                && let Err(why) = raw.rules()
            {
                let what = match (*is_used, raw.is_of_operator) {
                    (false, _) => policy.clone(),
                    (true, false) => format!("{policy} for later exchanges"),
                    (true, true) => format!("{policy} for later queues"),
                };
                all.push(LeftOut::new(what, why.to_string()));
            }
            for (key, value) in &raw.definition {
                let mut what = format!("`{key}` of {policy}");
                let why = if is_reject_publish_dlx(key, value) {
                    "`reject-publish-dlx` is not supported, so its queues get `reject-publish`"
                } else if key == ALTERNATE && value == "" {
                    "the default exchange cannot be an alternate"
                } else if let Some(why) = raw.why_not_in_rule(key).filter(|_| is_for_queues(raw)) {
                    what.push_str(" for what is declared later");
                    why
                } else if key == ALTERNATE || argument_of(key).is_some() {
                    continue;
                } else if is_about_storage(key) {
                    "every queue is stored on every node"
                } else {
                    "Ticketrail has no such setting"
                };
                all.push(LeftOut::new(what, why));
            }
        }
        all
    }

    pub(super) fn into_imported(self) -> Vec<ImportedPolicy> {
        let all = self.0.into_iter().filter(|one| is_for_queues(&one.raw));
        all.map(|Candidate { raw, queues, .. }| ImportedPolicy {
            rules: raw.rules(),
            name: raw.name,
            priority: raw.priority,
            queues,
        })
        .collect()
    }

    /// The place of the one policy that applies. An exchange has no `kind`.
    fn choose(
        &mut self,
        name: &str,
        kind: Option<QueueType>,
        is_of_operator: bool,
    ) -> Result<Option<usize>, ImportError> {
        for (place, one) in self.0.iter_mut().enumerate() {
            let raw = &one.raw;
            let failed = |why| ImportError::policy(&raw.name, why);
            if raw.is_of_operator != is_of_operator
                || !raw.covers(kind)
                || !one.pattern.matches(name).map_err(failed)?
            {
                continue;
            }
            if let Some(key) = kind.and_then(|kind| raw.unsuitable_key(kind)) {
                one.passed_over
                    .get_or_insert_with(|| (name.to_owned(), key.clone()));
                continue;
            }
            one.is_used = true;
            return Ok(Some(place));
        }
        Ok(None)
    }
}

/// Whether it competes with the other ordinary policies for queues.
fn is_for_queues(policy: &Policy) -> bool {
    !policy.is_of_operator && policy.apply_to != ApplyTo::Exchanges
}

fn merged(
    own: &Arguments,
    kind: QueueType,
    mut definition: Arguments,
    of_operator: Arguments,
) -> Arguments {
    for (key, value) in of_operator {
        let value = lower(definition.get(&key), &value).unwrap_or(value);
        definition.insert(key, value);
    }
    let mut arguments = own.clone();
    for (key, value) in &definition {
        let Some(name) = argument_of(key) else {
            continue;
        };
        let value = supported_value(key, value);
        let value = match own.get(name) {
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
    arguments
}

/// The lower of two limits, if both are numbers. A negative one means no limit.
pub(super) fn lower(one: Option<&Value>, other: &Value) -> Option<Value> {
    let both = [one?.as_i64()?, other.as_i64()?].into_iter();
    both.min_by_key(|limit| limit.cast_unsigned())
        .map(Value::from)
}
