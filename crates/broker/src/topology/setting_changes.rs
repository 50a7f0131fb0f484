//! Human-readable descriptions of settings and their changes.

use ticketrail_core::settings::{Form, Setting};
use ticketrail_core::{
    DeadLetter, Deduplication, ExchangeType, OnKeyFailure, OnReject, Overflow, Policy,
    QueueChanges, QueueKind, QueueSettings, QueueView, RetryBackoff,
};
use ticketrail_proto::public;
use ticketrail_proto::v1::SettingChange;

const UNITS: [(&str, u64); 5] = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1_000),
    ("ms", 1),
];
const BYTES: [(&str, u64); 4] = [
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("B", 1),
];
const DEFAULT: &str = "default";
const NONE: &str = "none";
const LABEL_CHARACTERS: usize = 60;

/// Returns the changes from a queue's current settings to the wanted ones, and their description in words.
pub(super) fn queue_changes(
    there: &QueueSettings,
    wanted: &QueueSettings,
) -> (QueueChanges, Vec<SettingChange>) {
    // Some defaults depend on the dead-letter target and on `rabbitmq_rules`, so these two are applied first.
    let with_target = QueueSettings {
        dead_letter: wanted.dead_letter.clone(),
        rabbitmq_rules: there.rabbitmq_rules || wanted.rabbitmq_rules,
        ..there.clone()
    };
    let mut differs: Vec<_> = with_target.differing(wanted).collect();
    // Partitions cannot be removed, and Kafka's tools may have added some since the file was written.
    differs.retain(|one| *one != Setting::Partitions || wanted.partitions > there.partitions);
    if there.dead_letter != wanted.dead_letter {
        differs.push(Setting::DeadLetter);
    }
    if there.rabbitmq_rules != with_target.rabbitmq_rules {
        differs.push(Setting::RabbitmqRules);
    }
    let mut changes = QueueChanges::default();
    for &setting in differs.iter().filter(|one| **one != Setting::Paused) {
        changes.insert(setting, wanted);
    }
    // When the deduplication mode changes, set the window too. Otherwise a window equal to the default could survive in a mode that forbids one.
    if changes.contains(Setting::Deduplication) {
        changes.insert(Setting::DeduplicationWindow, wanted);
    }
    (changes, in_words(differs, there, wanted))
}

/// Lists the settings in which a queue differs from its declaration, each as a change from the declared value to the current one.
/// A value that only the queue's policy replaces is not among them.
pub(super) fn tuned_settings(
    declared: &QueueSettings,
    there: &QueueView<'_>,
) -> Vec<SettingChange> {
    let own: Vec<_> = there.own_settings.differing(declared).collect();
    let in_effect = there.settings.differing(declared);
    in_words(
        in_effect.filter(|one| own.contains(one)),
        declared,
        there.settings,
    )
}

/// Lists the settings that have another value afterwards.
pub(super) fn differences(before: &QueueSettings, after: &QueueSettings) -> Vec<SettingChange> {
    let all = Setting::ALL.iter().copied();
    in_words(
        all.filter(|one| !before.has_same(*one, after)),
        before,
        after,
    )
}

/// Lists the fields and the values in which two policies differ.
pub(super) fn policy_changes(before: &Policy, after: &Policy) -> Vec<SettingChange> {
    let fields = |policy: &Policy| {
        let (scope, values) = (public::policy_scope(policy.applies_to), policy.values());
        let scope = scope.as_str_name().trim_start_matches("POLICY_SCOPE_");
        let labels = policy
            .labels
            .iter()
            .map(|(key, text)| format!("{key}={text}"));
        let mut all = vec![
            ("pattern", policy.pattern.clone()),
            ("priority", policy.priority.to_string()),
            ("applies_to", scope.to_lowercase()),
            ("labels", labels.collect::<Vec<_>>().join(", ")),
        ];
        for setting in Policy::SETTINGS {
            let given =
                queue_setting(setting, &values).filter(|_| policy.settings.contains(setting));
            let words = given.unwrap_or_else(|| "not set".to_owned());
            all.push((setting.descriptor().public_name, words));
        }
        all
    };
    let both = fields(before).into_iter().zip(fields(after));
    let changed = both.filter(|(before, after)| before != after);
    let told = changed.map(|((name, before), (_, after))| SettingChange {
        name: name.to_owned(),
        before,
        after,
    });
    told.collect()
}

fn in_words(
    settings: impl IntoIterator<Item = Setting>,
    before: &QueueSettings,
    after: &QueueSettings,
) -> Vec<SettingChange> {
    let changes = settings.into_iter().filter_map(|setting| {
        Some(SettingChange {
            name: setting.descriptor().public_name.to_owned(),
            before: queue_setting(setting, before)?,
            after: queue_setting(setting, after)?,
        })
    });
    changes.collect()
}

