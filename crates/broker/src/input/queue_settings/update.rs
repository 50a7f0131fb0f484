//! Validates a settings update, whose field mask lists the settings to change.

use std::collections::BTreeSet;

use ticketrail_core::settings::{
    Deduplication, QueueChanges, QueueKind, QueueSettings, RetryBackoff, Role, Setting,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::settings::given;
use ticketrail_proto::{public, v1};

use super::Checked;
use super::backoff::backoff;
use super::roles::{RETENTION, check_no_kind, check_retention, check_role, kind};
use super::target::dead_letter;
use super::values::{check_window, read};

/// What an update changes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Update {
    /// Changes to the settings that the mask replaces entirely.
    whole: QueueChanges,
    /// The subfields of `retry_backoff` that the mask lists individually. `backoff` has their new values.
    parts: Vec<BackoffPart>,
    backoff: v1::RetryBackoff,
    /// The new value of `dead_letter.exchange`, if the mask lists that subfield.
    exchange: Option<String>,
    /// The new value of `dead_letter.routing_key`, if the mask lists that subfield. `Some(None)` keeps each message's own key.
    routing_key: Option<Option<String>>,
    /// The settings that the mask lists, entirely or by a subfield.
    named: BTreeSet<String>,
    /// The kind that the client expects the queue to have.
    kind: Option<QueueKind>,
    keep_forever: bool,
    /// The error for the first value that is valid only under `rabbitmq_rules`.
    needs_rabbitmq_rules: Option<Problem>,
}

impl Update {
    /// Computes the changes that this update makes to a queue whose current settings are `now`.
    pub(crate) fn of(&self, now: &QueueSettings) -> Checked<QueueChanges> {
        self.check_values(now)?;
        if self.kind.is_some_and(|kind| kind != now.kind) {
            let must =
                "the kind that the queue has, or absent: for another kind create another queue";
            return Err(Problem::invalid_field("settings.kind", must));
        }
        check_role(now.kind.into(), self.named.iter().map(String::as_str))?;
        let mut changes = match now.kind {
            QueueKind::Work => self.of_deliveries(now)?,
            QueueKind::Stream => self.of_retention(now)?,
        };
        // Switching to `UNTIL_DONE` clears the deduplication window, so that the client need not do so.
        if changes.deduplication == Some(Deduplication::UntilDone) {
            changes.deduplication_window_ms.get_or_insert(None);
        }
        let mode = changes.deduplication.unwrap_or(now.deduplication);
        let has_window = changes.deduplication_window_ms.flatten().is_some();
        check_window(now.kind, mode, has_window)?;
        Ok(changes)
    }

    /// Computes the changes that this update makes to a consumer group whose current settings are `now`.
    pub(crate) fn of_group(&self, now: &QueueSettings) -> Checked<QueueChanges> {
        self.check_values(now)?;
        check_no_kind(self.kind)?;
        check_role(Role::Group, self.named.iter().map(String::as_str))?;
        self.of_deliveries(now)
    }

    fn check_values(&self, now: &QueueSettings) -> Checked<()> {
        match &self.needs_rabbitmq_rules {
            Some(problem) if !self.has_rabbitmq_rules(now) => Err(problem.clone()),
            _ => Ok(()),
        }
    }

    fn has_rabbitmq_rules(&self, now: &QueueSettings) -> bool {
        self.whole.rabbitmq_rules.unwrap_or(now.rabbitmq_rules)
    }

