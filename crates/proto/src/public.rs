//! Values of the core in the form that clients get.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core as core;
use ticketrail_core::settings::Role;

use crate::access_key;
use crate::password::InnerHash;
use crate::settings::{duration, scalars_to_public};
use crate::stored::header_value_of;
use crate::v1;

const _: () = assert!(ticketrail_api::REASON_BYTES_MAX == core::limits::REASON_BYTES_MAX);

/// The encoded descriptor set of `ticketrail.v1` with its imports, for server reflection. The peer and
/// store packages are left out on purpose.
pub const PUBLIC_DESCRIPTORS: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/ticketrail_v1.fds"));

/// The type of an exchange.
#[must_use]
pub fn exchange_type(kind: core::ExchangeType) -> v1::ExchangeType {
    match kind {
        core::ExchangeType::Direct => v1::ExchangeType::Direct,
        core::ExchangeType::Fanout => v1::ExchangeType::Fanout,
        core::ExchangeType::Topic => v1::ExchangeType::Topic,
        core::ExchangeType::Headers => v1::ExchangeType::Headers,
    }
}

/// The public settings of a work queue or a stream, with the defaults filled in. An unset `deduplication_window` stays unset, because
/// a client may declare these settings again unchanged, and a cluster with older nodes refuses any window.
#[must_use]
pub fn queue_settings(settings: &core::QueueSettings) -> v1::QueueSettings {
    match settings.kind {
        core::QueueKind::Work => v1::QueueSettings {
            kind: v1::QueueKind::Work.into(),
            overflow: overflow_policy(settings.overflow).into(),
            deduplication: deduplication_mode(settings.deduplication).into(),
            ..delivery_settings(settings, Role::WorkQueue)
        },
        core::QueueKind::Stream => v1::QueueSettings {
            kind: v1::QueueKind::Stream.into(),
            keep_forever: !settings.has_retention_limit()
                && !settings.compact
                && settings.max_partition_bytes.is_none(),
            ..scalars_to_public(settings, Role::Stream)
        },
    }
}

/// The settings of a consumer group, with the defaults filled in.
#[must_use]
pub fn group_settings(settings: &core::QueueSettings) -> v1::QueueSettings {
    delivery_settings(settings, Role::Group)
}

/// Converts the scalar settings that apply to `role`, and the non-scalar settings that work queues and groups share.
fn delivery_settings(settings: &core::QueueSettings, role: Role) -> v1::QueueSettings {
    v1::QueueSettings {
        max_deliveries: Some(settings.deliveries_max()),
        retry_backoff: Some(backoff(settings.backoff())),
        dead_letter: settings.dead_letter.as_ref().map(target),
        on_reject: reject_policy(settings.on_reject).into(),
        messages_per_second: settings.rate.map(rate),
        on_key_failure: key_failure_policy(settings.on_key_failure).into(),
        ..scalars_to_public(settings, role)
    }
}

/// A policy, with only the values that it gives.
#[must_use]
pub fn policy(policy: &core::Policy) -> v1::Policy {
    let (given, values) = (&policy.settings, policy.values());
    let settings = v1::QueueSettings {
        lease_duration: given.lease_ms.map(duration),
        max_deliveries: values.max_deliveries,
        retry_backoff: values.retry_backoff.map(backoff),
        dead_letter: values.dead_letter.as_ref().map(target),
        on_reject: given.on_reject.map_or(0, |it| reject_policy(it).into()),
        overflow: given.overflow.map_or(0, |it| overflow_policy(it).into()),
        messages_per_second: values.rate.map(rate),
        on_key_failure: (given.on_key_failure).map_or(0, |it| key_failure_policy(it).into()),
        ..scalars_to_public(&values, policy.applies_to.role())
    };
    v1::Policy {
        name: policy.name.clone(),
        pattern: policy.pattern.clone(),
        priority: policy.priority,
        applies_to: policy_scope(policy.applies_to).into(),
        settings: Some(settings),
        labels: labels(&policy.labels, ""),
    }
}

/// What a policy applies to.
#[must_use]
pub fn policy_scope(scope: core::PolicyScope) -> v1::PolicyScope {
    match scope {
        core::PolicyScope::Queues => v1::PolicyScope::Queues,
        core::PolicyScope::ClassicQueues => v1::PolicyScope::ClassicQueues,
        core::PolicyScope::QuorumQueues => v1::PolicyScope::QuorumQueues,
        core::PolicyScope::Streams => v1::PolicyScope::Streams,
        core::PolicyScope::Groups => v1::PolicyScope::Groups,
    }
}

