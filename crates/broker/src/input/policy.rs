//! Validates a policy.

use ticketrail_core::{Pattern, Policy, PolicyScope};
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};

use super::check::{name, new_name};
use super::queue_settings::of_policy;
use super::valid::Valid;

impl Valid<Policy> {
    /// The field `policy` of a request.
    ///
    /// # Errors
    /// It is absent, or one of its fields is invalid.
    pub fn policy(wire: Option<v1::Policy>) -> Result<Self, Problem> {
        let wire = wire.ok_or_else(|| Problem::invalid_field("policy", "given"))?;
        let checked = policy(wire).map_err(|problem| problem.inside("policy"));
        checked.map(Self)
    }
}

/// Validates a policy. Errors name its fields without a prefix.
pub(crate) fn policy(wire: v1::Policy) -> Result<Policy, Problem> {
    name(&wire.name, "name")?;
    Pattern::new(&wire.pattern).map_err(|must| Problem::field_must("pattern", must))?;
    let applies_to = scope(wire.applies_to)?;
    let settings = of_policy(&wire.settings.unwrap_or_default(), applies_to.role())?;
    if let Some(Some(target)) = &settings.dead_letter {
        match target.to_queue() {
            Some(queue) => new_name(queue, "settings.dead_letter.routing_key")?,
            None => new_name(&target.exchange, "settings.dead_letter.exchange")?,
        }
    }
    let policy = Policy {
        labels: Valid::labels(&wire.labels, "labels")?.0,
        name: wire.name,
        pattern: wire.pattern,
        priority: wire.priority,
        applies_to,
        settings,
    };
    match policy.wrong_labels() {
        Some(must) => Err(Problem::field_must("labels", must)),
        None => Ok(policy),
    }
}

fn scope(wire: i32) -> Result<PolicyScope, Problem> {
    let mut all = PolicyScope::ALL.into_iter();
    let found = all.find(|scope| public::policy_scope(*scope) as i32 == wire);
    found
        .or((wire == 0).then_some(PolicyScope::Queues))
        .ok_or_else(|| {
            let must =
                format!("QUEUES, CLASSIC_QUEUES, QUORUM_QUEUES, STREAMS or GROUPS, it is {wire}");
            Problem::invalid_field("applies_to", must)
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn careful() -> v1::Policy {
        v1::Policy {
            name: "careful".to_owned(),
            pattern: "^jobs".to_owned(),
            priority: -1,
            applies_to: v1::PolicyScope::QuorumQueues as i32,
            settings: Some(v1::QueueSettings {
                max_deliveries: Some(10),
                max_messages: Some(0),
                overflow: v1::OverflowPolicy::RejectPublish as i32,
                ..Default::default()
            }),
            labels: [("team".to_owned(), "shop".to_owned())].into(),
        }
    }

    #[test]
    fn a_policy_is_shown_as_it_was_given() {
        let valid = Valid::policy(Some(careful())).unwrap();
        assert_eq!(public::policy(&valid), careful());
    }

    #[test]
    fn each_wrong_field_is_named() {
        fn s(policy: &mut v1::Policy) -> &mut v1::QueueSettings {
            policy.settings.as_mut().unwrap()
        }
        type Change = fn(&mut v1::Policy);
        let table: &[(Change, &str)] = &[
            (|p| p.name.clear(), "name"),
            (|p| p.pattern = "*".to_owned(), "pattern"),
            (|p| p.applies_to = 77, "applies_to"),
            (
                |p| p.set_applies_to(v1::PolicyScope::Groups),
                "settings.max_messages",
            ),
            (|p| s(p).kind = 1, "settings.kind"),
            (|p| s(p).auto_delete = true, "settings.auto_delete"),
            (
                |p| s(p).dead_letter = Some(Default::default()),
                "settings.dead_letter.routing_key",
            ),
            (
                |p| p.labels.extend([("note".to_owned(), "x".repeat(2_000))]),
                "labels",
            ),
        ];
        for (change, field) in table {
            let mut wire = careful();
            change(&mut wire);
            let problem = Valid::policy(Some(wire)).unwrap_err();
            let named = format!("`policy.{field}`");
            assert!(problem.message().starts_with(&named), "{problem}");
        }
    }
}
