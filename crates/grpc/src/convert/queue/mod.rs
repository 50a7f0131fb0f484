//! Converts settings of queues and groups to and from protobuf. `change` handles updates; `kinds` says which kind has which settings.
//! `keys` has the settings for keys and deduplication ids.

mod backoff;
mod change;
#[cfg(test)]
mod forgotten;
mod keys;
mod kinds;

use std::time::Duration;

use ticketrail_core::{DeadLetter, OnReject, Overflow, QueueKind, QueueSettings, limits as core};
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};

use self::backoff::{backoff, backoff_to_proto};

pub(crate) use self::change::changes;
use self::keys::{check_window, deduplication, on_key_failure, window};
use self::kinds::{Kind, check_no_kind, check_retention, given, has_limit, kind};
use super::{Checked, duration_to_proto, millis, rate, rate_to_proto, target, target_to_proto};

/// A declaration; what is absent is left open. Never paused: that is not a setting.
pub(crate) fn settings(wire: Option<&v1::QueueSettings>) -> Checked<QueueSettings> {
    let Some(wire) = wire else {
        return Ok(QueueSettings::default());
    };
    let kind = kind(wire)?.unwrap_or(QueueKind::Work);
    Kind::from(kind).check(given(wire))?;
    let settings = values(wire, kind)?;
    if kind == QueueKind::Stream {
        check_retention(has_limit(&settings), wire.keep_forever)?;
    }
    Ok(settings)
}

/// Converts the declared settings of a consumer group.
pub(crate) fn group_settings(wire: Option<&v1::QueueSettings>) -> Checked<QueueSettings> {
    let Some(wire) = wire else {
        return Ok(QueueSettings::default());
    };
    check_no_kind(kind(wire)?)?;
    Kind::Group.check(given(wire))?;
    values(wire, QueueKind::Work)
}

fn values(wire: &v1::QueueSettings, kind: QueueKind) -> Checked<QueueSettings> {
    check_window(
        kind,
        deduplication(wire)?,
        wire.deduplication_window.is_some(),
    )?;
    Ok(QueueSettings {
        kind,
        max_age_ms: max_age(wire)?,
        lease_ms: lease(wire)?,
        max_deliveries: wire.max_deliveries,
        retry_backoff: wire.retry_backoff.as_ref().map(backoff).transpose()?,
        dead_letter: dead_letter(wire)?,
        on_reject: on_reject(wire)?,
        message_ttl_ms: message_ttl(wire)?,
        max_messages: limit(wire.max_messages, "settings.max_messages")?,
        max_bytes: limit(wire.max_bytes, "settings.max_bytes")?,
        overflow: overflow(wire)?,
        rate: rate(wire.messages_per_second, "settings.messages_per_second")?,
        single_active_consumer: wire.single_active_consumer,
        idle_expiry_ms: idle_expiry(wire)?,
        on_key_failure: on_key_failure(wire)?,
        deduplication: deduplication(wire)?,
        deduplication_window_ms: window(wire)?,
        paused: false,
    })
}

fn lease(wire: &v1::QueueSettings) -> Checked<u64> {
    let bounds = 1..=core::LEASE_MS_MAX;
    let lease = millis(
        wire.lease_duration.as_ref(),
        bounds,
        "settings.lease_duration",
    );
    Ok(lease?.unwrap_or(core::LEASE_MS_DEFAULT))
}

fn on_reject(wire: &v1::QueueSettings) -> Checked<OnReject> {
    match v1::RejectPolicy::try_from(wire.on_reject) {
        Ok(v1::RejectPolicy::Unspecified | v1::RejectPolicy::Drop) => Ok(OnReject::Drop),
        Ok(v1::RejectPolicy::Park) => Ok(OnReject::Park),
        Err(_) => {
            let must = format!("DROP or PARK, it is {}", wire.on_reject);
            Err(Problem::invalid_field("settings.on_reject", must))
        }
    }
}

