//! Values of the core in the form that clients get.

use ticketrail_core as core;

use crate::v1;

const _: () = assert!(ticketrail_api::REASON_BYTES_MAX == core::limits::REASON_BYTES_MAX);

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

/// What happens to a key whose message is given up.
#[must_use]
pub fn key_failure_policy(policy: core::OnKeyFailure) -> v1::KeyFailurePolicy {
    match policy {
        core::OnKeyFailure::GoOn => v1::KeyFailurePolicy::GoOn,
        core::OnKeyFailure::Hold => v1::KeyFailurePolicy::Hold,
    }
}

/// For how long a queue remembers deduplication ids.
#[must_use]
pub fn deduplication_mode(mode: core::Deduplication) -> v1::DeduplicationMode {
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

/// The failed deliveries of a message.
#[must_use]
pub fn failures(failures: core::Failures) -> v1::Failures {
    v1::Failures {
        count: failures.count,
        kind: failure_kind(failures.kind).into(),
        reason: failures.reason,
    }
}