/// Formats the value of a setting. Returns `None` for the paused flag, which is not part of a declaration.
pub(super) fn queue_setting(setting: Setting, settings: &QueueSettings) -> Option<String> {
    let number = settings.number(setting);
    Some(match setting {
        Setting::Paused => return None,
        Setting::MaxDeliveries => max_deliveries(settings.max_deliveries),
        Setting::RetryBackoff => retry_backoff(settings.retry_backoff),
        Setting::DeadLetter => or_none(settings.dead_letter.as_ref(), dead_letter),
        Setting::Rate => or_none(settings.rate, |rate| public::rate(rate).to_string()),
        Setting::OnReject => match settings.on_reject {
            OnReject::Drop => "drop".to_owned(),
            OnReject::Park => "park".to_owned(),
        },
        Setting::Overflow => match settings.overflow {
            Overflow::RejectPublish => "reject_publish".to_owned(),
            Overflow::DropHead => "drop_head".to_owned(),
            Overflow::DeadLetterHead => "dead_letter_head".to_owned(),
        },
        Setting::OnKeyFailure => match settings.on_key_failure {
            OnKeyFailure::GoOn => "go_on".to_owned(),
            OnKeyFailure::Hold => "hold".to_owned(),
        },
        Setting::Deduplication => match settings.deduplication {
            Deduplication::Window => "window".to_owned(),
            Deduplication::UntilDone => "until_done".to_owned(),
        },
        Setting::Partitions => number.unwrap_or(1).to_string(),
        Setting::DeduplicationWindow | Setting::TombstoneRetention if number.is_none() => {
            DEFAULT.to_owned()
        }
        _ => match setting.descriptor().form {
            Form::Duration(_) => or_none(number, duration),
            Form::Count(_) => or_none(number, |count| count.to_string()),
            Form::Bytes(_) => or_none(number, bytes),
            Form::Flag => number.map_or("off", |_| "on").to_owned(),
            Form::Custom => return None,
        },
    })
}

pub(super) fn queue_kind(kind: QueueKind) -> &'static str {
    match kind {
        QueueKind::Work => "work",
        QueueKind::Stream => "stream",
    }
}

fn or_none<T>(setting: Option<T>, words: impl Fn(T) -> String) -> String {
    setting.map_or_else(|| NONE.to_owned(), words)
}

/// Describes a dead-letter target. A queue is shown by its bare name.
fn dead_letter(target: &DeadLetter) -> String {
    let exchange = &target.exchange;
    match (target.to_queue(), &target.routing_key) {
        (Some(queue), _) => queue.to_owned(),
        (None, Some(key)) => format!("exchange {exchange}, key {key}"),
        (None, None) if exchange.is_empty() => "the default exchange".to_owned(),
        (None, None) => format!("exchange {exchange}"),
    }
}

/// Describes a change of the alternate exchange, which is the only setting of an exchange that can change.
pub(super) fn alternate_change(there: Option<&str>, wanted: Option<&str>) -> SettingChange {
    let words = |name: Option<&str>| name.unwrap_or(NONE).to_owned();
    SettingChange {
        name: "alternate_exchange".to_owned(),
        before: words(there),
        after: words(wanted),
    }
}

/// Describes a label that is set. A long text is truncated.
pub(super) fn label_change(key: &str, there: Option<&str>, wanted: &str) -> SettingChange {
    let words = |text: &str| match text.char_indices().nth(LABEL_CHARACTERS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    };
    SettingChange {
        name: format!("labels.{key}"),
        before: or_none(there, words),
        after: words(wanted),
    }
}

/// The name of an exchange type as it is written in requests.
pub(super) fn exchange_type(kind: ExchangeType) -> String {
    public::exchange_type(kind).word().to_uppercase()
}

/// Formats a duration in its shortest exact form: `1h30m`, `250ms`, `0s`.
pub(super) fn duration(mut ms: u64) -> String {
    let mut text = String::new();
    for (name, length) in UNITS {
        if ms >= length {
            text.push_str(&format!("{}{name}", ms / length));
            ms %= length;
        }
    }
    match text.is_empty() {
        true => "0s".to_owned(),
        false => text,
    }
}

/// Formats a size in the largest unit that divides it exactly: `64MiB`, `1000B`.
fn bytes(bytes: u64) -> String {
    let mut units = BYTES.into_iter();
    let unit = units.find(|(_, size)| bytes.is_multiple_of(*size));
    let (name, size) = unit.unwrap_or(("B", 1));
    format!("{}{name}", bytes / size)
}

fn max_deliveries(max: Option<u32>) -> String {
    match max {
        None => DEFAULT.to_owned(),
        Some(0) => "never given up".to_owned(),
        Some(max) => max.to_string(),
    }
}