/// Whether a value of a policy is in effect in a queue, or why not.
#[must_use]
pub fn policy_value_status(status: core::PolicyValueStatus) -> v1::PolicyValueStatus {
    match status {
        core::PolicyValueStatus::Applied => v1::PolicyValueStatus::Applied,
        core::PolicyValueStatus::Overridden => v1::PolicyValueStatus::Overridden,
        core::PolicyValueStatus::Exempt => v1::PolicyValueStatus::Exempt,
        core::PolicyValueStatus::Unsuitable => v1::PolicyValueStatus::Unsuitable,
        core::PolicyValueStatus::Pending => v1::PolicyValueStatus::Pending,
    }
}

/// The delays between deliveries.
#[must_use]
pub fn backoff(backoff: core::RetryBackoff) -> v1::RetryBackoff {
    if backoff == core::RetryBackoff::NO_WAIT {
        return v1::RetryBackoff {
            base: Some(duration(0)),
            ..v1::RetryBackoff::default()
        };
    }
    v1::RetryBackoff {
        base: Some(duration(backoff.base_ms)),
        factor: Some(f64::from(backoff.factor_percent) / 100.0),
        max: Some(duration(backoff.max_ms)),
        jitter_percent: Some(backoff.jitter_percent),
        first_at_once: backoff.first_at_once,
    }
}

/// The target of dead letters, or of a redrive.
#[must_use]
pub fn target(target: &core::DeadLetter) -> v1::DeadLetterTarget {
    v1::DeadLetterTarget {
        exchange: target.exchange.clone(),
        routing_key: target.routing_key.clone(),
    }
}

/// A rate, in messages per second.
#[must_use]
pub fn rate(rate: core::Rate) -> f64 {
    rate.0 as f64 / 1e3
}

fn reject_policy(on_reject: core::OnReject) -> v1::RejectPolicy {
    match on_reject {
        core::OnReject::Drop => v1::RejectPolicy::Drop,
        core::OnReject::Park => v1::RejectPolicy::Park,
    }
}

fn overflow_policy(overflow: core::Overflow) -> v1::OverflowPolicy {
    match overflow {
        core::Overflow::RejectPublish => v1::OverflowPolicy::RejectPublish,
        core::Overflow::DropHead => v1::OverflowPolicy::DropHead,
        core::Overflow::DeadLetterHead => v1::OverflowPolicy::DeadLetterHead,
    }
}

fn key_failure_policy(policy: core::OnKeyFailure) -> v1::KeyFailurePolicy {
    match policy {
        core::OnKeyFailure::GoOn => v1::KeyFailurePolicy::GoOn,
        core::OnKeyFailure::Hold => v1::KeyFailurePolicy::Hold,
    }
}

fn deduplication_mode(mode: core::Deduplication) -> v1::DeduplicationMode {
    match mode {
        core::Deduplication::Window => v1::DeduplicationMode::Window,
        core::Deduplication::UntilDone => v1::DeduplicationMode::UntilDone,
    }
}

/// How a delivery failed.
#[must_use]
pub fn failure_kind(kind: core::FailureKind) -> v1::FailureKind {
    match kind {
        core::FailureKind::Nacked => v1::FailureKind::Nacked,
        core::FailureKind::Rejected => v1::FailureKind::Rejected,
        core::FailureKind::LeaseExpired => v1::FailureKind::LeaseExpired,
        core::FailureKind::ConsumerLost => v1::FailureKind::ConsumerLost,
    }
}

/// What a nack or a reject did with a message.
#[must_use]
pub fn fate(fate: core::Fate) -> v1::Fate {
    let (kind, delay_ms) = match fate.kind {
        core::FateKind::Retried { delay_ms } => (v1::FateKind::Retried, Some(delay_ms)),
        core::FateKind::DeadLettered => (v1::FateKind::DeadLettered, None),
        core::FateKind::Forwarded => (v1::FateKind::Forwarded, None),
        core::FateKind::Parked => (v1::FateKind::Parked, None),
        core::FateKind::Held => (v1::FateKind::Held, None),
        core::FateKind::Dropped => (v1::FateKind::Dropped, None),
        core::FateKind::Cut => (v1::FateKind::Cut, None),
        core::FateKind::Cancelled => (v1::FateKind::Cancelled, None),
    };
    v1::Fate {
        kind: kind.into(),
        retry_delay: delay_ms.map(Duration::from_millis).map(duration_to_proto),
        max_deliveries: fate.max_deliveries,
        dead_letter_target: fate.target.unwrap_or_default(),
    }
}

/// The failed deliveries of a message.
#[must_use]
pub fn failures(failures: core::Failures) -> v1::Failures {
    v1::Failures {
        count: failures.count,
        kind: failure_kind(failures.kind).into(),
        reason: failures.reason,
    }
}

/// A user, without the verifiers of its secrets.
#[must_use]
pub fn user(user: &core::UserRow) -> v1::User {
    v1::User {
        name: user.name.clone(),
        description: user.description.clone(),
        disabled: user.disabled,
        permissions: user.permissions.iter().map(permission).collect(),
        secrets: user.secrets.iter().map(secret).collect(),
        max_connections: user.max_connections,
        home: user.home.clone(),
        created_at: (user.id != core::UserId::ANONYMOUS).then(|| timestamp(user.created_at)),
    }
}

