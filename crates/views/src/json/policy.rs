//! Policies as JSON: a policy, the effect of changing it, and what it gives to one queue.

use serde_json::{Value, json};
use ticketrail_client::QueueSettings;
use ticketrail_client::proto::{
    AppliedPolicy, Policy, PolicyEffect, PolicyValue, PolicyValueStatus,
};

use super::{change, settings};
use crate::settings::{SETTINGS, Setting, scope_word, written_name};

/// A policy. Its `settings` has only the values that it gives, under the same keys as a queue's.
pub fn json(policy: &Policy) -> Value {
    json!({
        "name": policy.name,
        "pattern": policy.pattern,
        "priority": policy.priority,
        "applies_to": scope_word(policy.applies_to()),
        "settings": settings::given(&policy.settings.clone().unwrap_or_default()),
        "labels": policy.labels,
    })
}

/// What a change of a policy does to the existing queues, streams and groups.
pub fn effect(effect: &PolicyEffect) -> Value {
    json!({
        "matched_queues": effect.matched_queues,
        "changed_queues": effect.changed_queues,
        "deleted_messages": effect.deleted_messages,
        "dead_lettered_messages": effect.dead_lettered_messages,
        "queues": effect.queues.iter().map(change::json).collect::<Value>(),
    })
}

/// The policy of a queue or group whose settings are `in_effect`. `sources` says `policy` or `own` for each key of those settings.
pub fn applied(policy: &AppliedPolicy, in_effect: Option<&QueueSettings>) -> Value {
    let source = |setting: &Setting| match is_from(policy, setting, in_effect) {
        true => (settings::key(setting), "policy"),
        false => (settings::key(setting), "own"),
    };
    json!({
        "name": policy.name,
        "values": policy.values.iter().map(value_json).collect::<Value>(),
        "sources": SETTINGS.iter().map(source).collect::<Value>(),
        "own_settings": policy.own_settings.as_ref().map(settings::json),
    })
}

/// Whether the value in effect comes from the policy. It may do so indirectly: a dead-letter target changes the default of `max_deliveries`.
pub fn is_from(
    policy: &AppliedPolicy,
    setting: &Setting,
    in_effect: Option<&QueueSettings>,
) -> bool {
    let is_applied = |value: &PolicyValue| {
        value.name == setting.name && value.status() == PolicyValueStatus::Applied
    };
    let both = policy.own_settings.as_ref().zip(in_effect);
    policy.values.iter().any(is_applied)
        || both.is_some_and(|(own, now)| settings::get(setting, own) != settings::get(setting, now))
}

/// Why a value of a policy is not in effect in a queue or group. `None` if it is.
pub fn why_not(status: PolicyValueStatus) -> Option<&'static str> {
    Some(match status {
        PolicyValueStatus::Applied => return None,
        PolicyValueStatus::Overridden => "its own value wins",
        PolicyValueStatus::Exempt => "a policy gives nothing to its own dead-letter queue",
        PolicyValueStatus::Unsuitable => "it cannot have this value",
        PolicyValueStatus::Pending => "still pending; if that lasts, set the policy again",
        PolicyValueStatus::Unspecified => "this program does not know the reason",
    })
}

fn value_json(value: &PolicyValue) -> Value {
    let status = match value.status() {
        PolicyValueStatus::Unspecified => "unknown",
        PolicyValueStatus::Applied => "applied",
        PolicyValueStatus::Overridden => "overridden",
        PolicyValueStatus::Exempt => "exempt",
        PolicyValueStatus::Unsuitable => "unsuitable",
        PolicyValueStatus::Pending => "pending",
    };
    json!({
        "name": written_name(&value.name),
        "value": value.value,
        "status": status,
        "reason": why_not(value.status()),
    })
}

#[cfg(test)]
mod tests {
    use ticketrail_client::{OverflowPolicy, Target};

    use super::*;

    #[test]
    fn a_policy_has_only_the_values_that_it_gives() {
        let policy = Policy {
            settings: Some(QueueSettings {
                max_messages: Some(5),
                overflow: OverflowPolicy::RejectPublish.into(),
                ..QueueSettings::default()
            }),
            ..Policy::default()
        };
        let given = json!({ "max_messages": 5, "overflow": "reject_publish" });
        assert_eq!(json(&policy)["settings"], given);
        assert_eq!(json(&policy)["applies_to"], "queues");
        assert_eq!(json(&Policy::default())["settings"], json!({}));
    }

    #[test]
    fn a_default_that_follows_from_a_policy_comes_from_it() {
        let own = QueueSettings {
            max_deliveries: Some(0),
            max_messages: Some(5),
            ..QueueSettings::default()
        };
        let in_effect = QueueSettings {
            max_deliveries: Some(10),
            dead_letter: Some(Target::queue("dead").into()),
            ..own.clone()
        };
        let policy = AppliedPolicy {
            own_settings: Some(own),
            ..AppliedPolicy::default()
        };
        let object = applied(&policy, Some(&in_effect));
        assert_eq!(object["sources"]["max_deliveries"], "policy");
        assert_eq!(object["sources"]["max_messages"], "own");
    }
}
