//! The policy that NServiceBus sets for each of its queues when it starts, often without the permissions for policies.

use serde_json::Value;

use super::policy::lower;
use crate::policy::Policy;
use crate::queue::arguments::{DELIVERY_LIMIT, deliveries_within};
use crate::queue::{Queue, QueueType};

/// A policy that gives one quorum queue a delivery limit. It needs no rule that stays, since it can become that queue's setting.
#[derive(Debug)]
pub struct DeliveryLimitPolicy {
    /// The name of the queue.
    pub queue: String,
    limit: i64,
}

impl DeliveryLimitPolicy {
    /// `None` if the policy is not of this kind.
    #[must_use]
    pub fn of(raw: &Policy) -> Option<Self> {
        let limit = raw.definition.get("delivery-limit")?.as_i64()?;
        let queue = only_match(&raw.pattern)?;
        (raw.definition.len() == 1 && raw.covers(Some(QueueType::Quorum)))
            .then_some(Self { queue, limit })
    }

    /// The `max_deliveries` of its queue, or 0 for no limit. As in RabbitMQ, a lower limit among the queue's arguments wins.
    #[must_use]
    pub fn max_deliveries(&self, declared: &Queue) -> u32 {
        let lowest = lower(declared.arguments.get(DELIVERY_LIMIT), &self.limit.into());
        let limit = lowest.as_ref().and_then(Value::as_i64);
        deliveries_within(limit.unwrap_or(self.limit)).unwrap_or(0)
    }
}

/// The name in a pattern such as `^Sales\.Orders$`. `None` if the pattern may match others.
fn only_match(pattern: &str) -> Option<String> {
    let mut rest = pattern.strip_prefix('^')?.strip_suffix('$')?.chars();
    let mut name = String::new();
    while let Some(next) = rest.next() {
        name.push(match next {
            '\\' => rest.next().filter(|escaped| !escaped.is_alphanumeric())?,
            _ if ".^$*+?()[{|".contains(next) => return None,
            _ => next,
        });
    }
    Some(name)
}
