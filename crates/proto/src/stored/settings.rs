//! The stored form of queue settings. At state version 1, release 0.1.0 may read these bytes, and it ignores unknown fields. So an unset
//! setting is written with that release's default, plus a flag that marks it as unset.

use ticketrail_core::{
    DeadLetter, Deduplication, OnKeyFailure, OnReject, Overflow, QueueChanges, QueueKind,
    QueueSettings, Rate, RetryBackoff,
};

use super::DecodeError;
use super::field::{Decoded, Field, convert};
use crate::settings::{
    scalar_changes_from_stored, scalar_changes_to_stored, scalars_from_stored, scalars_to_stored,
};
use crate::store;

/// The value that release 0.1.0 uses for an unset `max_deliveries`.
const MAX_DELIVERIES_OPEN: u32 = 10;

impl From<&QueueSettings> for store::QueueSettings {
    fn from(settings: &QueueSettings) -> Self {
        Self {
            max_deliveries: settings.max_deliveries.unwrap_or(MAX_DELIVERIES_OPEN),
            retry_backoff: settings.retry_backoff.and_then(backoff),
            dead_letter: settings.dead_letter.as_ref().map(Into::into),
            paused: settings.paused,
            max_deliveries_open: settings.max_deliveries.is_none(),
            retry_backoff_open: settings.retry_backoff.is_none(),
            park_rejected: settings.on_reject == OnReject::Park,
            overflow: overflow(settings.overflow) as i32,
            rate: settings.rate.map(|rate| rate.0),
            kind: kind(settings.kind) as i32,
            hold_keys: settings.on_key_failure == OnKeyFailure::Hold,
            deduplicate_until_done: settings.deduplication == Deduplication::UntilDone,
            ..scalars_to_stored(settings)
        }
    }
}

impl TryFrom<store::QueueSettings> for QueueSettings {
    type Error = DecodeError;

    fn try_from(settings: store::QueueSettings) -> Result<Self, DecodeError> {
        let scalars = scalars_from_stored(&settings);
        Ok(Self {
            max_deliveries: (!settings.max_deliveries_open).then_some(settings.max_deliveries),
            retry_backoff: backoff_from(settings.retry_backoff, settings.retry_backoff_open),
            dead_letter: settings.dead_letter.map(Into::into),
            on_reject: on_reject_from(settings.park_rejected),
            overflow: overflow_from(settings.overflow)?,
            rate: settings.rate.map(Rate),
            paused: settings.paused,
            kind: kind_from(settings.kind)?,
            on_key_failure: on_key_failure_from(settings.hold_keys),
            deduplication: deduplication_from(settings.deduplicate_until_done),
            ..scalars
        })
    }
}

fn kind(kind: QueueKind) -> store::QueueKind {
    match kind {
        QueueKind::Work => store::QueueKind::Unspecified,
        QueueKind::Stream => store::QueueKind::Stream,
    }
}

fn kind_from(kind: i32) -> Result<QueueKind, DecodeError> {
    match store::QueueKind::try_from(kind) {
        Ok(store::QueueKind::Unspecified) => Ok(QueueKind::Work),
        Ok(store::QueueKind::Stream) => Ok(QueueKind::Stream),
        Err(_) => Err(DecodeError::OutOfRange { field: "QueueKind" }),
    }
}

/// A backoff that never waits is stored as no backoff at all.
fn backoff(backoff: RetryBackoff) -> Option<store::RetryBackoff> {
    (backoff != RetryBackoff::NO_WAIT).then(|| backoff.into())
}

fn backoff_from(stored: Option<store::RetryBackoff>, is_open: bool) -> Option<RetryBackoff> {
    match stored {
        Some(backoff) => Some(backoff.into()),
        None if is_open => None,
        None => Some(RetryBackoff::NO_WAIT),
    }
}

fn on_reject_from(park_rejected: bool) -> OnReject {
    match park_rejected {
        true => OnReject::Park,
        false => OnReject::Drop,
    }
}

fn on_key_failure_from(hold_keys: bool) -> OnKeyFailure {
    match hold_keys {
        true => OnKeyFailure::Hold,
        false => OnKeyFailure::GoOn,
    }
}

fn deduplication_from(until_done: bool) -> Deduplication {
    match until_done {
        true => Deduplication::UntilDone,
        false => Deduplication::Window,
    }
}

fn overflow(overflow: Overflow) -> store::Overflow {
    match overflow {
        Overflow::RejectPublish => store::Overflow::Unspecified,
        Overflow::DropHead => store::Overflow::DropHead,
        Overflow::DeadLetterHead => store::Overflow::DeadLetterHead,
    }
}

