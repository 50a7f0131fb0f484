//! Policies. Each scope has a sample.

use bytes::Bytes;
use ticketrail_core::command::ChangePolicies;
use ticketrail_core::row::{AppliedPolicy, PoliciesRow, QueueRow};
use ticketrail_core::*;

use super::rows::queue_row;

fn policies() -> Vec<Policy> {
    let policy = |applies_to: PolicyScope| Policy {
        name: format!("{applies_to:?}"),
        pattern: r"^orders\.".to_owned(),
        priority: -2,
        applies_to,
        settings: QueueChanges {
            max_messages: Some(Some(1_000)),
            ..QueueChanges::default()
        },
        labels: Labels::from_iter([("team", "shop")]),
    };
    PolicyScope::ALL.map(policy).to_vec()
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let command = Command::ChangePolicies(ChangePolicies {
        namespace: "default".to_owned(),
        set: policies(),
        remove: vec!["old".to_owned()],
    });
    vec![("change_policies", command, Vec::new())]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let all = Row::Policies(PoliciesRow {
        policies: policies(),
        pending_after: Some("orders".to_owned()),
    });
    let queue = Row::Queue(Box::new(QueueRow {
        policy: Some(AppliedPolicy {
            name: "Queues".to_owned(),
            own_settings: QueueSettings::default(),
        }),
        ..queue_row()
    }));
    vec![
        ("policies", RowKey::Policies("default".to_owned()), all),
        ("queue_with_policy", RowKey::Queue(QueueId(9)), queue),
    ]
}
