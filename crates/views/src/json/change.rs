//! Topology changes as JSON.

use serde_json::{Value, json};
use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{ChangeKind, SettingChange, TopologyChange};

use super::{binding, text};

/// One change of a topology, with its subject and the settings that differ.
pub fn json(change: &TopologyChange) -> Value {
    let kind = match change.kind() {
        ChangeKind::Unspecified => "unknown",
        ChangeKind::Create => "create",
        ChangeKind::Update => "update",
        ChangeKind::Delete => "delete",
    };
    let (subject, value) = match &change.subject {
        Some(Subject::NamespaceItself(_)) => ("namespace", true.into()),
        Some(Subject::Queue(queue)) => ("queue", queue.as_str().into()),
        Some(Subject::Exchange(exchange)) => ("exchange", exchange.as_str().into()),
        Some(Subject::Binding(binding)) => ("binding", binding::json(binding)),
        Some(Subject::Schedule(schedule)) => ("schedule", schedule.as_str().into()),
        Some(Subject::Policy(policy)) => ("policy", policy.as_str().into()),
        None => ("unknown", Value::Null),
    };
    json!({
        "change": kind,
        subject: value,
        "group": text(&change.group),
        "settings": settings(&change.settings),
        "messages": change.messages,
    })
}

/// The settings that change, each with its value before and after.
pub fn settings(changes: &[SettingChange]) -> Value {
    let one =
        |one: &SettingChange| json!({ "name": one.name, "before": one.before, "after": one.after });
    changes.iter().map(one).collect()
}

/// A topology change as JSON for the web console, with any binding in the form of [`binding::exact`].
pub fn exact(change: &TopologyChange) -> Value {
    let mut object = json(change);
    if let Some(Subject::Binding(binding)) = &change.subject {
        object["binding"] = binding::exact(binding);
    }
    object
}