    /// Computes the changes to a stream. `keep_forever` removes all retention limits; without it, a limit or `compact` must remain.
    fn of_retention(&self, now: &QueueSettings) -> Checked<QueueChanges> {
        let mut changes = self.whole.clone();
        let mut has_limit = false;
        for (change, now) in [
            (&mut changes.max_age_ms, now.max_age_ms),
            (&mut changes.max_bytes, now.max_bytes),
            (&mut changes.max_messages, now.max_messages),
        ] {
            if self.keep_forever {
                change.get_or_insert(None);
            }
            has_limit |= change.unwrap_or(now).is_some();
        }
        // Only where it is set, since a cluster that is being upgraded refuses any change of this setting.
        if self.keep_forever && now.max_partition_bytes.is_some() {
            changes.max_partition_bytes.get_or_insert(None);
        }
        let partition_bytes = changes
            .max_partition_bytes
            .unwrap_or(now.max_partition_bytes);
        let is_cleaned = changes.compact.unwrap_or(now.compact) || partition_bytes.is_some();
        let is_named = |name: &str| self.named.contains(name);
        if RETENTION.into_iter().any(is_named) || is_named("deduplication") {
            check_retention(has_limit, is_cleaned, self.keep_forever)?;
        }
        Ok(changes)
    }

    fn of_deliveries(&self, now: &QueueSettings) -> Checked<QueueChanges> {
        let mut changes = self.whole.clone();
        if changes.retry_backoff.is_none() && !self.parts.is_empty() {
            let mut wire = match now.backoff() {
                // `NO_WAIT` has no values worth keeping, so the subfields that the mask omits get their defaults.
                RetryBackoff::NO_WAIT => v1::RetryBackoff::default(),
                waits => public::backoff(waits),
            };
            for part in &self.parts {
                part.copy(&self.backoff, &mut wire);
            }
            changes.retry_backoff = Some(Some(backoff(&wire)?));
        }
        let names_target = self.exchange.is_some() || self.routing_key.is_some();
        if changes.dead_letter.is_none() && names_target {
            let there = now.dead_letter.as_ref().map(public::target);
            let there = there.unwrap_or_default();
            let wire = v1::DeadLetterTarget {
                exchange: self.exchange.clone().unwrap_or(there.exchange),
                routing_key: self.routing_key.clone().unwrap_or(there.routing_key),
            };
            changes.dead_letter = Some(Some(dead_letter(&wire, self.has_rabbitmq_rules(now))?));
        }
        Ok(changes)
    }
}

/// A subfield of `retry_backoff` that a field mask can list individually.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BackoffPart {
    Base,
    Factor,
    Max,
    JitterPercent,
    FirstAtOnce,
}

