//! The stored form of `Settle`.

use ticketrail_core::command::{Settle, SettleKind, SettleRange};
use ticketrail_core::{Fence, Offset, QueueId, SessionId};

use crate::store;
use crate::store::settle_range::Kind as Fate;
use crate::stored::error::{DecodeError, required};
use crate::stored::parts::{id128, id128_from, owner, owner_from};

pub(super) fn settle(settle: &Settle) -> store::Settle {
    store::Settle {
        ranges: settle.ranges.iter().map(settle_range).collect(),
        session: settle.session.map(|session| id128(session.0)),
        owner: settle.owner.map(owner),
        reasons: settle.reasons.clone(),
    }
}

/// An upper bound of the stored size of a settlement's owner, ranges and reasons.
pub(super) fn bytes_max(settle: &Settle) -> usize {
    let reasons = settle.reasons.iter().map(|reason| reason.len() + 6);
    settle.owner.map_or(0, |_| 48) + 58 * settle.ranges.len() + reasons.sum::<usize>()
}

pub(super) fn settle_from(settle: store::Settle) -> Result<Settle, DecodeError> {
    let ranges = settle.ranges.into_iter().map(settle_range_from);
    Ok(Settle {
        session: settle.session.map(|session| SessionId(id128_from(session))),
        owner: settle.owner.map(owner_from),
        ranges: ranges.collect::<Result<_, _>>()?,
        reasons: settle.reasons,
    })
}

fn settle_range(range: &SettleRange) -> store::SettleRange {
    let kind = match range.kind {
        SettleKind::Ack => Fate::Ack(store::Ack {}),
        SettleKind::Nack { delay_ms } => Fate::Nack(store::Nack { delay_ms }),
        SettleKind::Reject => Fate::Reject(store::Reject {}),
        SettleKind::Release { delay_ms } => Fate::Release(store::Release { delay_ms }),
        SettleKind::Extend { lease_ms } => Fate::Extend(store::Extend { lease_ms }),
    };
    store::SettleRange {
        queue_id: range.queue.0,
        first_offset: range.first_offset.0,
        count: range.count,
        first_fence: range.first_fence.0,
        kind: Some(kind),
        reason: range.reason.map(u32::from),
    }
}

fn settle_range_from(range: store::SettleRange) -> Result<SettleRange, DecodeError> {
    let kind = match required(range.kind, "SettleRange.kind")? {
        Fate::Ack(_) => SettleKind::Ack,
        Fate::Nack(nack) => SettleKind::Nack {
            delay_ms: nack.delay_ms,
        },
        Fate::Reject(_) => SettleKind::Reject,
        Fate::Release(release) => SettleKind::Release {
            delay_ms: release.delay_ms,
        },
        Fate::Extend(extend) => SettleKind::Extend {
            lease_ms: extend.lease_ms,
        },
    };
    let reason = range.reason.map(u16::try_from).transpose();
    let field = "SettleRange.reason";
    Ok(SettleRange {
        queue: QueueId(range.queue_id),
        first_offset: Offset(range.first_offset),
        count: range.count,
        first_fence: Fence(range.first_fence),
        kind,
        reason: reason.map_err(|_| DecodeError::OutOfRange { field })?,
    })
}
