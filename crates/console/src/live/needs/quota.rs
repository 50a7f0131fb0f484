//! Alerts for namespaces at their quota. Their queues may merely look stuck, because a worker blocked on a publish finishes nothing.

use std::collections::HashMap;

use ticketrail_client::proto::Namespace;
use ticketrail_views::overview::QueueRow;
use ticketrail_views::text::units::show_count;

use super::sentence::Sentence;
use super::{Kind, Need, Subject, Weight};

pub(in crate::live) fn of_quotas(namespaces: &[Namespace], queues: &[QueueRow]) -> Vec<Need> {
    let mut loads: HashMap<&str, (u64, u64)> = HashMap::new();
    for row in queues {
        let (bytes, messages) = loads.entry(&row.namespace).or_default();
        *bytes += row.stats.bytes;
        *messages += row.ready + row.in_flight + row.delayed + row.parked + row.stats.kept;
    }
    let mut needs = Vec::new();
    for namespace in namespaces {
        let name = namespace.name.as_str();
        let quota = namespace.quota.unwrap_or_default();
        let used = namespace.quota_use.unwrap_or_default();
        let mean_bytes = loads
            .get(name)
            .and_then(|(bytes, messages)| bytes.checked_div(*messages));
        let troubles = [
            of_bytes(used.bytes, quota.max_bytes, mean_bytes.unwrap_or_default()),
            of_count(used.queues, quota.max_queues, "queues, streams and groups"),
            of_count(
                used.routes,
                quota.max_routes,
                "exchanges, bindings and schedules",
            ),
        ];
        for (weight, words) in troubles.into_iter().flatten() {
            let sentence = Sentence::default()
                .says("Namespace ")
                .name(name)
                .says(words);
            let subject = Subject::Namespace {
                namespace: name.to_owned(),
            };
            needs.push(Need::new(Kind::Quota, weight, subject, sentence));
        }
    }
    needs
}

fn of_bytes(used: u64, max: u64, mean_bytes: u64) -> Option<(Weight, String)> {
    ticketrail_views::advice::quota::warning(used, max, mean_bytes).map(|warning| match warning {
        (true, words) => (Weight::Grave, words),
        (false, words) => (Weight::Notable, words),
    })
}

fn of_count(used: u64, max: u64, things: &str) -> Option<(Weight, String)> {
    let words = format!(
        " has reached its quota of {things} ({}): no more can be created",
        show_count(max)
    );
    (max > 0 && used >= max).then_some((Weight::Minor, words))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_full_when_a_usual_message_does_not_fit() {
        let weight = |used, max, mean| of_bytes(used, max, mean).map(|(weight, _)| weight);
        assert_eq!(weight(800, 0, 400), None);
        assert_eq!(weight(800, 1_000, 200), None);
        assert_eq!(weight(800, 1_000, 400), Some(Weight::Grave));
        assert_eq!(weight(900, 1_000, 10), Some(Weight::Notable));
        assert_eq!(weight(u64::MAX, 1_000, 0), Some(Weight::Grave));
    }
}
