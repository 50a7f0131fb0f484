//! What changes in a topology.

use serde_json::{Value, json};
use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{ChangeKind, TopologyChange};

use super::{binding, text};

/// A change: of what, and what differs.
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
        None => ("unknown", Value::Null),
    };
    let settings = change.settings.iter().map(
        |setting| json!({ "name": setting.name, "before": setting.before, "after": setting.after }),
    );
    json!({
        "change": kind,
        subject: value,
        "group": text(&change.group),
        "settings": settings.collect::<Vec<_>>(),
        "messages": change.messages,
    })
}

/// The same for a page, with a [`binding::exact`] binding.
pub(crate) fn exact(change: &TopologyChange) -> Value {
    let mut object = json(change);
    if let Some(Subject::Binding(binding)) = &change.subject {
        object["binding"] = binding::exact(binding);
    }
    object
}