/// Converts a permission to its public form.
#[must_use]
pub fn permission(permission: &core::Permission) -> v1::Permission {
    v1::Permission {
        right: right(permission.right).into(),
        namespace: permission.namespace.clone(),
        name: permission.name.clone(),
        group: permission.group.clone(),
    }
}

/// Converts a right to its public form.
#[must_use]
pub fn right(right: core::Right) -> v1::Right {
    match right {
        core::Right::Watch => v1::Right::Watch,
        core::Right::Publish => v1::Right::Publish,
        core::Right::Consume => v1::Right::Consume,
        core::Right::Peek => v1::Right::Peek,
        core::Right::Configure => v1::Right::Configure,
        core::Right::Operate => v1::Right::Operate,
        core::Right::Admin => v1::Right::Admin,
        core::Right::Redrive => v1::Right::Redrive,
        core::Right::Pause => v1::Right::Pause,
        core::Right::Backup => v1::Right::Backup,
        core::Right::Audit => v1::Right::Audit,
        core::Right::Impersonate => v1::Right::Impersonate,
    }
}

/// The right that has this number in the public API.
#[must_use]
pub fn right_of(number: i32) -> Option<core::Right> {
    let mut all = core::Right::ALL.into_iter();
    all.find(|one| i32::from(right(*one)) == number)
}

/// The id of a secret: 16 hexadecimal digits.
#[must_use]
pub fn secret_id(id: core::SecretId) -> String {
    format!("{:016x}", id.0)
}

fn secret(secret: &core::Secret) -> v1::Secret {
    let kind = match secret.kind {
        core::SecretKind::TOKEN => v1::SecretKind::Token,
        core::SecretKind::PASSWORD => v1::SecretKind::Password,
        core::SecretKind::CERTIFICATE => v1::SecretKind::Certificate,
        core::SecretKind::ACCESS_KEY => v1::SecretKind::AccessKey,
        core::SecretKind::OIDC => v1::SecretKind::Oidc,
        _ => v1::SecretKind::Unspecified,
    };
    let key = access_key::Verifier::of(secret);
    v1::Secret {
        id: secret_id(secret.id),
        kind: kind.into(),
        created_at: Some(timestamp(secret.created_at)),
        ends_at: secret.ends_at.map(timestamp),
        session_of: secret.session_of.map(secret_id).unwrap_or_default(),
        access_key_id: key.map_or_else(String::new, |_| access_key::id_text(secret.id)),
        namespace: key.map_or("", |key| key.namespace).to_owned(),
        scram: crate::scram::Keys::of(secret.kind, &secret.verifier).is_some(),
        imported_hash: InnerHash::of(secret.kind, &secret.verifier)
            .map_or(0, |inner| inner.algorithm.into()),
        certificate_name: match kind {
            v1::SecretKind::Certificate => String::from_utf8_lossy(&secret.verifier).into_owned(),
            _ => String::new(),
        },
    }
}

/// Converts a wall time to a protobuf timestamp.
#[must_use]
#[inline]
pub fn timestamp(time: core::WallTime) -> prost_types::Timestamp {
    prost_types::Timestamp {
        seconds: i64::try_from(time.0 / 1_000).unwrap_or(i64::MAX),
        nanos: i32::try_from(time.0 % 1_000 * 1_000_000).unwrap_or(0),
    }
}

/// Converts one of our durations, which are far below the limits of the protobuf type.
#[must_use]
#[inline]
pub fn duration_to_proto(span: Duration) -> prost_types::Duration {
    prost_types::Duration {
        seconds: i64::try_from(span.as_secs()).unwrap_or(i64::MAX),
        nanos: i32::try_from(span.subsec_nanos()).unwrap_or(0),
    }
}

/// Converts a log position to its public form.
#[must_use]
#[inline]
pub fn commit_position(position: core::Position) -> v1::CommitPosition {
    v1::CommitPosition {
        index: position.index,
        place: position.place,
    }
}

/// Converts the reason why a message became a dead letter to its public form.
#[must_use]
#[inline]
pub fn death_reason(reason: core::DeathReason) -> v1::DeathReason {
    match reason {
        core::DeathReason::Rejected => v1::DeathReason::Rejected,
        core::DeathReason::MaxDeliveries => v1::DeathReason::MaxDeliveries,
        core::DeathReason::Expired => v1::DeathReason::Expired,
        core::DeathReason::MaxLength => v1::DeathReason::MaxLength,
    }
}