impl BackoffPart {
    const ALL: &[(&'static str, Self)] = &[
        ("retry_backoff.base", Self::Base),
        ("retry_backoff.factor", Self::Factor),
        ("retry_backoff.max", Self::Max),
        ("retry_backoff.jitter_percent", Self::JitterPercent),
        ("retry_backoff.first_at_once", Self::FirstAtOnce),
    ];

    fn named(path: &str) -> Option<Self> {
        let found = Self::ALL.iter().find(|(name, _)| *name == path);
        found.map(|(_, part)| *part)
    }

    fn is_set(self, wire: &v1::RetryBackoff) -> bool {
        match self {
            Self::Base => wire.base.is_some(),
            Self::Factor => wire.factor.is_some(),
            Self::Max => wire.max.is_some(),
            Self::JitterPercent => wire.jitter_percent.is_some(),
            Self::FirstAtOnce => wire.first_at_once,
        }
    }

    fn copy(self, from: &v1::RetryBackoff, to: &mut v1::RetryBackoff) {
        match self {
            Self::Base => to.base = from.base,
            Self::Factor => to.factor = from.factor,
            Self::Max => to.max = from.max,
            Self::JitterPercent => to.jitter_percent = from.jitter_percent,
            Self::FirstAtOnce => to.first_at_once = from.first_at_once,
        }
    }
}

/// Parses an update from the new settings and the `paths` of its field mask.
///
/// # Errors
/// The mask is empty or lists an unknown field, or a value is invalid or missing from the mask.
pub fn update(wire: Option<&v1::QueueSettings>, paths: &[String]) -> Checked<Update> {
    let empty = v1::QueueSettings::default();
    let wire = wire.unwrap_or(&empty);
    if paths.is_empty() {
        return Err(Problem::invalid_field(
            "update_mask",
            "the names of the settings to change",
        ));
    }
    let kind = kind(wire)?;
    let mut change = Update {
        kind,
        backoff: wire.retry_backoff.unwrap_or_default(),
        ..Update::default()
    };
    let new_target = wire.dead_letter.clone().unwrap_or_default();
    for (place, path) in paths.iter().enumerate() {
        // An update cannot change `paused`: there are separate calls for pausing and resuming.
        let whole = Setting::from_public_name(path).filter(|one| *one != Setting::Paused);
        match (whole, path.as_str()) {
            (Some(setting), _) => {
                let mut values = QueueSettings::default();
                if let Err(problem) = read(wire, setting, &mut values) {
                    values.rabbitmq_rules = true;
                    read(wire, setting, &mut values).map_err(|_| problem.clone())?;
                    change.needs_rabbitmq_rules.get_or_insert(problem);
                }
                change.whole.insert(setting, &values);
            }
            (None, "keep_forever") => change.keep_forever = wire.keep_forever,
            (None, "dead_letter.exchange") => change.exchange = Some(new_target.exchange.clone()),
            (None, "dead_letter.routing_key") => {
                change.routing_key = Some(new_target.routing_key.clone());
            }
            (None, part) => {
                let part = BackoffPart::named(part).ok_or_else(|| {
                    let must =
                        "a field of QueueSettings that can be changed, such as `lease_duration`";
                    Problem::invalid_field(format!("update_mask.paths[{place}]"), must)
                })?;
                change.parts.push(part);
            }
        }
        let setting = path.split('.').next();
        change.named.extend(setting.map(str::to_owned));
    }
    unnamed(wire, paths)?;
    Ok(change)
}

/// A value that the mask does not name would be ignored: refuse it.
fn unnamed(wire: &v1::QueueSettings, paths: &[String]) -> Checked<()> {
    let is_named = |field: &str| paths.iter().any(|path| path == field);
    let names_part_of = |setting: &str| paths.iter().any(|path| path.starts_with(setting));
    let set = given(wire).map(|name| (name, !names_part_of(&format!("{name}."))));
    let mut set: Vec<_> = set.collect();
    if let Some(backoff) = &wire.retry_backoff
        && !is_named("retry_backoff")
    {
        let parts = BackoffPart::ALL.iter();
        set.extend(parts.map(|(name, part)| (*name, part.is_set(backoff))));
    }
    if let Some(target) = &wire.dead_letter
        && !is_named("dead_letter")
    {
        set.push(("dead_letter.exchange", !target.exchange.is_empty()));
        set.push(("dead_letter.routing_key", target.routing_key.is_some()));
    }
    for (field, is_set) in set {
        if is_set && !is_named(field) {
            let must = "named in `update_mask`, or absent";
            return Err(Problem::invalid_field(format!("settings.{field}"), must));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use ticketrail_core::{DeadLetter, Overflow, Rate};
    use ticketrail_proto::settings::seconds;

    use super::super::tests::full;
    use super::*;

    #[test]
    fn a_mask_says_what_changes_and_nothing_is_ignored() {
        let mask = |paths: &[&str]| Vec::from_iter(paths.iter().map(|&path| path.to_owned()));
        let wire = v1::QueueSettings {
            max_deliveries: Some(3),
            ..v1::QueueSettings::default()
        };
        let found = update(Some(&wire), &mask(&["max_deliveries", "retry_backoff"])).unwrap();
        let expected = QueueChanges {
            max_deliveries: Some(Some(3)),
            retry_backoff: Some(None),
            ..QueueChanges::default()
        };
        assert_eq!(found.of(&QueueSettings::default()), Ok(expected));
        for (paths, field) in [
            (&[][..], "update_mask"),
            (&["kind", "max_deliveries"][..], "update_mask.paths[0]"),
            (&["max_deliveries", "paused"], "update_mask.paths[1]"),
            (&["lease_duration"], "settings.max_deliveries"),
        ] {
            let problem = update(Some(&wire), &mask(paths)).unwrap_err();
            assert!(
                problem.message().starts_with(&format!("`{field}`")),
                "{problem}"
            );
        }
        assert!(update(Some(&wire), &[]).is_err());
    }

    #[test]
    fn one_consumer_at_a_time_is_chosen_and_left_again() {
        let change = |single_active_consumer, path: &str| {
            let wire = v1::QueueSettings {
                single_active_consumer,
                ..v1::QueueSettings::default()
            };
            let paths = [path.to_owned()];
            let change = update(Some(&wire), &paths)?;
            let changes = change.of(&QueueSettings::default())?;
            Ok::<_, Problem>(changes.single_active_consumer)
        };
        assert_eq!(change(true, "single_active_consumer"), Ok(Some(true)));
        assert_eq!(change(false, "single_active_consumer"), Ok(Some(false)));
        let problem = change(true, "lease_duration").unwrap_err();
        let named = "`settings.single_active_consumer` must be named";
        assert!(problem.message().starts_with(named), "{problem}");
    }

    #[test]
    fn a_part_of_the_backoff_leaves_the_others_as_they_are() {
        let change = |backoff, path: &str| {
            let wire = v1::QueueSettings {
                retry_backoff: Some(backoff),
                ..v1::QueueSettings::default()
            };
            let paths = [path.to_owned()];
            update(Some(&wire), &paths)
        };
        let max = v1::RetryBackoff {
            max: seconds(10),
            ..v1::RetryBackoff::default()
        };
        let shorter = change(max, "retry_backoff.max").unwrap();
        let backoff = |now: &QueueSettings| shorter.of(now).map(|changes| changes.retry_backoff);
        let open = QueueSettings::default();
        let expected = RetryBackoff {
            max_ms: 10_000,
            ..RetryBackoff::DEFAULT
        };
        assert_eq!(backoff(&open), Ok(Some(Some(expected))));
        let impatient = QueueSettings {
            retry_backoff: Some(RetryBackoff::NO_WAIT),
            ..open
        };
        let problem = backoff(&impatient).unwrap_err();
        assert!(
            problem.message().contains("retry_backoff.base"),
            "{problem}"
        );
        // A value that the mask does not list is refused, since it would be ignored.
        let problem = change(max, "retry_backoff.factor").unwrap_err();
        assert!(problem.message().contains("retry_backoff.max"), "{problem}");
    }

    #[test]
    fn a_part_of_the_target_leaves_the_other_as_it_is() {
        let change = |target: (&str, Option<&str>), path: &str, now: Option<DeadLetter>| {
            let wire = v1::QueueSettings {
                dead_letter: Some(v1::DeadLetterTarget {
                    exchange: target.0.to_owned(),
                    routing_key: target.1.map(str::to_owned),
                }),
                ..v1::QueueSettings::default()
            };
            let paths = [path.to_owned()];
            let change = update(Some(&wire), &paths)?;
            let now = QueueSettings {
                dead_letter: now,
                ..QueueSettings::default()
            };
            change.of(&now).map(|changes| changes.dead_letter)
        };
        let to = |exchange: &str, routing_key: Option<&str>| DeadLetter {
            exchange: exchange.to_owned(),
            routing_key: routing_key.map(str::to_owned),
        };
        let (exchange, key) = ("dead_letter.exchange", "dead_letter.routing_key");
        for (target, path, now, expected) in [
            (("", Some("late")), key, None, to("", Some("late"))),
            (
                ("", Some("late")),
                key,
                Some(to("x", None)),
                to("x", Some("late")),
            ),
            (("", None), key, Some(to("x", Some("late"))), to("x", None)),
            (
                ("y", None),
                exchange,
                Some(to("x", Some("late"))),
                to("y", Some("late")),
            ),
        ] {
            assert_eq!(change(target, path, now), Ok(Some(Some(expected))));
        }
        for (target, path, field) in [
            // Without an exchange the routing key names the queue, so it cannot be removed.
            (("", None), key, "settings.dead_letter.routing_key"),
            // A value that the mask does not list is refused, since it would be ignored.
            (("x", Some("late")), key, "settings.dead_letter.exchange"),
            (("x", None), "on_reject", "settings.dead_letter"),
        ] {
            let problem = change(target, path, Some(to("", Some("dead")))).unwrap_err();
            let named = format!("`{field}` must be");
            assert!(problem.message().starts_with(&named), "{field}: {problem}");
        }
    }

    #[test]
    fn compaction_or_a_limit_of_each_partition_is_retention_enough() {
        let change = |wire: v1::QueueSettings, path: &str, compact, max_partition_bytes| {
            let now = QueueSettings {
                kind: QueueKind::Stream,
                compact,
                max_partition_bytes,
                ..QueueSettings::default()
            };
            update(Some(&wire), &[path.to_owned()])?.of(&now)
        };
        let none = v1::QueueSettings::default;
        assert!(change(none(), "max_age", true, None).is_ok());
        assert!(change(none(), "compact", true, Some(9)).is_ok());
        assert!(change(none(), "compact", true, None).is_err());
        assert!(change(none(), "max_partition_bytes", false, Some(9)).is_err());
        let forever = || v1::QueueSettings {
            keep_forever: true,
            ..none()
        };
        for (now, expected) in [(Some(9), Some(None)), (None, None)] {
            let changes = change(forever(), "keep_forever", false, now).unwrap();
            assert_eq!(changes.max_partition_bytes, expected);
        }
    }

    #[test]
    fn a_limit_of_zero_needs_rabbitmq_rules() {
        let wire = v1::QueueSettings {
            max_messages: Some(0),
            ..v1::QueueSettings::default()
        };
        let change = update(Some(&wire), &["max_messages".to_owned()]).unwrap();
        let of = |rabbitmq_rules| {
            change.of(&QueueSettings {
                rabbitmq_rules,
                ..QueueSettings::default()
            })
        };
        assert_eq!(of(true).unwrap().max_messages, Some(Some(0)));
        assert!(of(false).unwrap_err().message().contains("1 or more"));
    }

    #[test]
    fn limits_are_set_and_taken_away() {
        let paths = [
            "message_ttl",
            "idle_expiry",
            "max_messages",
            "max_bytes",
            "overflow",
            "messages_per_second",
        ];
        let mask = paths.map(str::to_owned);
        let of = |wire: &v1::QueueSettings| {
            let change = update(Some(wire), &mask).unwrap();
            change.of(&QueueSettings::default()).unwrap()
        };
        let set = v1::QueueSettings {
            lease_duration: None,
            max_deliveries: None,
            retry_backoff: None,
            dead_letter: None,
            on_reject: 0,
            single_active_consumer: false,
            on_key_failure: 0,
            deduplication: 0,
            deduplication_window: None,
            ..full()
        };
        let expected = QueueChanges {
            message_ttl_ms: Some(Some(3_600_000)),
            idle_expiry_ms: Some(Some(86_400_000)),
            max_messages: Some(Some(10_000)),
            max_bytes: Some(Some(1 << 30)),
            overflow: Some(Overflow::DeadLetterHead),
            rate: Some(Some(Rate(12_500))),
            ..QueueChanges::default()
        };
        assert_eq!(of(&set), expected);
        let none = QueueChanges {
            message_ttl_ms: Some(None),
            idle_expiry_ms: Some(None),
            max_messages: Some(None),
            max_bytes: Some(None),
            overflow: Some(Overflow::RejectPublish),
            rate: Some(None),
            ..QueueChanges::default()
        };
        assert_eq!(of(&v1::QueueSettings::default()), none);
    }
}
