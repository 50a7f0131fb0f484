//! Queues: their settings and counts.

use ticketrail_client::proto::Queue;
use ticketrail_client::{QueueKind, QueueSettings, QueueStats, RejectPolicy};
use ticketrail_views::settings::holds;
use ticketrail_views::text::units::{show_bytes, show_count, show_duration};

use super::{about, duration, failures, key, limits, name, policy, stream, time};

pub(crate) use ticketrail_views::json::queue::{json, refuses_messages};

const TITLES: [&str; 10] = [
    "NAME",
    "#KEPT",
    "#READY",
    "#IN FLIGHT",
    "#DELAYED",
    "#PARKED",
    "#CONSUMERS",
    "#BYTES",
    "STATE",
    "LIMITS",
];

/// A table of queues, without the columns for limits and streams if unused. `receivers` counts the programs calling `Receive` on a queue.
pub(crate) fn table(queues: &[(Queue, QueueStats)], receivers: impl Fn(&Queue) -> u32) -> String {
    let rows = queues
        .iter()
        .map(|(queue, stats)| row(queue, stats, receivers(queue)));
    super::table_of(&TITLES, &rows.collect::<Vec<_>>(), &["#KEPT", "LIMITS"])
}

fn row(queue: &Queue, stats: &QueueStats, receivers: u32) -> [String; 10] {
    let settings = queue.settings.clone().unwrap_or_default();
    if settings.kind() == QueueKind::Stream {
        // A stream has no delivery counts; only its groups do.
        let none = || "-".to_owned();
        return [
            name(&queue.name),
            show_count(stats.kept),
            none(),
            none(),
            show_count(stats.delayed),
            none(),
            none(),
            show_bytes(queue.stream.unwrap_or_default().bytes),
            state(queue, stats),
            stream::in_short(&settings),
        ];
    }
    [
        name(&queue.name),
        String::new(),
        show_count(stats.ready),
        show_count(stats.in_flight),
        show_count(stats.delayed),
        show_count(stats.parked),
        stats.consumers.saturating_add(receivers).to_string(),
        show_bytes(stats.bytes),
        state(queue, stats),
        limits::in_short(&settings),
    ]
}

/// The names and values that `show` prints. `until` says what parked dead letters wait for, if their target refuses them.
pub(crate) fn pairs(
    queue: &Queue,
    stats: &QueueStats,
    receivers: u32,
    until: Option<&str>,
) -> Vec<(&'static str, String)> {
    let settings = queue.settings.clone().unwrap_or_default();
    let mut pairs = vec![
        ("name", name(&queue.name)),
        ("namespace", name(&queue.namespace)),
        ("state", state(queue, stats)),
    ];
    let created = time(queue.created_at.as_ref());
    pairs.extend(created.map(|created| ("created", created)));
    let expires_in = queue.expires_in.as_ref();
    pairs.extend(expires_in.map(|time| ("expires in", about(Some(time)))));
    pairs.extend(super::labels::pairs(&queue.labels));
    pairs.push(("", String::new()));
    if settings.kind() == QueueKind::Stream {
        pairs.extend(stream::pairs(
            &settings,
            &queue.stream.unwrap_or_default(),
            stats,
        ));
        pairs.extend(policy::applied_pairs(queue.policy.as_ref(), &settings));
        return pairs;
    }
    pairs.extend(settings_pairs(&settings, until));
    pairs.extend(limits::pairs(&settings));
    pairs.extend(key::settings_pairs(&settings));
    pairs.extend(single_active_pairs(queue));
    pairs.extend(policy::applied_pairs(queue.policy.as_ref(), &settings));
    pairs.push(("", String::new()));
    pairs.extend(stats_pairs(queue, stats, receivers));
    pairs
}

pub(super) fn single_active_pairs(queue: &Queue) -> Vec<(&'static str, String)> {
    let mut pairs = Vec::new();
    let settings = queue.settings.as_ref();
    if settings.is_some_and(|settings| settings.single_active_consumer) {
        let text = "one consumer at a time, others stand by";
        pairs.push(("messages go to", text.to_owned()));
        pairs.extend(queue.active_consumer.as_ref().map(|active| {
            let (session, node) = (super::hex(&active.session_id), active.node_id);
            let text = format!("{} on node {node}, session {session}", active.client);
            ("active consumer", text.trim_start().to_owned())
        }));
    }
    pairs
}

pub(super) fn failing_pairs(queue: &Queue, stats: &QueueStats) -> Vec<(&'static str, String)> {
    let Some(first) = &queue.first_failing else {
        return Vec::new();
    };
    let failed = first.failures.as_ref().map(failures::text);
    let (id, failed) = (first.message_id, failed.unwrap_or_default());
    vec![
        ("failing", show_count(stats.failing)),
        ("first failing", format!("message {id}: {failed}")),
    ]
}

