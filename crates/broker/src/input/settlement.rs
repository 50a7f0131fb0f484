//! The checks of a settlement. Field paths are relative to its item or range.

use std::ops::RangeInclusive;

use prost_types::Duration;
use ticketrail_core::command::SettleKind;
use ticketrail_core::limits as core;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::check::millis;

/// The delivery ids in a range. If `last_delivery_id` is 0, the range has only its first id.
#[must_use]
#[inline]
pub(crate) fn delivery_ids_of(range: &v1::SettleRange) -> RangeInclusive<u64> {
    match range.last_delivery_id {
        0 => range.first_delivery_id..=range.first_delivery_id,
        last => range.first_delivery_id..=last,
    }
}

pub(crate) fn kind_of_range(range: &v1::SettleRange) -> Result<SettleKind, Problem> {
    let kind = kind(range.kind, range.delay, range.lease_duration)?;
    with_reason(kind, &range.failure_reason)
}

pub(crate) fn kind_of_item(item: &v1::SettleItem) -> Result<SettleKind, Problem> {
    let kind = kind(item.kind, item.delay, item.lease_duration)?;
    with_reason(kind, &item.failure_reason)
}

fn kind(
    kind: i32,
    delay: Option<Duration>,
    lease: Option<Duration>,
) -> Result<SettleKind, Problem> {
    use v1::SettleKind as Wire;
    let known = Wire::try_from(kind).unwrap_or(Wire::Unspecified);
    if known == Wire::Ack && delay.is_none() && lease.is_none() {
        // Fast path: nearly all settlements are plain acks.
        return Ok(SettleKind::Ack);
    }
    let delay_ms = millis(delay.as_ref(), 0..=core::DELAY_MS_MAX, "delay")?;
    let lease_ms = millis(lease.as_ref(), 1..=core::LEASE_MS_MAX, "lease_duration")?;
    if delay_ms.is_some() && !matches!(known, Wire::Nack | Wire::Release) {
        return Err(Problem::invalid_field(
            "delay",
            "absent unless `kind` is NACK or RELEASE",
        ));
    }
    if lease_ms.is_some() && known != Wire::Extend {
        return Err(Problem::invalid_field(
            "lease_duration",
            "absent unless `kind` is EXTEND",
        ));
    }
    match known {
        Wire::Unspecified => {
            let must = format!("ACK, NACK, REJECT, RELEASE or EXTEND, it is {kind}");
            Err(Problem::invalid_field("kind", must))
        }
        Wire::Ack => Ok(SettleKind::Ack),
        Wire::Nack => Ok(SettleKind::Nack { delay_ms }),
        Wire::Reject => Ok(SettleKind::Reject),
        Wire::Release => Ok(SettleKind::Release {
            delay_ms: delay_ms.unwrap_or_default(),
        }),
        Wire::Extend => lease_ms
            .map(|lease_ms| SettleKind::Extend { lease_ms })
            .ok_or_else(|| Problem::invalid_field("lease_duration", "given when `kind` is EXTEND")),
    }
}

fn with_reason(kind: SettleKind, reason: &str) -> Result<SettleKind, Problem> {
    if reason.is_empty() || matches!(kind, SettleKind::Nack { .. } | SettleKind::Reject) {
        return Ok(kind);
    }
    let must = "empty unless `kind` is NACK or REJECT";
    Err(Problem::invalid_field("failure_reason", must))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secs(seconds: i64) -> Duration {
        Duration { seconds, nanos: 0 }
    }

    #[test]
    fn each_kind_takes_only_its_own_fields() {
        use v1::SettleKind as Wire;
        let check = |wire: Wire, delay: Option<i64>, lease: Option<i64>| {
            kind(wire as i32, delay.map(secs), lease.map(secs))
                .map_err(|problem| problem.inside("items[3]"))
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
        let unknown = kind(99, None, None).unwrap_err();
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
        let found = [range(1, 4), range(7, 0)].map(|range| delivery_ids_of(&range).into_inner());
        assert_eq!(found, [(1, 4), (7, 7)]);
    }
}
