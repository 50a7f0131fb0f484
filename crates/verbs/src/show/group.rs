//! Consumer groups: their positions, lag, settings and counts.

use ticketrail_client::proto::{Group, Queue};
use ticketrail_views::settings::Owner;
use ticketrail_views::text::units::{count_of, show_count};

use super::{about, key, name, only_if, policy, queue, quoted, time};

pub(crate) use ticketrail_views::json::group::{detailed_json, json, seek_json};

const TITLES: [&str; 12] = [
    "STREAM",
    "GROUP",
    "TYPE",
    "#POSITION",
    "#LAG",
    "#LAG TIME",
    "#IN FLIGHT",
    "#CONSUMERS",
    "#PARKED",
    "#DEAD-LETTERED",
    "#CUT",
    "STATE",
];

/// A table of groups. The columns for Kafka's groups and for messages lost to retention are omitted if they are empty.
pub(crate) fn table(
    groups: &[Group],
    with_stream: bool,
    receivers: impl Fn(&Group) -> u32,
) -> String {
    let rows = groups.iter().map(|group| {
        let stats = group.stats.unwrap_or_default();
        let of_leases = |count| match group.has_positions {
            true => "-".to_owned(),
            false => show_count(count),
        };
        [
            only_if(with_stream, || name(&group.stream)),
            name(&group.name),
            only_if(group.has_positions, || "Kafka".to_owned()),
            show_count(group.next_offset),
            show_count(group.lag),
            lag_time(group),
            of_leases(stats.in_flight),
            stats.consumers.saturating_add(receivers(group)).to_string(),
            of_leases(stats.parked),
            of_leases(stats.dead_lettered_out),
            only_if(stats.cut > 0, || show_count(stats.cut)),
            state(group).to_owned(),
        ]
    });
    super::table_of(
        &TITLES,
        &rows.collect::<Vec<_>>(),
        &["STREAM", "TYPE", "#CUT"],
    )
}