pub(super) fn settings_pairs(
    settings: &QueueSettings,
    until: Option<&str>,
) -> [(&'static str, String); 5] {
    let lease = duration(settings.lease_duration.as_ref()).map(show_duration);
    let max_deliveries = match settings.max_deliveries {
        Some(0) => "no limit".to_owned(),
        Some(number) => number.to_string(),
        None => String::new(),
    };
    let target = dead_letter_text(settings);
    let target = match until {
        Some(until) => format!("{target}, but parked here until {until}"),
        None => target,
    };
    [
        ("lease", lease.unwrap_or_default()),
        ("max deliveries", max_deliveries),
        ("dead letters to", target),
        ("rejected", rejected_text(settings).to_owned()),
        ("retry backoff", backoff_text(settings)),
    ]
}

/// The counts of messages by state, and of consumers, of a work queue or a group.
pub(super) fn current_counts(stats: &QueueStats, receivers: u32) -> [(&'static str, String); 5] {
    let consumers = stats.consumers.saturating_add(receivers);
    [
        ("ready", show_count(stats.ready)),
        ("in flight", show_count(stats.in_flight)),
        ("delayed", show_count(stats.delayed)),
        ("parked", show_count(stats.parked)),
        ("consumers", show_count(consumers.into())),
    ]
}

fn stats_pairs(queue: &Queue, stats: &QueueStats, receivers: u32) -> Vec<(&'static str, String)> {
    let ever = [
        ("published", stats.published),
        ("dead-lettered in", stats.dead_lettered_in),
        ("moved in", stats.redriven_in),
        ("acknowledged", stats.acknowledged),
        ("dead-lettered out", stats.dead_lettered_out),
        ("expired", stats.expired),
        ("dropped", stats.dropped),
        ("purged", stats.purged),
        ("moved, deleted", stats.moved),
        ("delivered", stats.granted),
        ("redelivered", stats.redelivered),
    ];
    let mut pairs = Vec::from(current_counts(stats, receivers));
    pairs.push(("bytes", show_bytes(stats.bytes)));
    pairs.push(("oldest ready", about(stats.oldest_ready_age.as_ref())));
    let settings = queue.settings.as_ref();
    if stats.kept_results > 0 || settings.is_some_and(|it| it.keep_results.is_some()) {
        let (count, bytes) = (
            show_count(stats.kept_results),
            show_bytes(stats.result_bytes),
        );
        pairs.push(("kept results", format!("{count} ({bytes})")));
    }
    pairs.extend(key::stats_pairs(stats));
    pairs.extend(failing_pairs(queue, stats));
    pairs.push(("", String::new()));
    pairs.extend(ever.map(|(name, count)| (name, show_count(count))));
    pairs
}

fn state(queue: &Queue, stats: &QueueStats) -> String {
    if let Some(kept) = &queue.stream {
        return stream::state(kept);
    }
    let words = [
        queue.exclusive.then_some("exclusive"),
        queue.paused.then_some("paused"),
        refuses_messages(queue, stats).then_some("full"),
        queue.dead_letter_blocked.then_some("messages parked"),
        (stats.held_keys > 0).then_some("keys held"),
    ];
    let words: Vec<&str> = words.into_iter().flatten().collect();
    if words.is_empty() {
        "open".to_owned()
    } else {
        words.join(", ")
    }
}

fn dead_letter_text(settings: &QueueSettings) -> String {
    match &settings.dead_letter {
        None if settings.max_deliveries == Some(0) => {
            "nowhere: delivered again after each failure, dropped when expired".to_owned()
        }
        None => "nowhere: parked after too many failures, dropped when expired".to_owned(),
        Some(target) => {
            let key = target.routing_key.as_deref().map(name);
            match (target.exchange.as_str(), key) {
                ("", Some(queue)) => queue,
                ("", None) => "the default exchange, with their own keys".to_owned(),
                (exchange, Some(key)) => format!("exchange {}, key {key}", name(exchange)),
                (exchange, None) => format!("exchange {}, with their own keys", name(exchange)),
            }
        }
    }
}

/// What becomes of messages that a consumer rejects.
fn rejected_text(settings: &QueueSettings) -> &'static str {
    let holds = holds(settings);
    match (&settings.dead_letter, settings.on_reject()) {
        (Some(_), _) if holds => "parked with a key, dead letters without one",
        (Some(_), _) => "dead letters",
        (None, RejectPolicy::Park) => "parked",
        (None, _) if holds => "parked with a key, dropped and counted without one",
        (None, RejectPolicy::Drop | RejectPolicy::Unspecified) => "dropped and counted",
    }
}

fn backoff_text(settings: &QueueSettings) -> String {
    let backoff = settings.retry_backoff.unwrap_or_default();
    let base = duration(backoff.base.as_ref()).unwrap_or_default();
    if base.is_zero() {
        return "none".to_owned();
    }
    let first = match backoff.first_at_once {
        true => "at once, then ",
        false => "",
    };
    let max = duration(backoff.max.as_ref()).map(show_duration);
    format!(
        "{first}{}, times {} each time, at most {}, less up to {} %",
        show_duration(base),
        backoff.factor.unwrap_or(2.0),
        max.unwrap_or_default(),
        backoff.jitter_percent.unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::{RetryBackoff, Target};

    fn queue() -> Queue {
        let second = |seconds| Some(prost_types::Duration { seconds, nanos: 0 });
        let settings = QueueSettings {
            lease_duration: second(30),
            max_deliveries: Some(10),
            dead_letter: Some(Target::queue("orders.dead").into()),
            retry_backoff: Some(RetryBackoff {
                base: second(1),
                factor: Some(2.0),
                max: second(60),
                jitter_percent: Some(25),
                first_at_once: true,
            }),
            ..Default::default()
        };
        let name = "orders".to_owned();
        Queue {
            name,
            settings: Some(settings),
            paused: true,
            ..Default::default()
        }
    }

    #[test]
    fn a_row_and_its_titles_fit() {
        let stats = QueueStats {
            ready: 1_234,
            bytes: 2_048,
            consumers: 1,
            ..Default::default()
        };
        let text = table(&[(queue(), stats)], |_| 1);
        let expected = [
            "NAME     READY   IN FLIGHT   DELAYED   PARKED   CONSUMERS     BYTES   STATE",
            "orders   1,234           0         0        0           2   2.0 KiB   paused",
        ];
        assert_eq!(text, expected.join("\n"));
        let mut limited = queue();
        let settings = limited.settings.get_or_insert_default();
        settings.max_messages = Some(1_234);
        let text = table(&[(limited.clone(), stats), (queue(), stats)], |_| 0);
        assert!(text.contains("STATE          LIMITS\n"), "{text}");
        assert!(text.contains("paused, full   1,234 → refused\n"), "{text}");
        assert_eq!(json(&limited, Some(&stats))["full"], true);
        assert_eq!(json(&queue(), Some(&stats))["full"], false);
        assert!(text.ends_with("2.0 KiB   paused"), "{text}");
        let own = Queue {
            exclusive: true,
            ..queue()
        };
        assert_eq!(state(&own, &stats), "exclusive, paused");
    }

    #[test]
    fn settings_are_told_in_words() {
        let told = |queue: &Queue, name: &str| {
            let pairs = pairs(queue, &QueueStats::default(), 0, None);
            let found = pairs.into_iter().find(|pair| pair.0 == name);
            found.unwrap().1
        };
        let mut queue = queue();
        assert_eq!(
            told(&queue, "retry backoff"),
            "at once, then 1s, times 2 each time, at most 1m, less up to 25 %"
        );
        assert_eq!(told(&queue, "dead letters to"), "orders.dead");
        let settings = queue.settings.clone().unwrap();
        let waits = settings_pairs(&settings, Some("there is a queue `orders.dead`"));
        let text = "orders.dead, but parked here until there is a queue `orders.dead`";
        assert_eq!(waits[2], ("dead letters to", text.to_owned()));
        assert_eq!(told(&queue, "rejected"), "dead letters");
        assert_eq!(told(&queue, "oldest ready"), "-");
        let failed = Target::exchange("failed");
        let told_of = |target: Target| {
            let settings = QueueSettings {
                dead_letter: Some(target.into()),
                ..Default::default()
            };
            dead_letter_text(&settings)
        };
        assert_eq!(
            told_of(failed.clone()),
            "exchange failed, with their own keys"
        );
        assert_eq!(told_of(failed.key("jobs")), "exchange failed, key jobs");
        queue.settings = Some(QueueSettings {
            on_reject: RejectPolicy::Park.into(),
            single_active_consumer: true,
            ..Default::default()
        });
        assert_eq!(told(&queue, "retry backoff"), "none");
        let nowhere = "nowhere: parked after too many failures, dropped when expired";
        assert_eq!(told(&queue, "dead letters to"), nowhere);
        assert_eq!(told(&queue, "rejected"), "parked");
        assert!(told(&queue, "messages go to").starts_with("one consumer at a time"));
        queue.settings.get_or_insert_default().max_deliveries = Some(0);
        assert_eq!(told(&queue, "max deliveries"), "no limit");
        let again = "nowhere: delivered again after each failure, dropped when expired";
        assert_eq!(told(&queue, "dead letters to"), again);
        queue.settings = Some(QueueSettings {
            on_key_failure: ticketrail_client::proto::KeyFailurePolicy::Hold.into(),
            ..Default::default()
        });
        let by_key = "parked with a key, dropped and counted without one";
        assert_eq!(told(&queue, "rejected"), by_key);
    }

    #[test]
    fn json_has_units_in_its_names() {
        let object = json(&queue(), Some(&QueueStats::default()));
        assert_eq!(object["settings"]["lease_seconds"], 30.0);
        assert_eq!(object["settings"]["retry_backoff"]["max_seconds"], 60.0);
        assert_eq!(object["settings"]["on_reject"], "drop");
        assert_eq!(object["stats"]["ready"], 0);
    }
}
