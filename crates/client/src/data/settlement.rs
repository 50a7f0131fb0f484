//! How a lease ends or is extended.

use std::time::Duration;

use ticketrail_api::v1;

use super::convert;
use super::delivery::Receipt;
use super::failure_reason::FailureReason;
use crate::error::{Error, Result};

/// The longest delay of a nack or a release: a leap year.
pub(crate) const DELAY_MAX: Duration = Duration::from_secs(366 * 24 * 60 * 60);
/// The shortest extension of a lease.
const EXTEND_MIN: Duration = Duration::from_millis(1);
/// The longest extension of a lease.
const EXTEND_MAX: Duration = Duration::from_secs(12 * 60 * 60);

/// How a consumer ends or extends the lease on a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Settlement {
    /// Done: the message is removed permanently. In a stream, it is only marked as done for this consumer group.
    Ack,
    /// Failed: the message returns to its old place after the delay (0..1 year), or after the queue's backoff if there is none.
    Nack(Option<Duration>),
    /// Failed permanently: the message goes to the dead-letter queue.
    Reject,
    /// Not started: the message returns to its old place, and this delivery is not counted.
    Release,
    /// Postponed: like `Release`, but the message returns after this delay (0..1 year). Not supported by nodes of release 0.1.0.
    ReleaseAfter(Duration),
    /// Not done yet: the lease lasts for this duration from now (1 ms..12 h).
    Extend(Duration),
}

/// The cluster's answer to one settlement.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Settled {
    /// Whether the settlement took effect.
    pub outcome: v1::SettleOutcome,
    /// What a nack or a reject did with the message. It may be missing: see [`Fate`](v1::Fate).
    pub fate: Option<v1::Fate>,
    /// Why a worker's result or traceback was not stored, so that the message was settled without it.
    pub output_refused: Option<String>,
}

impl Settled {
    pub(crate) fn without_fate(outcome: v1::SettleOutcome) -> Self {
        Self::new(outcome, None)
    }

    pub(crate) fn new(outcome: v1::SettleOutcome, fate: Option<v1::Fate>) -> Self {
        Self {
            outcome,
            fate,
            output_refused: None,
        }
    }
}

impl Settlement {
    /// Checks the bounds of the duration before it is sent. The server's refusal would end the whole stream.
    pub(crate) fn check(self) -> Result<()> {
        let message = match self {
            Self::Nack(Some(delay)) | Self::ReleaseAfter(delay) if delay > DELAY_MAX => {
                format!("the delay is {delay:?}; it must be 0..1 year")
            }
            Self::Extend(lease) if !(EXTEND_MIN..=EXTEND_MAX).contains(&lease) => {
                format!("the lease is {lease:?}; it must be 1 ms..12 h")
            }
            _ => return Ok(()),
        };
        Err(Error::invalid("INVALID_FIELD", message))
    }

    pub(crate) fn is_failure(self) -> bool {
        matches!(self, Self::Nack(_) | Self::Reject)
    }

    pub(crate) fn kind(self) -> v1::SettleKind {
        match self {
            Self::Ack => v1::SettleKind::Ack,
            Self::Nack(_) => v1::SettleKind::Nack,
            Self::Reject => v1::SettleKind::Reject,
            Self::Release | Self::ReleaseAfter(_) => v1::SettleKind::Release,
            Self::Extend(_) => v1::SettleKind::Extend,
        }
    }

    pub(crate) fn delay(self) -> Option<prost_types::Duration> {
        match self {
            Self::Nack(delay) => delay.map(convert::to_proto),
            Self::ReleaseAfter(delay) => Some(convert::to_proto(delay)),
            _ => None,
        }
    }

    pub(crate) fn lease_duration(self) -> Option<prost_types::Duration> {
        match self {
            Self::Extend(lease) => Some(convert::to_proto(lease)),
            _ => None,
        }
    }
}

pub(crate) fn settle_item(
    receipt: &Receipt,
    settlement: Settlement,
    reason: &str,
) -> v1::SettleItem {
    v1::SettleItem {
        receipt: receipt.as_bytes().clone(),
        kind: settlement.kind().into(),
        delay: settlement.delay(),
        lease_duration: settlement.lease_duration(),
        failure_reason: FailureReason::new(settlement, reason).as_str().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_out_of_bounds_are_refused_here() {
        let nanosecond = Duration::from_nanos(1);
        let bounds = [
            (Settlement::Nack(Some(DELAY_MAX)), true),
            (Settlement::Nack(Some(DELAY_MAX + nanosecond)), false),
            (Settlement::Nack(Some(Duration::ZERO)), true),
            (Settlement::ReleaseAfter(DELAY_MAX), true),
            (Settlement::ReleaseAfter(Duration::MAX), false),
            (Settlement::Extend(EXTEND_MIN), true),
            (Settlement::Extend(EXTEND_MIN - nanosecond), false),
            (Settlement::Extend(EXTEND_MAX), true),
            (Settlement::Extend(Duration::MAX), false),
        ];
        for (settlement, is_good) in bounds {
            assert_eq!(settlement.check().is_ok(), is_good, "{settlement:?}");
        }
    }

    #[test]
    fn a_settlement_carries_only_its_own_fields() {
        let second = Duration::from_secs(1);
        let item = |settlement| settle_item(&Receipt::from_bytes("r"), settlement, "no gas");
        let nack = item(Settlement::Nack(Some(second)));
        assert_eq!(
            (nack.delay.unwrap().seconds, nack.lease_duration),
            (1, None)
        );
        let later = item(Settlement::ReleaseAfter(second));
        let found = (later.kind(), later.delay.unwrap().seconds);
        assert_eq!(found, (v1::SettleKind::Release, 1));
        let extend = item(Settlement::Extend(second));
        assert_eq!(
            (extend.delay, extend.lease_duration.unwrap().seconds),
            (None, 1)
        );
        let ack = item(Settlement::Ack);
        assert_eq!((ack.delay, ack.lease_duration), (None, None));
        assert_eq!([nack.failure_reason, ack.failure_reason], ["no gas", ""]);
    }
}