fn overflow_from(overflow: i32) -> Result<Overflow, DecodeError> {
    match store::Overflow::try_from(overflow) {
        Ok(store::Overflow::Unspecified) => Ok(Overflow::RejectPublish),
        Ok(store::Overflow::DropHead) => Ok(Overflow::DropHead),
        Ok(store::Overflow::DeadLetterHead) => Ok(Overflow::DeadLetterHead),
        Err(_) => Err(DecodeError::OutOfRange { field: "Overflow" }),
    }
}

impl From<RetryBackoff> for store::RetryBackoff {
    fn from(backoff: RetryBackoff) -> Self {
        Self {
            base_ms: backoff.base_ms,
            factor_percent: backoff.factor_percent,
            max_ms: backoff.max_ms,
            jitter_percent: backoff.jitter_percent,
            first_at_once: backoff.first_at_once,
        }
    }
}

impl From<store::RetryBackoff> for RetryBackoff {
    fn from(backoff: store::RetryBackoff) -> Self {
        Self {
            base_ms: backoff.base_ms,
            factor_percent: backoff.factor_percent,
            max_ms: backoff.max_ms,
            jitter_percent: backoff.jitter_percent,
            first_at_once: backoff.first_at_once,
        }
    }
}

impl From<&DeadLetter> for store::DeadLetter {
    fn from(target: &DeadLetter) -> Self {
        Self {
            routing_key: target.routing_key.clone().unwrap_or_default(),
            exchange: target.exchange.clone(),
            own_key: target.routing_key.is_none(),
        }
    }
}

impl From<store::DeadLetter> for DeadLetter {
    fn from(target: store::DeadLetter) -> Self {
        Self {
            exchange: target.exchange,
            routing_key: (!target.own_key).then_some(target.routing_key),
        }
    }
}

impl From<&QueueChanges> for store::QueueChanges {
    fn from(changes: &QueueChanges) -> Self {
        let retry_backoff = changes
            .retry_backoff
            .map(|value| store::RetryBackoffChange {
                value: value.and_then(backoff),
                open: value.is_none(),
            });
        let dead_letter = changes
            .dead_letter
            .as_ref()
            .map(|value| store::DeadLetterChange {
                value: value.as_ref().map(Into::into),
            });
        Self {
            max_deliveries: changes
                .max_deliveries
                .map(|max| max.unwrap_or(MAX_DELIVERIES_OPEN)),
            retry_backoff,
            dead_letter,
            paused: changes.paused,
            max_deliveries_open: changes.max_deliveries == Some(None),
            park_rejected: changes.on_reject.map(|fate| fate == OnReject::Park),
            overflow: changes.overflow.map(|change| overflow(change) as i32),
            rate: changes.rate.map(|change| change.map(|rate| rate.0).into()),
            hold_keys: changes
                .on_key_failure
                .map(|policy| policy == OnKeyFailure::Hold),
            deduplicate_until_done: changes
                .deduplication
                .map(|mode| mode == Deduplication::UntilDone),
            ..scalar_changes_to_stored(changes)
        }
    }
}

impl TryFrom<store::QueueChanges> for QueueChanges {
    type Error = DecodeError;

    fn try_from(changes: store::QueueChanges) -> Result<Self, DecodeError> {
        let is_open = changes.max_deliveries_open;
        let scalars = scalar_changes_from_stored(&changes);
        Ok(Self {
            max_deliveries: changes.max_deliveries.map(|max| (!is_open).then_some(max)),
            retry_backoff: changes
                .retry_backoff
                .map(|change| backoff_from(change.value, change.open)),
            dead_letter: changes
                .dead_letter
                .map(|change| change.value.map(Into::into)),
            on_reject: changes.park_rejected.map(on_reject_from),
            overflow: changes.overflow.map(overflow_from).transpose()?,
            rate: changes.rate.map(|change| change.value.map(Rate)),
            on_key_failure: changes.hold_keys.map(on_key_failure_from),
            deduplication: changes.deduplicate_until_done.map(deduplication_from),
            paused: changes.paused,
            ..scalars
        })
    }
}

impl Field<store::QueueSettings> for QueueSettings {
    fn to_stored(&self) -> store::QueueSettings {
        self.into()
    }

    fn from_stored(stored: store::QueueSettings, _: &'static str) -> Decoded<Self> {
        stored.try_into()
    }
}

impl Field<store::QueueChanges> for QueueChanges {
    fn to_stored(&self) -> store::QueueChanges {
        self.into()
    }

    fn from_stored(stored: store::QueueChanges, _: &'static str) -> Decoded<Self> {
        stored.try_into()
    }
}

convert! {
    required QueueSettings => store::QueueSettings;
    required QueueChanges => store::QueueChanges
}
