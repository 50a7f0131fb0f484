//! The settings that should be the same on all nodes, and where they are not.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use ticketrail_client::proto::SharedSetting;
use ticketrail_views::overview::Answers;

/// A setting that has more than one value.
pub(in crate::verbs) struct Difference {
    name: String,
    /// Each value, with the nodes that have it.
    values: Vec<(Value, Vec<u64>)>,
}

/// The settings of each member that has reported them. A node of release 0.4.0 reports none.
pub(super) fn of_members(answers: &Answers) -> Vec<(u64, &[SharedSetting])> {
    let members = answers.nodes().into_iter();
    let members = members.filter(|known| known.node.is_some());
    let all =
        members.filter_map(|known| Some((known.node_id, known.own?.shared_settings.as_slice())));
    all.filter(|(_, settings)| !settings.is_empty()).collect()
}

/// Whether the setting has the addresses of a port, which are each node's own.
pub(in crate::verbs) fn is_port(name: &str) -> bool {
    name.ends_with("listen")
}

pub(in crate::verbs) fn value_of(setting: &SharedSetting) -> Value {
    serde_json::from_str(&setting.value_json).unwrap_or_default()
}

/// Compares each setting among the members that know it.
pub(in crate::verbs) fn differences(members: &[(u64, &[SharedSetting])]) -> Vec<Difference> {
    let mut all: BTreeMap<&str, Vec<(Value, Vec<u64>)>> = BTreeMap::new();
    for &(id, settings) in members {
        for setting in settings {
            let value = match value_of(setting) {
                Value::String(_) if is_port(&setting.name) => json!("open"),
                value => value,
            };
            let values = all.entry(setting.name.as_str()).or_default();
            match values.iter_mut().find(|(known, _)| *known == value) {
                Some((_, ids)) => ids.push(id),
                None => values.push((value, vec![id])),
            }
        }
    }
    let differing = all.into_iter().filter(|(_, values)| values.len() > 1);
    differing
        .map(|(name, values)| Difference {
            name: name.to_owned(),
            values,
        })
        .collect()
}

/// The warning about `differences`, if there are any.
pub(in crate::verbs) fn remark(differences: &[Difference]) -> Option<String> {
    let lines: Vec<String> = differences.iter().map(Difference::line).collect();
    (!lines.is_empty()).then(|| {
        format!(
            "warning: these settings differ between nodes, and a client may use any node. Make them the same, and restart the changed \
             nodes:\n  {}",
            lines.join("\n  ")
        )
    })
}

impl Difference {
    fn line(&self) -> String {
        let part = |(value, ids): &(Value, Vec<u64>)| {
            let nodes = if ids.len() == 1 { "node" } else { "nodes" };
            let ids: Vec<String> = ids.iter().map(u64::to_string).collect();
            let value = match value {
                Value::Null => "not set".to_owned(),
                _ if is_port(&self.name) => "open".to_owned(),
                value => value.to_string(),
            };
            format!("{value} on {nodes} {}", ids.join(", "))
        };
        let parts: Vec<String> = self.values.iter().map(part).collect();
        format!("{}: {}", self.name, parts.join("; "))
    }

    pub(super) fn json(&self) -> Value {
        let values = self.values.iter();
        let values = values.map(|(value, ids)| json!({ "value": value, "node_ids": ids }));
        json!({ "setting": self.name, "values": values.collect::<Vec<_>>() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_addresses_nor_the_settings_of_a_newer_release_are_a_difference() {
        let setting = |name: &str, value: Value| SharedSetting {
            name: name.to_owned(),
            value_json: value.to_string(),
            is_default: false,
        };
        let older = [setting("redis.listen", json!("a:1"))];
        let newer = [
            setting("redis.listen", json!("b:2")),
            setting("new", json!(1)),
        ];
        let closed = [setting("redis.listen", Value::Null)];
        let members = [(1, &older[..]), (2, &newer[..]), (3, &closed[..])];
        assert!(differences(&members[..2]).is_empty());
        let lines: Vec<String> = differences(&members).iter().map(Difference::line).collect();
        assert_eq!(
            lines,
            ["redis.listen: open on nodes 1, 2; not set on node 3"]
        );
    }
}