/// The names and values that `show` prints. `until` says what parked dead letters wait for, if their target refuses them.
pub(crate) fn pairs(
    group: &Group,
    receivers: u32,
    until: Option<&str>,
) -> Vec<(&'static str, String)> {
    let (as_queue, stats) = (as_queue(group), group.stats.unwrap_or_default());
    let settings = group.settings.clone().unwrap_or_default();
    let gap = || ("", String::new());
    let count = |(what, count): (&'static str, u64)| (what, show_count(count));
    let mut pairs = first_pairs(group);
    pairs.extend((!group.queue_name.is_empty()).then(|| ("AMQP, SQS queue", queue_name(group))));
    pairs.push(gap());
    pairs.extend(queue::settings_pairs(&settings, until));
    pairs.extend(Owner::Group.shown(&settings));
    pairs.extend(key::settings_pairs(&settings));
    pairs.extend(queue::single_active_pairs(&as_queue));
    pairs.extend(policy::applied_pairs(group.policy.as_ref(), &settings));
    pairs.extend([
        gap(),
        count(("position", group.next_offset)),
        ("lag", count_of(group.lag, "message")),
        ("lag time", lag_time(group)),
    ]);
    pairs.extend((group.lag > 0).then(|| count(("oldest pending", group.oldest_pending_offset))));
    pairs.extend(queue::current_counts(&stats, receivers));
    pairs.extend(key::stats_pairs(&stats));
    pairs.extend(queue::failing_pairs(&as_queue, &stats));
    pairs.push(gap());
    let ever = [
        ("published", stats.published),
        ("replayed", stats.replayed),
        ("moved in", stats.redriven_in),
        ("acknowledged", stats.acknowledged),
        ("dead-lettered out", stats.dead_lettered_out),
        ("expired", stats.expired),
        ("dropped", stats.dropped),
        ("skipped", stats.skipped),
        ("cut", stats.cut),
        ("moved, deleted", stats.moved),
        ("delivered", stats.granted),
        ("redelivered", stats.redelivered),
    ];
    pairs.extend(ever.map(count));
    pairs.extend((stats.compacted > 0).then(|| count(("compacted", stats.compacted))));
    pairs
}

/// The lines with which `show` begins, for both types of group.
pub(super) fn first_pairs(group: &Group) -> Vec<(&'static str, String)> {
    let mut pairs = vec![
        ("name", name(&group.name)),
        ("stream", name(&group.stream)),
        ("namespace", name(&group.namespace)),
        ("state", state(group).to_owned()),
    ];
    pairs.extend(time(group.created_at.as_ref()).map(|created| ("created", created)));
    pairs
}

/// Converts a group to a `Queue`, filling in the fields that the two have in common.
pub(crate) fn as_queue(group: &Group) -> Queue {
    Queue {
        namespace: group.namespace.clone(),
        name: group.stream.clone(),
        settings: group.settings.clone(),
        policy: group.policy.clone(),
        incarnation: group.incarnation,
        paused: group.paused,
        active_consumer: group.active_consumer.clone(),
        first_failing: group.first_failing.clone(),
        ..Queue::default()
    }
}

/// A work queue or a group in a table: `orders`, `events (group billing)`.
pub(crate) fn cell(queue: &str, group: &str) -> String {
    match group {
        "" => name(queue),
        group => format!("{} (group {})", name(queue), name(group)),
    }
}

/// Formats the name of a work queue or a group for use inside a sentence.
pub(crate) fn in_sentence(queue: &str, group: &str) -> String {
    match group {
        "" => format!("`{}`", name(queue)),
        group => format!("group `{}` of `{}`", name(group), name(queue)),
    }
}

pub(super) fn lag_time(group: &Group) -> String {
    about(
        (group.lag > 0)
            .then(|| group.lag_time.unwrap_or_default())
            .as_ref(),
    )
}

/// The name by which AMQP and SQS reach the group, or why there is none.
pub(crate) fn queue_name(group: &Group) -> String {
    let shown = name(&group.queue_name);
    match group.queue_name_is_taken {
        true => format!("none until the queue `{shown}` is deleted"),
        false => shown,
    }
}

fn state(group: &Group) -> &'static str {
    let holds_keys = group.stats.is_some_and(|stats| stats.held_keys > 0);
    match (group.paused, holds_keys) {
        (true, true) => "paused, keys held",
        (true, false) => "paused",
        (false, true) => "keys held",
        (false, false) if group.rebalancing => "rebalancing",
        (false, false) => "open",
    }
}

/// The remark that a stream has no groups, or that no stream has any, with the next step.
pub(crate) fn none_yet(stream: Option<&str>) -> String {
    let (what, name) = match stream {
        Some(stream) => (format!("`{stream}` has no groups"), quoted(stream)),
        None => ("there are no groups".to_owned(), "STREAM".to_owned()),
    };
    format!("{what}: ticketrail group create {name} NAME --from earliest")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::QueueStats;

    #[test]
    fn a_table_has_lag_in_messages_and_time_and_tells_a_cut_only_if_there_was_one() {
        let group = |name: &str, lag, cut| Group {
            stream: "events".to_owned(),
            name: name.to_owned(),
            next_offset: 18_220,
            lag,
            lag_time: Some(prost_types::Duration {
                seconds: 125,
                nanos: 0,
            }),
            stats: Some(QueueStats {
                cut,
                ..Default::default()
            }),
            ..Default::default()
        };
        let text = table(
            &[group("billing", 41_007, 0), group("mail", 0, 0)],
            false,
            |_| 1,
        );
        let expected = [
            "GROUP     POSITION      LAG   LAG TIME   IN FLIGHT   CONSUMERS   PARKED   DEAD-LETTERED   STATE",
            "billing     18,220   41,007      2m05s           0           1        0               0   open",
            "mail        18,220        0          -           0           1        0               0   open",
        ];
        assert_eq!(text, expected.join("\n"));
        let text = table(&[group("billing", 0, 7)], true, |_| 0);
        assert!(
            text.starts_with("STREAM ") && text.contains(" CUT "),
            "{text}"
        );
    }
}