fn dead_letter(wire: &v1::QueueSettings) -> Checked<Option<DeadLetter>> {
    let wire = wire.dead_letter.as_ref();
    wire.map(|wire| target(wire, "settings.dead_letter"))
        .transpose()
}

fn message_ttl(wire: &v1::QueueSettings) -> Checked<Option<u64>> {
    let bounds = 1..=core::TTL_MS_MAX;
    millis(wire.message_ttl.as_ref(), bounds, "settings.message_ttl")
}

fn max_age(wire: &v1::QueueSettings) -> Checked<Option<u64>> {
    let bounds = core::AGE_MS_MIN..=core::AGE_MS_MAX;
    millis(wire.max_age.as_ref(), bounds, "settings.max_age")
}

fn idle_expiry(wire: &v1::QueueSettings) -> Checked<Option<u64>> {
    let bounds = core::IDLE_EXPIRY_MS_MIN..=core::IDLE_EXPIRY_MS_MAX;
    millis(wire.idle_expiry.as_ref(), bounds, "settings.idle_expiry")
}

/// How much a queue may hold; `None` is unlimited.
fn limit(asked: Option<u64>, field: &str) -> Checked<Option<u64>> {
    match asked {
        Some(0) => Err(Problem::invalid_field(field, "1 or more, or absent")),
        _ => Ok(asked),
    }
}

fn overflow(wire: &v1::QueueSettings) -> Checked<Overflow> {
    match v1::OverflowPolicy::try_from(wire.overflow) {
        Ok(v1::OverflowPolicy::Unspecified | v1::OverflowPolicy::RejectPublish) => {
            Ok(Overflow::RejectPublish)
        }
        Ok(v1::OverflowPolicy::DropHead) => Ok(Overflow::DropHead),
        Ok(v1::OverflowPolicy::DeadLetterHead) => Ok(Overflow::DeadLetterHead),
        Err(_) => {
            let must = format!(
                "REJECT_PUBLISH, DROP_HEAD or DEAD_LETTER_HEAD, it is {}",
                wire.overflow
            );
            Err(Problem::invalid_field("settings.overflow", must))
        }
    }
}

/// Settings as a client sees them, defaults filled in. It may declare them again as they are. So a `deduplication_window` that was
/// left open stays absent: a cluster with older nodes refuses any window.
pub(crate) fn settings_to_proto(settings: &QueueSettings) -> v1::QueueSettings {
    match settings.kind {
        QueueKind::Work => work_queue_to_proto(settings),
        QueueKind::Stream => v1::QueueSettings {
            kind: v1::QueueKind::Stream as i32,
            max_age: settings.max_age_ms.and_then(span),
            max_bytes: settings.max_bytes,
            max_messages: settings.max_messages,
            keep_forever: !has_limit(settings),
            deduplication_window: settings.deduplication_window_ms.and_then(span),
            ..v1::QueueSettings::default()
        },
    }
}

/// The settings of a consumer group as a client sees them.
pub(crate) fn group_settings_to_proto(settings: &QueueSettings) -> v1::QueueSettings {
    v1::QueueSettings {
        kind: v1::QueueKind::Unspecified as i32,
        overflow: v1::OverflowPolicy::Unspecified as i32,
        deduplication: v1::DeduplicationMode::Unspecified as i32,
        deduplication_window: None,
        ..work_queue_to_proto(settings)
    }
}

