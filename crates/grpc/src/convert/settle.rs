use std::time::Duration;

use bytes::Bytes;
use ticketrail_broker::delivery_ids::{
    Answer, DeliveryRange, Exception, Named, ReceiptItem, Wrong,
};
use ticketrail_core::command::SettleKind;
use ticketrail_core::{SettleStatus, limits as core};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::Receipt;
use ticketrail_proto::v1;

use super::{Checked, commit_position, millis};

/// Maximum bytes of an invalid receipt that are echoed to the client.
const WRONG_RECEIPT_BYTES_MAX: usize = 128;

/// How a lease ends or goes on. `prefix` is the path of the item (`items[3].`, `settlement.ranges[0].`).
pub(crate) fn kind(
    kind: i32,
    delay: Option<&prost_types::Duration>,
    lease: Option<&prost_types::Duration>,
    prefix: &str,
) -> Checked<SettleKind> {
    use v1::SettleKind as Wire;
    let known = Wire::try_from(kind).unwrap_or(Wire::Unspecified);
    if known == Wire::Ack && delay.is_none() && lease.is_none() {
        return Ok(SettleKind::Ack); // nearly all of them: no path is written down for nothing
    }
    let delay_ms = millis(delay, 0..=core::DELAY_MS_MAX, &format!("{prefix}delay"))?;
    let lease_field = format!("{prefix}lease_duration");
    let lease_ms = millis(lease, 1..=core::LEASE_MS_MAX, &lease_field)?;
    if delay_ms.is_some() && !matches!(known, Wire::Nack | Wire::Release) {
        return Err(Problem::invalid_field(
            format!("{prefix}delay"),
            "absent unless `kind` is NACK or RELEASE",
        ));
    }
    if lease_ms.is_some() && known != Wire::Extend {
        return Err(Problem::invalid_field(
            lease_field,
            "absent unless `kind` is EXTEND",
        ));
    }
    match known {
        Wire::Unspecified => {
            let must = format!("ACK, NACK, REJECT, RELEASE or EXTEND, it is {kind}");
            Err(Problem::invalid_field(format!("{prefix}kind"), must))
        }
        Wire::Ack => Ok(SettleKind::Ack),
        Wire::Nack => Ok(SettleKind::Nack { delay_ms }),
        Wire::Reject => Ok(SettleKind::Reject),
        Wire::Release => Ok(SettleKind::Release {
            delay_ms: delay_ms.unwrap_or_default(),
        }),
        Wire::Extend => lease_ms
            .map(|lease_ms| SettleKind::Extend { lease_ms })
            .ok_or_else(|| Problem::invalid_field(lease_field, "given when `kind` is EXTEND")),
    }
}

/// Why the work failed, if a settlement of this kind may say so. `prefix` is as for [`kind`].
pub(crate) fn failure_reason<'a>(
    reason: &'a str,
    kind: SettleKind,
    prefix: &str,
) -> Checked<&'a str> {
    if reason.is_empty() || matches!(kind, SettleKind::Nack { .. } | SettleKind::Reject) {
        return Ok(reason);
    }
    let must = "empty unless `kind` is NACK or REJECT";
    Err(Problem::invalid_field(
        format!("{prefix}failure_reason"),
        must,
    ))
}

/// How long a lease lasts from now when this settlement is OK and does not end it.
pub(crate) fn extension(kind: SettleKind) -> Option<Duration> {
    match kind {
        SettleKind::Extend { lease_ms } => Some(Duration::from_millis(lease_ms)),
        _ => None,
    }
}

/// Lazily converts the ranges of a settlement frame, and checks the kind of each with `understood`.
pub(crate) fn ranges(
    settlement: &v1::ConsumeSettlement,
    understood: impl Fn(SettleKind) -> Checked<()>,
) -> impl ExactSizeIterator<Item = Result<DeliveryRange<'_>, Wrong>> {
    let ranges = settlement.ranges.iter().enumerate();
    ranges.map(move |(place, range)| {
        let (first, last) = (range.first_delivery_id, last_of(range));
        let read = || {
            let lease = range.lease_duration.as_ref();
            let kind = kind(range.kind, range.delay.as_ref(), lease, "")?;
            let reason = failure_reason(&range.failure_reason, kind, "")?;
            understood(kind).map(|()| (kind, reason))
        };
        let (kind, reason) = read().map_err(|problem| {
            let path = format!("settlement.ranges[{place}]");
            (Named::Ids(first, last), problem.inside(&path))
        })?;
        Ok(DeliveryRange {
            first_delivery_id: first,
            last_delivery_id: last,
            kind,
            reason,
        })
    })
}

/// Lazily converts the items of a settlement frame, as `ranges` does for its ranges.
pub(crate) fn items(
    settlement: &v1::ConsumeSettlement,
    read_receipt: impl Fn(&[u8]) -> Checked<Receipt>,
    understood: impl Fn(SettleKind) -> Checked<()>,
) -> impl ExactSizeIterator<Item = Result<ReceiptItem<'_>, Wrong>> {
    let items = settlement.items.iter().enumerate();
    items.map(move |(place, item)| {
        let read = || {
            let lease = item.lease_duration.as_ref();
            let kind = kind(item.kind, item.delay.as_ref(), lease, "")?;
            let reason = failure_reason(&item.failure_reason, kind, "")?;
            understood(kind)?;
            let lease = read_receipt(&item.receipt)?;
            Ok((lease, kind, reason))
        };
        let receipt = item.receipt.clone();
        match read() {
            Ok((lease, kind, reason)) => Ok(ReceiptItem {
                receipt,
                lease,
                kind,
                reason,
            }),
            Err(problem) => {
                let problem: Problem = problem;
                let path = format!("settlement.items[{place}]");
                // An invalid receipt may have any content and length.
                let begin =
                    Bytes::copy_from_slice(&receipt[..receipt.len().min(WRONG_RECEIPT_BYTES_MAX)]);
                Err((Named::Receipt(begin), problem.inside(&path)))
            }
        }
    })
}

