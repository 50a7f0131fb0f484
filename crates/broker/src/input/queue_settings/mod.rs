//! Checks the settings that a client gives for a queue or a group, and turns them into the core's. Errors name the public field.
//!
//! `roles` says which kind of queue has which settings, `values` checks each value, and `update` handles masks.

mod backoff;
#[cfg(test)]
mod completeness;
mod rate;
mod roles;
mod target;
mod update;
mod values;

use ticketrail_core::Policy;
use ticketrail_core::settings::{QueueChanges, QueueKind, QueueSettings, Role, Setting};
use ticketrail_proto::error::Problem;
use ticketrail_proto::settings::given;
use ticketrail_proto::v1;

pub(crate) use self::rate::rate;
use self::roles::{check_no_kind, check_retention, check_role, kind};
pub(crate) use self::target::target;
pub use self::update::{Update, update};
use self::values::{check_window, deduplication, read};

type Checked<T> = Result<T, Problem>;

/// Validates the declared settings of a work queue or a stream. Absent settings stay unset, and the queue is not paused.
pub(crate) fn of_queue(wire: Option<&v1::QueueSettings>) -> Checked<QueueSettings> {
    let Some(wire) = wire else {
        return Ok(QueueSettings::default());
    };
    let kind = kind(wire)?.unwrap_or(QueueKind::Work);
    check_role(kind.into(), given(wire))?;
    let settings = read_all(wire, kind)?;
    if kind == QueueKind::Stream {
        let is_cleaned = settings.compact || settings.max_partition_bytes.is_some();
        check_retention(
            settings.has_retention_limit(),
            is_cleaned,
            wire.keep_forever,
        )?;
    }
    Ok(settings)
}

/// The declared settings of a consumer group.
pub(crate) fn of_group(wire: Option<&v1::QueueSettings>) -> Checked<QueueSettings> {
    let Some(wire) = wire else {
        return Ok(QueueSettings::default());
    };
    check_no_kind(kind(wire)?)?;
    check_role(Role::Group, given(wire))?;
    read_all(wire, QueueKind::Work)
}

/// The values that a policy gives to queues of this role.
pub(super) fn of_policy(wire: &v1::QueueSettings, role: Role) -> Checked<QueueChanges> {
    if kind(wire)?.is_some() {
        let must = "absent: `applies_to` says what a policy applies to";
        return Err(Problem::invalid_field("settings.kind", must));
    }
    let mut changes = QueueChanges::default();
    for name in given(wire) {
        let setting = Setting::from_public_name(name);
        let Some(setting) = setting.filter(|one| Policy::SETTINGS.contains(one)) else {
            let must = "absent in a policy: set it on each queue";
            return Err(Problem::invalid_field(format!("settings.{name}"), must));
        };
        check_role(role, [name])?;
        // Some of its queues may have the wide bounds of RabbitMQ's rules.
        let mut values = QueueSettings {
            rabbitmq_rules: role == Role::WorkQueue && setting != Setting::DeadLetter,
            ..QueueSettings::default()
        };
        read(wire, setting, &mut values)?;
        changes.insert(setting, &values);
    }
    Ok(changes)
}

