//! What a file changes in the topology of a namespace.

use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{ChangeKind, SettingChange, TopologyChange};
use ticketrail_views::settings::written_name;
use ticketrail_views::text::units::count_of;

use super::{binding, name};

pub(crate) use ticketrail_views::json::change::json;

/// A change in one line: + is created, ~ changed, - deleted.
pub(crate) fn line(change: &TopologyChange) -> String {
    let sign = match change.kind() {
        ChangeKind::Unspecified => '?',
        ChangeKind::Create => '+',
        ChangeKind::Update => '~',
        ChangeKind::Delete => '-',
    };
    let subject = match &change.subject {
        Some(Subject::NamespaceItself(_)) => "namespace".to_owned(),
        Some(Subject::Queue(stream)) if !change.group.is_empty() => {
            format!("group {} of {}", name(&change.group), name(stream))
        }
        Some(Subject::Queue(queue)) => format!("queue {}", name(queue)),
        Some(Subject::Exchange(exchange)) => format!("exchange {}", name(exchange)),
        Some(Subject::Binding(binding)) => format!("binding {}", binding::text(binding)),
        Some(Subject::Schedule(schedule)) => format!("schedule {}", name(schedule)),
        Some(Subject::Policy(policy)) => format!("policy {}", name(policy)),
        None => "something that this program does not know".to_owned(),
    };
    let mut told: Vec<String> = change.settings.iter().map(setting).collect();
    if change.messages > 0 {
        let verb = match change.subject {
            Some(Subject::Policy(_)) => "deletes",
            _ => "has",
        };
        told.push(format!("{verb} {}", count_of(change.messages, "message")));
    }
    match told.is_empty() {
        true => format!("{sign} {subject}"),
        false => format!("{sign} {subject}: {}", told.join(", ")),
    }
}

pub(crate) fn setting(change: &SettingChange) -> String {
    let (before, after) = (name(&change.before), name(&change.after));
    format!("{} {before} → {after}", written_name(&change.name))
}

/// Counts the changes by kind: `created: 2 queues, 1 binding; deleted: 1 exchange`.
pub(crate) fn summary(changes: &[TopologyChange]) -> String {
    let kinds = [
        ("created", ChangeKind::Create),
        ("changed", ChangeKind::Update),
        ("deleted", ChangeKind::Delete),
    ];
    let parts = kinds.into_iter().filter_map(|(word, kind)| {
        let counted = counted(changes, kind);
        (!counted.is_empty()).then(|| format!("{word}: {counted}"))
    });
    parts.collect::<Vec<_>>().join("; ")
}

/// Counts the changes of one kind, as in `2 queues, 1 binding`. Empty if there are none.
pub(crate) fn counted(changes: &[TopologyChange], kind: ChangeKind) -> String {
    let words = [
        "queue",
        "group",
        "exchange",
        "binding",
        "schedule",
        "namespace",
        "policy",
    ];
    let mut counts = [0_u64; 7];
    for change in changes.iter().filter(|change| change.kind() == kind) {
        match change.subject {
            Some(Subject::Queue(_)) if change.group.is_empty() => counts[0] += 1,
            Some(Subject::Queue(_)) => counts[1] += 1,
            Some(Subject::Exchange(_)) => counts[2] += 1,
            Some(Subject::Binding(_)) => counts[3] += 1,
            Some(Subject::Schedule(_)) => counts[4] += 1,
            Some(Subject::NamespaceItself(_)) => counts[5] += 1,
            Some(Subject::Policy(_)) => counts[6] += 1,
            None => {}
        }
    }
    let counted = words
        .into_iter()
        .zip(counts)
        .filter(|(_, count)| *count > 0);
    let counted = counted.map(|(word, count)| count_of(count, word).replace("policys", "policies"));
    counted.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::Binding;

    fn change(kind: ChangeKind, subject: Subject) -> TopologyChange {
        TopologyChange {
            kind: kind.into(),
            subject: Some(subject),
            ..Default::default()
        }
    }

    #[test]
    fn each_change_is_a_line_with_its_sign() {
        let errors = Binding::to_queue("logs", "errors").key("*.error");
        let mut lease = change(ChangeKind::Update, Subject::Queue("orders".to_owned()));
        lease.settings.push(SettingChange {
            name: "lease_duration".to_owned(),
            before: "30s".to_owned(),
            after: "1m".to_owned(),
        });
        let mut full = change(ChangeKind::Delete, Subject::Queue("jobs".to_owned()));
        full.messages = 2;
        let changes = [
            change(ChangeKind::Create, Subject::Queue("errors".to_owned())),
            lease,
            change(ChangeKind::Create, Subject::Binding(errors.into())),
            change(ChangeKind::Delete, Subject::Exchange("old".to_owned())),
            full,
        ];
        assert_eq!(
            changes.each_ref().map(line),
            [
                "+ queue errors",
                "~ queue orders: lease 30s → 1m",
                "+ binding from logs to queue errors (*.error)",
                "- exchange old",
                "- queue jobs: has 2 messages",
            ]
        );
        let text = "created: 1 queue, 1 binding; changed: 1 queue; deleted: 1 queue, 1 exchange";
        assert_eq!(summary(&changes), text);
        assert_eq!(json(&changes[1])["queue"], "orders");
        assert_eq!(summary(&[]), "");
    }
}