fn retry_backoff(backoff: Option<RetryBackoff>) -> String {
    let backoff = match backoff {
        None => return DEFAULT.to_owned(),
        Some(RetryBackoff::NO_WAIT) => return NONE.to_owned(),
        Some(backoff) => backoff,
    };
    let first = match backoff.first_at_once {
        true => "at once, then ",
        false => "",
    };
    format!(
        "{first}{}, times {} each time, at most {}, less up to {} %",
        duration(backoff.base_ms),
        f64::from(backoff.factor_percent) / 100.0,
        duration(backoff.max_ms),
        backoff.jitter_percent,
    )
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Rate;

    use super::*;

    #[test]
    fn only_what_differs_is_changed_and_told() {
        let there = QueueSettings {
            paused: true,
            ..QueueSettings::default()
        };
        let wanted = QueueSettings {
            lease_ms: 60_000,
            max_deliveries: Some(3),
            retry_backoff: Some(RetryBackoff::DEFAULT),
            dead_letter: Some(DeadLetter::queue("dead")),
            on_reject: OnReject::Park,
            message_ttl_ms: Some(3_600_000),
            max_messages: Some(10_000),
            max_bytes: Some(64 << 20),
            overflow: Overflow::DeadLetterHead,
            rate: Some(Rate(2_500)),
            single_active_consumer: true,
            idle_expiry_ms: Some(86_400_000),
            on_key_failure: OnKeyFailure::Hold,
            deduplication: Deduplication::Window,
            deduplication_window_ms: Some(600_000),
            ..QueueSettings::default()
        };
        let (changes, told) = queue_changes(&there, &wanted);
        assert_eq!(changes.paused, None);
        assert_eq!(changes.lease_ms, Some(60_000));
        assert_eq!(changes.rate, Some(Some(Rate(2_500))));
        let told: Vec<_> = told
            .iter()
            .map(|change| (&*change.name, change.before.as_str(), change.after.as_str()))
            .collect();
        assert_eq!(
            told,
            [
                ("lease_duration", "30s", "1m"),
                ("max_deliveries", "default", "3"),
                ("on_reject", "drop", "park"),
                ("message_ttl", "none", "1h"),
                ("max_messages", "none", "10000"),
                ("max_bytes", "none", "64MiB"),
                ("overflow", "reject_publish", "dead_letter_head"),
                ("messages_per_second", "none", "2.5"),
                ("single_active_consumer", "off", "on"),
                ("idle_expiry", "none", "1d"),
                ("on_key_failure", "go_on", "hold"),
                ("deduplication_window", "default", "10m"),
                ("dead_letter", "none", "dead"),
            ]
        );
    }

    #[test]
    fn another_target_leaves_the_declared_number_of_deliveries() {
        let queue = |max_deliveries, target: Option<&str>| QueueSettings {
            max_deliveries,
            dead_letter: target.map(DeadLetter::queue),
            ..QueueSettings::default()
        };
        let max_deliveries = |there, wanted| queue_changes(&there, &wanted).0.max_deliveries;
        // `max_deliveries` defaults to 0 (unlimited) without a dead-letter target, and to 10 with one.
        let never = max_deliveries(queue(None, None), queue(Some(0), Some("dead")));
        assert_eq!(never, Some(Some(0)));
        let ten = max_deliveries(queue(None, Some("dead")), queue(Some(10), None));
        assert_eq!(ten, Some(Some(10)));
        let same = max_deliveries(queue(None, None), queue(None, Some("dead")));
        assert_eq!(same, None);
    }

    #[test]
    fn a_queue_is_told_apart_from_an_exchange() {
        let to_exchange = |key: Option<&str>| {
            dead_letter(&DeadLetter {
                exchange: "late".to_owned(),
                routing_key: key.map(str::to_owned),
            })
        };
        assert_eq!(dead_letter(&DeadLetter::queue("late")), "late");
        assert_eq!(to_exchange(None), "exchange late");
        assert_eq!(to_exchange(Some("a")), "exchange late, key a");
    }

    #[test]
    fn sizes_have_the_largest_exact_unit() {
        let sizes = [1, 1_000, 2 << 10, (1 << 20) + 1, 3 << 30];
        let sizes = sizes.map(bytes);
        assert_eq!(sizes, ["1B", "1000B", "2KiB", "1048577B", "3GiB"]);
    }

    #[test]
    fn times_have_the_shortest_exact_form() {
        let times = [0, 250, 5_400_000, 86_400_001];
        let times = times.map(duration);
        assert_eq!(times, ["0s", "250ms", "1h30m", "1d1ms"]);
        let backoff = RetryBackoff {
            base_ms: 1_000,
            factor_percent: 150,
            max_ms: 60_000,
            jitter_percent: 0,
            first_at_once: false,
        };
        let told = retry_backoff(Some(backoff));
        assert_eq!(told, "1s, times 1.5 each time, at most 1m, less up to 0 %");
    }
}

#[cfg(test)]
mod completeness {
    use ticketrail_proto::checklist::each_setting;

    use super::*;

    #[test]
    fn a_plan_prints_each_setting() {
        let advice =
            "Give it an arm in `queue_setting` in crates/broker/src/topology/setting_changes.rs.";
        let is_printed = |setting| queue_setting(setting, &QueueSettings::default()).is_some();
        each_setting(advice, |one| {
            Setting::from_public_name(&one.name).is_none_or(is_printed)
        });
    }
}