fn read_all(wire: &v1::QueueSettings, kind: QueueKind) -> Checked<QueueSettings> {
    check_window(
        kind,
        deduplication(wire)?,
        wire.deduplication_window.is_some(),
    )?;
    let mut settings = QueueSettings {
        kind,
        rabbitmq_rules: wire.rabbitmq_rules,
        ..QueueSettings::default()
    };
    for &setting in Setting::ALL {
        read(wire, setting, &mut settings)?;
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_proto::error::Reason;
    use ticketrail_proto::public;
    use ticketrail_proto::settings::seconds;

    pub(super) fn full() -> v1::QueueSettings {
        v1::QueueSettings {
            lease_duration: seconds(60),
            max_deliveries: Some(3),
            retry_backoff: Some(v1::RetryBackoff {
                base: seconds(1),
                factor: Some(1.5),
                max: seconds(60),
                jitter_percent: Some(10),
                first_at_once: true,
            }),
            dead_letter: Some(v1::DeadLetterTarget {
                exchange: String::new(),
                routing_key: Some("dead".to_owned()),
            }),
            message_ttl: seconds(3_600),
            idle_expiry: seconds(86_400),
            max_messages: Some(10_000),
            max_bytes: Some(1 << 30),
            overflow: v1::OverflowPolicy::DeadLetterHead as i32,
            messages_per_second: Some(12.5),
            on_reject: v1::RejectPolicy::Park as i32,
            single_active_consumer: true,
            on_key_failure: v1::KeyFailurePolicy::Hold as i32,
            deduplication: v1::DeduplicationMode::Window as i32,
            deduplication_window: seconds(600),
            ..v1::QueueSettings::default()
        }
    }

    #[test]
    fn settings_go_there_and_back() {
        let there = of_queue(Some(&full())).unwrap();
        assert_eq!(there.retry_backoff.unwrap().factor_percent, 150);
        let back = public::queue_settings(&there);
        assert_eq!(back, v1::QueueSettings { kind: 1, ..full() });
        assert_eq!(of_queue(Some(&back)), Ok(there));
        assert_eq!(of_queue(None), Ok(QueueSettings::default()));
    }

    #[test]
    fn what_is_left_open_is_filled_in_for_clients_alone() {
        let open = of_queue(Some(&v1::QueueSettings::default())).unwrap();
        assert_eq!(open, QueueSettings::default());
        let told = public::queue_settings(&open);
        assert_eq!(told.max_deliveries, Some(0));
        let backoff = told.retry_backoff.unwrap();
        assert_eq!((backoff.base, backoff.max), (seconds(1), seconds(60)));
        assert!(backoff.first_at_once);
        let dead_letter = full().dead_letter;
        let with_target = v1::QueueSettings {
            dead_letter,
            ..v1::QueueSettings::default()
        };
        let told = public::queue_settings(&of_queue(Some(&with_target)).unwrap());
        assert_eq!(told.max_deliveries, Some(10));
    }

    #[test]
    fn a_first_wait_of_zero_is_never_to_wait() {
        let backoff = Some(v1::RetryBackoff {
            base: seconds(0),
            ..v1::RetryBackoff::default()
        });
        let wire = v1::QueueSettings {
            retry_backoff: backoff,
            ..v1::QueueSettings::default()
        };
        let found = of_queue(Some(&wire)).unwrap();
        assert_eq!(
            found.retry_backoff,
            Some(ticketrail_core::RetryBackoff::NO_WAIT)
        );
        assert_eq!(public::queue_settings(&found).retry_backoff, backoff);
    }

    #[test]
    fn each_bad_setting_is_named() {
        type Change = fn(&mut v1::QueueSettings);
        let table: &[(Change, Reason, &str)] = &[
            (
                |s| s.kind = 2,
                Reason::InvalidField,
                "settings.lease_duration",
            ),
            (
                |s| s.max_age = seconds(60),
                Reason::InvalidField,
                "settings.max_age",
            ),
            (
                |s| s.keep_forever = true,
                Reason::InvalidField,
                "settings.keep_forever",
            ),
            (|s| s.kind = 77, Reason::InvalidField, "settings.kind"),
            (
                |s| s.overflow = 77,
                Reason::InvalidField,
                "settings.overflow",
            ),
            (
                |s| s.on_reject = 77,
                Reason::InvalidField,
                "settings.on_reject",
            ),
            (
                |s| s.message_ttl = seconds(0),
                Reason::InvalidField,
                "settings.message_ttl",
            ),
            (
                |s| s.message_ttl = seconds(-1),
                Reason::InvalidField,
                "settings.message_ttl",
            ),
            (
                |s| s.message_ttl = seconds(367 * 86_400),
                Reason::InvalidField,
                "settings.message_ttl",
            ),
            (
                |s| s.max_messages = Some(0),
                Reason::InvalidField,
                "settings.max_messages",
            ),
            (
                |s| s.max_bytes = Some(0),
                Reason::InvalidField,
                "settings.max_bytes",
            ),
            (
                |s| s.messages_per_second = Some(0.0),
                Reason::InvalidField,
                "settings.messages_per_second",
            ),
            (
                |s| s.idle_expiry = seconds(0),
                Reason::InvalidField,
                "settings.idle_expiry",
            ),
            (
                |s| s.deduplication_window = seconds(19),
                Reason::InvalidField,
                "settings.deduplication_window",
            ),
            (
                |s| s.deduplication = v1::DeduplicationMode::UntilDone as i32,
                Reason::InvalidField,
                "settings.deduplication_window",
            ),
            (
                |s| s.deduplication = 77,
                Reason::InvalidField,
                "settings.deduplication",
            ),
            (
                |s| s.on_key_failure = 77,
                Reason::InvalidField,
                "settings.on_key_failure",
            ),
            (
                |s| s.lease_duration = seconds(-1),
                Reason::InvalidField,
                "settings.lease_duration",
            ),
            (
                |s| s.lease_duration = seconds(0),
                Reason::InvalidField,
                "settings.lease_duration",
            ),
            (
                |s| s.lease_duration = seconds(13 * 3_600),
                Reason::InvalidField,
                "settings.lease_duration",
            ),
            (
                |s| b(s).base = None,
                Reason::InvalidField,
                "settings.retry_backoff.base",
            ),
            (
                |s| b(s).max = seconds(0),
                Reason::InvalidField,
                "settings.retry_backoff.max",
            ),
            (
                |s| b(s).factor = Some(0.5),
                Reason::InvalidField,
                "settings.retry_backoff.factor",
            ),
            (
                |s| b(s).factor = Some(1.005),
                Reason::InvalidField,
                "settings.retry_backoff.factor",
            ),
            (
                |s| b(s).factor = Some(f64::NAN),
                Reason::InvalidField,
                "settings.retry_backoff.factor",
            ),
            (
                |s| b(s).factor = Some(f64::INFINITY),
                Reason::InvalidField,
                "settings.retry_backoff.factor",
            ),
            (
                |s| b(s).jitter_percent = Some(101),
                Reason::InvalidField,
                "settings.retry_backoff.jitter_percent",
            ),
            (
                |s| d(s).exchange = "a\nb".into(),
                Reason::InvalidField,
                "settings.dead_letter.exchange",
            ),
            (
                |s| d(s).routing_key = None,
                Reason::InvalidField,
                "settings.dead_letter.routing_key",
            ),
            (
                |s| d(s).routing_key = Some(String::new()),
                Reason::InvalidField,
                "settings.dead_letter.routing_key",
            ),
        ];
        fn b(s: &mut v1::QueueSettings) -> &mut v1::RetryBackoff {
            s.retry_backoff.as_mut().unwrap()
        }
        fn d(s: &mut v1::QueueSettings) -> &mut v1::DeadLetterTarget {
            s.dead_letter.as_mut().unwrap()
        }
        for (change, reason, field) in table {
            let mut wire = full();
            change(&mut wire);
            let problem = of_queue(Some(&wire)).unwrap_err();
            assert_eq!(problem.reason(), *reason, "{problem}");
            assert!(
                problem.message().starts_with(&format!("`{field}")),
                "{field}: {problem}"
            );
        }
    }
}