/// Converts the status of a settlement that did not succeed normally to its public form.
#[must_use]
#[inline]
pub fn settle_outcome(status: core::SettleStatus) -> v1::SettleOutcome {
    match status {
        core::SettleStatus::AlreadySettled => v1::SettleOutcome::AlreadySettled,
        core::SettleStatus::LeaseLost => v1::SettleOutcome::LeaseLost,
        core::SettleStatus::NotFound => v1::SettleOutcome::NotFound,
        core::SettleStatus::Invalid => v1::SettleOutcome::Invalid,
    }
}

/// Encodes a 128-bit id as 16 big-endian bytes.
#[must_use]
pub fn id(id: u128) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

/// A queue's revision on the wire.
#[must_use]
pub fn etag(revision: u64) -> String {
    format!("r{revision}")
}

/// The labels whose keys start with `prefix`, as a client sees them.
#[must_use]
pub fn labels(labels: &core::Labels, prefix: &str) -> BTreeMap<String, String> {
    let wanted = labels.iter().filter(|(key, _)| key.starts_with(prefix));
    wanted
        .map(|(key, text)| (key.to_owned(), text.to_owned()))
        .collect()
}

/// Converts a binding to its public form, without its labels.
#[must_use]
pub fn binding(binding: &core::Binding) -> v1::Binding {
    let rule = &binding.rule;
    let header = |header: &core::HeaderMatch| v1::HeaderMatch {
        key: header.name.clone(),
        value: header.value.as_deref().and_then(header_value_of),
    };
    let matched = match (rule.headers.is_empty(), rule.any) {
        (true, false) => v1::HeadersMatch::Unspecified,
        (_, true) => v1::HeadersMatch::Any,
        (false, false) => v1::HeadersMatch::All,
    };
    v1::Binding {
        exchange: binding.exchange.clone(),
        destination: Some(match &binding.to {
            core::Destination::Queue(name) => v1::binding::Destination::Queue(name.clone()),
            core::Destination::Exchange(name) => v1::binding::Destination::ToExchange(name.clone()),
        }),
        routing_key: rule.key.clone(),
        headers: rule.headers.iter().map(header).collect(),
        r#match: matched as i32,
        filter: (rule.filter.as_ref()).map_or_else(String::new, |it| it.text().to_owned()),
        labels: BTreeMap::new(),
    }
}

/// The settings of an exchange.
#[must_use]
pub fn exchange_settings(settings: &core::ExchangeSettings) -> v1::ExchangeSettings {
    v1::ExchangeSettings {
        r#type: exchange_type(settings.kind).into(),
        alternate_exchange: settings.alternate_exchange.clone().unwrap_or_default(),
        auto_delete: settings.auto_delete,
        rabbitmq_rules: settings.rabbitmq_rules,
    }
}

/// The progress of a message.
#[must_use]
pub fn progress(progress: &core::Progress) -> v1::Progress {
    let fraction = |part| f64::from(part) / f64::from(core::limits::PROGRESS_WHOLE);
    v1::Progress {
        fraction: progress.millionths.map(fraction),
        note: progress.note.as_deref().map(str::to_owned),
    }
}

/// The settings of a schedule, without its message.
#[must_use]
pub fn schedule_settings(settings: &core::ScheduleSettings) -> v1::ScheduleSettings {
    let (cron, zone, every) = match settings.recurrence.clone() {
        core::Recurrence::Cron { expression, zone } => (expression, zone, None),
        core::Recurrence::Interval { ms } => (
            String::new(),
            String::new(),
            Some(crate::settings::duration(ms)),
        ),
    };
    v1::ScheduleSettings {
        cron,
        zone,
        every,
        exchange: settings.exchange.clone(),
        routing_key: settings.routing_key.clone(),
        message: None,
        on_missed: match settings.on_missed {
            core::OnMissed::Once => v1::MissedPolicy::Once,
            core::OnMissed::Skip => v1::MissedPolicy::Skip,
            core::OnMissed::All => v1::MissedPolicy::All,
        } as i32,
        skip_overlapping: settings.skip_overlapping,
    }
}

/// Why an occurrence of a schedule was not published.
#[must_use]
pub fn skip_reason(reason: core::SkipReason) -> v1::SkipReason {
    match reason {
        core::SkipReason::Missed => v1::SkipReason::Missed,
        core::SkipReason::Paused => v1::SkipReason::Paused,
        core::SkipReason::Overlap => v1::SkipReason::Overlap,
        core::SkipReason::TargetMissing => v1::SkipReason::TargetMissing,
        core::SkipReason::Unroutable => v1::SkipReason::Unroutable,
        core::SkipReason::QueueFull => v1::SkipReason::QueueFull,
        core::SkipReason::QuotaFull => v1::SkipReason::QuotaFull,
        core::SkipReason::Refused => v1::SkipReason::Refused,
        core::SkipReason::PreviousFailing => v1::SkipReason::PreviousFailing,
    }
}
