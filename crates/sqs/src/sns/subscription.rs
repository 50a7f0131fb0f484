//! A subscription and its attributes. A topic has at most one for each queue, as at Amazon.

use ticketrail_core::filter::Filter;
use ticketrail_core::{Binding, Destination};
use ticketrail_filters::BODY_POLICY_PREFIX;
use xxhash_rust::xxh3::xxh3_128;

use super::errors::{invalid, invalid_attribute};
use super::topic::{ATTRIBUTE_LABEL, Labels};
use super::topic_attributes::{flag, json_object};
use crate::context::{Context, name_in_arn};
use crate::error::Result;
use crate::wire::uuid;

/// The attribute with the queue's ARN, as the subscriber wrote it.
pub(super) const ENDPOINT: &str = "Endpoint";
pub(super) const RAW: &str = "RawMessageDelivery";
pub(super) const FILTER_POLICY: &str = "FilterPolicy";
pub(super) const FILTER_SCOPE: (&str, &str) = ("FilterPolicyScope", "MessageAttributes");

#[derive(Clone)]
pub(super) struct Subscription {
    pub(super) topic: String,
    pub(super) queue: String,
    /// Whether that queue has been deleted.
    pub(super) lacks_queue: bool,
    /// Whether its filter is stored in the form of [`super::spread`].
    pub(super) is_spread: bool,
    /// Its endpoint, and the attributes that differ from their defaults.
    pub(super) attributes: Labels,
}

impl Subscription {
    /// Reads the subscription from the one of its bindings that has its labels.
    pub(super) fn of(
        binding: &Binding,
        queue: &str,
        labels: &ticketrail_core::Labels,
    ) -> Option<Self> {
        let attribute = |(key, text): (&str, &str)| {
            Some((
                key.strip_prefix(ATTRIBUTE_LABEL)?.to_owned(),
                text.to_owned(),
            ))
        };
        let attributes: Labels = labels.iter().filter_map(attribute).collect();
        attributes.contains_key(ENDPOINT).then(|| Self {
            topic: binding.exchange.clone(),
            queue: queue.to_owned(),
            lacks_queue: matches!(binding.to, Destination::Exchange(_)),
            is_spread: !binding.rule.headers.is_empty(),
            attributes,
        })
    }

    pub(super) fn labels(&self) -> Labels {
        let label =
            |(name, value): (&String, &String)| (format!("{ATTRIBUTE_LABEL}{name}"), value.clone());
        self.attributes.iter().map(label).collect()
    }

    pub(super) fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.get(name).map(String::as_str)
    }

    pub(super) fn is_raw(&self) -> bool {
        self.attribute(RAW) == Some("true")
    }

    pub(super) fn filter(&self) -> Result<Option<Filter>> {
        let Some(policy) = self.attribute(FILTER_POLICY) else {
            return Ok(None);
        };
        let parsed = match self.attribute(FILTER_SCOPE.0) {
            Some(_) => ticketrail_filters::parse(&format!("{BODY_POLICY_PREFIX} {policy}")),
            None => ticketrail_filters::parse(policy),
        };
        let refusal = |why| invalid(format_args!("{FILTER_POLICY}: {why}"));
        parsed.map(Some).map_err(refusal)
    }

    pub(super) fn arn(&self, context: &Context<'_>) -> String {
        arn(context, &self.topic, &self.queue)
    }

    /// Checks an attribute, and sets it. An empty value means its default. [`Self::filter`] checks the policy, which depends on its scope.
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let refuse = |why: &str| Err(invalid_attribute(name, why));
        let kept = match name {
            RAW => flag(name, value)?.then_some("true"),
            "FilterPolicy"
            | "FilterPolicyScope"
            | "DeliveryPolicy"
            | "RedrivePolicy"
            | "ReplayPolicy"
            | "SubscriptionRoleArn"
                if value.is_empty() =>
            {
                None
            }
            FILTER_POLICY => (!json_object(name, value)?.is_empty()).then_some(value),
            "FilterPolicyScope" if value == FILTER_SCOPE.1 => None,
            "FilterPolicyScope" if value == "MessageBody" => Some(value),
            "FilterPolicyScope" => {
                return refuse("it must be `MessageAttributes` or `MessageBody`");
            }
            // It concerns only subscribers over HTTP, at Amazon too.
            "DeliveryPolicy" => json_object(name, value).map(|_| Some(value))?,
            // A publish stores its message in all queues or fails, so no message is ever undeliverable.
            "RedrivePolicy" => {
                let policy = json_object(name, value)?;
                let target = policy
                    .get("deadLetterTargetArn")
                    .and_then(|arn| arn.as_str());
                match target.and_then(|arn| name_in_arn(arn, "sqs")) {
                    Some(_) => Some(value),
                    None if policy.is_empty() => None,
                    None => return refuse("`deadLetterTargetArn` must be the ARN of a queue"),
                }
            }
            "ReplayPolicy" if json_object(name, value)?.is_empty() => None,
            "ReplayPolicy" => {
                return refuse("Ticketrail has no archive of a topic to replay. Leave it out");
            }
            "SubscriptionRoleArn" => {
                return refuse("it is for Firehose, not for a queue. Leave it out");
            }
            _ => return refuse("a subscription has no such attribute that can be set"),
        };
        match kept {
            Some(value) => self.attributes.insert(name.to_owned(), value.to_owned()),
            None => self.attributes.remove(name),
        };
        Ok(())
    }
}

/// The last part of a subscription's ARN. Programs and bindings keep it, so never change the formula.
pub(super) fn id(topic: &str, queue: &str) -> String {
    uuid(xxh3_128(format!("{topic}:{queue}").as_bytes()), 0)
}

pub(super) fn arn(context: &Context<'_>, topic: &str, queue: &str) -> String {
    context.arn("sns", &format!("{topic}:{}", id(topic, queue)))
}