/// The last delivery id of a range; its first id if only that was given.
pub(crate) fn last_of(range: &v1::SettleRange) -> u64 {
    match range.last_delivery_id {
        0 => range.first_delivery_id,
        last => last,
    }
}

/// What became of settlement frames.
pub(crate) fn settled(answer: Answer) -> v1::ConsumeSettled {
    let exception = |exception: Exception| {
        let (first_delivery_id, last_delivery_id, receipt) = match exception.named {
            Named::Ids(first, last) => (first, last, Bytes::new()),
            Named::Receipt(receipt) => (0, 0, receipt),
        };
        v1::SettleException {
            settlement: exception.settlement,
            first_delivery_id,
            last_delivery_id,
            outcome: outcome(exception.status) as i32,
            receipt,
            refusal: exception.problem.map(Problem::into_refusal),
        }
    };
    v1::ConsumeSettled {
        through_settlement: answer.through_settlement,
        exceptions: answer.exceptions.into_iter().map(exception).collect(),
        position: answer.position.map(commit_position),
    }
}

/// What a settlement that was not OK did.
pub(crate) fn outcome(status: SettleStatus) -> v1::SettleOutcome {
    match status {
        SettleStatus::AlreadySettled => v1::SettleOutcome::AlreadySettled,
        SettleStatus::LeaseLost => v1::SettleOutcome::LeaseLost,
        SettleStatus::NotFound => v1::SettleOutcome::NotFound,
        SettleStatus::Invalid => v1::SettleOutcome::Invalid,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secs(seconds: i64) -> prost_types::Duration {
        prost_types::Duration { seconds, nanos: 0 }
    }

    #[test]
    fn each_kind_takes_only_its_own_fields() {
        use v1::SettleKind as Wire;
        let check = |wire: Wire, delay: Option<i64>, lease: Option<i64>| {
            kind(
                wire as i32,
                delay.map(secs).as_ref(),
                lease.map(secs).as_ref(),
                "items[3].",
            )
        };
        assert_eq!(check(Wire::Ack, None, None), Ok(SettleKind::Ack));
        assert_eq!(check(Wire::Reject, None, None), Ok(SettleKind::Reject));
        let release = |delay_ms| Ok(SettleKind::Release { delay_ms });
        assert_eq!(check(Wire::Release, None, None), release(0));
        assert_eq!(check(Wire::Release, Some(2), None), release(2_000));
        assert_eq!(
            check(Wire::Nack, None, None),
            Ok(SettleKind::Nack { delay_ms: None })
        );
        assert_eq!(
            check(Wire::Nack, Some(2), None),
            Ok(SettleKind::Nack {
                delay_ms: Some(2_000)
            })
        );
        assert_eq!(
            check(Wire::Extend, None, Some(1)),
            Ok(SettleKind::Extend { lease_ms: 1_000 })
        );
        for (wire, delay, lease, field) in [
            (Wire::Unspecified, None, None, "`items[3].kind`"),
            (Wire::Ack, Some(1), None, "`items[3].delay`"),
            (Wire::Ack, None, Some(1), "`items[3].lease_duration`"),
            (Wire::Nack, None, Some(1), "`items[3].lease_duration`"),
            (Wire::Nack, Some(-1), None, "`items[3].delay`"),
            (Wire::Nack, Some(367 * 86_400), None, "`items[3].delay`"),
            (Wire::Extend, None, None, "`items[3].lease_duration`"),
            (Wire::Extend, None, Some(0), "`items[3].lease_duration`"),
            (
                Wire::Extend,
                None,
                Some(13 * 3_600),
                "`items[3].lease_duration`",
            ),
        ] {
            let problem = check(wire, delay, lease).unwrap_err();
            assert!(problem.message().starts_with(field), "{problem}");
        }
        let unknown = kind(99, None, None, "").unwrap_err();
        assert!(
            unknown.message().starts_with("`kind` must be ACK"),
            "{unknown}"
        );
    }

    #[test]
    fn a_range_without_a_last_delivery_is_one_alone() {
        let range = |first_delivery_id, last_delivery_id| v1::SettleRange {
            first_delivery_id,
            last_delivery_id,
            kind: v1::SettleKind::Ack as i32,
            ..v1::SettleRange::default()
        };
        let settlement = v1::ConsumeSettlement {
            ranges: vec![range(1, 4), range(7, 0)],
            items: vec![],
        };
        let found: Vec<_> = ranges(&settlement, |_| Ok(()))
            .map(Result::unwrap)
            .map(|range| (range.first_delivery_id, range.last_delivery_id))
            .collect();
        assert_eq!(found, [(1, 4), (7, 7)]);
    }
}