fn work_queue_to_proto(settings: &QueueSettings) -> v1::QueueSettings {
    let on_reject = match settings.on_reject {
        OnReject::Drop => v1::RejectPolicy::Drop,
        OnReject::Park => v1::RejectPolicy::Park,
    };
    let overflow = match settings.overflow {
        Overflow::RejectPublish => v1::OverflowPolicy::RejectPublish,
        Overflow::DropHead => v1::OverflowPolicy::DropHead,
        Overflow::DeadLetterHead => v1::OverflowPolicy::DeadLetterHead,
    };
    v1::QueueSettings {
        kind: v1::QueueKind::Work as i32,
        lease_duration: span(settings.lease_ms),
        max_deliveries: Some(settings.deliveries_max()),
        retry_backoff: Some(backoff_to_proto(settings.backoff())),
        dead_letter: settings.dead_letter.as_ref().map(target_to_proto),
        message_ttl: settings.message_ttl_ms.and_then(span),
        idle_expiry: settings.idle_expiry_ms.and_then(span),
        max_messages: settings.max_messages,
        max_bytes: settings.max_bytes,
        overflow: overflow as i32,
        on_reject: on_reject as i32,
        single_active_consumer: settings.single_active_consumer,
        messages_per_second: settings.rate.map(rate_to_proto),
        on_key_failure: public::key_failure_policy(settings.on_key_failure) as i32,
        deduplication: public::deduplication_mode(settings.deduplication) as i32,
        deduplication_window: settings.deduplication_window_ms.and_then(span),
        ..v1::QueueSettings::default()
    }
}

fn span(ms: u64) -> Option<prost_types::Duration> {
    Some(duration_to_proto(Duration::from_millis(ms)))
}

/// A queue's revision on the wire.
pub(crate) fn etag(revision: u64) -> String {
    format!("r{revision}")
}

/// The revision that an etag means; `None` where it is empty.
pub(crate) fn revision(etag: &str) -> Checked<Option<u64>> {
    if etag.is_empty() {
        return Ok(None);
    }
    let revision = etag
        .strip_prefix('r')
        .and_then(|digits| digits.parse().ok());
    revision
        .map(Some)
        .ok_or_else(|| Problem::invalid_field("etag", "the `etag` that was read, or empty"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_proto::error::Reason;

    pub(super) fn seconds(seconds: i64) -> Option<prost_types::Duration> {
        Some(prost_types::Duration { seconds, nanos: 0 })
    }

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
        let there = settings(Some(&full())).unwrap();
        assert_eq!(there.retry_backoff.unwrap().factor_percent, 150);
        let back = settings_to_proto(&there);
        assert_eq!(back, v1::QueueSettings { kind: 1, ..full() });
        assert_eq!(settings(Some(&back)), Ok(there));
        assert_eq!(settings(None), Ok(QueueSettings::default()));
    }

    #[test]
    fn what_is_left_open_is_filled_in_for_clients_alone() {
        let open = settings(Some(&v1::QueueSettings::default())).unwrap();
        assert_eq!(open, QueueSettings::default());
        let told = settings_to_proto(&open);
        assert_eq!(told.max_deliveries, Some(0));
        let backoff = told.retry_backoff.unwrap();
        assert_eq!((backoff.base, backoff.max), (seconds(1), seconds(60)));
        assert!(backoff.first_at_once);
        let dead_letter = full().dead_letter;
        let with_target = v1::QueueSettings {
            dead_letter,
            ..v1::QueueSettings::default()
        };
        let told = settings_to_proto(&settings(Some(&with_target)).unwrap());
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
        let found = settings(Some(&wire)).unwrap();
        assert_eq!(
            found.retry_backoff,
            Some(ticketrail_core::RetryBackoff::NO_WAIT)
        );
        assert_eq!(settings_to_proto(&found).retry_backoff, backoff);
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
            let problem = settings(Some(&wire)).unwrap_err();
            assert_eq!(problem.reason(), *reason, "{problem}");
            assert!(
                problem.message().starts_with(&format!("`{field}")),
                "{field}: {problem}"
            );
        }
    }

    #[test]
    fn an_etag_comes_back() {
        assert_eq!(revision(&etag(7)), Ok(Some(7)));
        assert_eq!(revision(""), Ok(None));
        assert!(revision("7").is_err() && revision("rx").is_err());
    }
}
