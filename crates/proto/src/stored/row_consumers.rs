//! Rows of a checkpoint about consumers: sessions, leases and receive attempts.

use ticketrail_core::row::{
    Alone, AttemptRange, AttemptRow, Lapse, LeaseRow, Named, Renewal, Reservation, SessionRow,
};
use ticketrail_core::{Fence, LeaseTime, Offset, QueueId, SessionId, UserId};

use super::error::{DecodeError, required};
use super::parts::{
    client, client_from, id128, id128_from, key_prefetch, key_prefetch_from, mode, mode_from,
    owner, owner_from,
};
use crate::store;

pub(super) fn session(row: &SessionRow) -> store::SessionRow {
    store::SessionRow {
        queue_id: row.queue.0,
        owner: Some(owner(row.owner)),
        prefetch: row.prefetch,
        lease_ms: row.lease_ms,
        turn: row.turn,
        grace_until_ms: row.grace_until.map(|time| time.0),
        renewal: row.renewal.map(|renewal| store::Renewal {
            after_fence: renewal.after.0,
            until_ms: renewal.until.0,
        }),
        lapse: row.lapse.map(|lapse| store::Lapse {
            first_fence: lapse.first_fence.0,
            last_fence: lapse.last_fence.0,
        }),
        alone: alone(row.alone) as i32,
        prefetch_bytes: row.prefetch_bytes,
        priority: row.priority,
        client: client(row.client),
        left_in_order: row.left_in_order,
        key_prefetch: key_prefetch(row.key_prefetch),
        user_id: row.user.0,
        mode: mode(row.mode),
        named: row.named.as_ref().map(|named| store::Named {
            name: named.name.to_string(),
            seen_at_ms: named.seen_at.0,
        }),
    }
}

pub(super) fn session_from(row: store::SessionRow) -> Result<SessionRow, DecodeError> {
    Ok(SessionRow {
        queue: QueueId(row.queue_id),
        owner: owner_from(required(row.owner, "SessionRow.owner")?),
        prefetch: row.prefetch,
        lease_ms: row.lease_ms,
        turn: row.turn,
        grace_until: row.grace_until_ms.map(LeaseTime),
        renewal: row.renewal.map(|renewal| Renewal {
            after: Fence(renewal.after_fence),
            until: LeaseTime(renewal.until_ms),
        }),
        lapse: row.lapse.map(|lapse| Lapse {
            first_fence: Fence(lapse.first_fence),
            last_fence: Fence(lapse.last_fence),
        }),
        alone: alone_from(row.alone)?,
        prefetch_bytes: row.prefetch_bytes,
        priority: row.priority,
        client: client_from(&row.client, "SessionRow.client")?,
        left_in_order: row.left_in_order,
        key_prefetch: key_prefetch_from(row.key_prefetch),
        user: UserId(row.user_id),
        mode: mode_from(row.mode),
        named: row.named.map(|named| Named {
            name: named.name.into(),
            seen_at: LeaseTime(named.seen_at_ms),
        }),
    })
}

pub(super) fn lease(row: &LeaseRow) -> store::LeaseRow {
    store::LeaseRow {
        count: row.count,
        first_fence: row.first_fence.0,
        session: row.session.map(|session| id128(session.0)),
        deadline_ms: row.deadline.0,
        delivery_count: row.delivery_count,
        was_released: row.was_released,
        granted_at_ms: row.granted_at.0,
        is_reserved: row.reservation == Reservation::Reserved,
        is_overdue: row.reservation == Reservation::Overdue,
    }
}

pub(super) fn lease_from(row: store::LeaseRow) -> LeaseRow {
    LeaseRow {
        count: row.count,
        first_fence: Fence(row.first_fence),
        session: row.session.map(|session| SessionId(id128_from(session))),
        deadline: LeaseTime(row.deadline_ms),
        delivery_count: row.delivery_count,
        was_released: row.was_released,
        granted_at: LeaseTime(row.granted_at_ms),
        reservation: match (row.is_reserved, row.is_overdue) {
            (true, _) => Reservation::Reserved,
            (false, true) => Reservation::Overdue,
            (false, false) => Reservation::None,
        },
    }
}

pub(super) fn attempt(row: &AttemptRow) -> store::AttemptRow {
    let leases = row.leases.iter().map(|range| store::AttemptRange {
        first_offset: range.first_offset.0,
        count: range.count,
        first_fence: range.first_fence.0,
    });
    store::AttemptRow {
        id: row.id.clone().into(),
        answered_at_ms: row.answered_at.0,
        leases: leases.collect(),
        held_until_ms: row.held_until.0,
        client: client(row.client),
    }
}

pub(super) fn attempt_from(row: store::AttemptRow) -> Result<AttemptRow, DecodeError> {
    let leases = row.leases.into_iter().map(|range| AttemptRange {
        first_offset: Offset(range.first_offset),
        count: range.count,
        first_fence: Fence(range.first_fence),
    });
    Ok(AttemptRow {
        id: row.id.to_vec(),
        answered_at: LeaseTime(row.answered_at_ms),
        held_until: LeaseTime(row.held_until_ms),
        client: client_from(&row.client, "AttemptRow.client")?,
        leases: leases.collect(),
    })
}

fn alone(alone: Alone) -> store::Alone {
    match alone {
        Alone::No => store::Alone::Unspecified,
        Alone::Waits => store::Alone::Waits,
        Alone::Holds => store::Alone::Holds,
    }
}

fn alone_from(alone: i32) -> Result<Alone, DecodeError> {
    match store::Alone::try_from(alone) {
        Ok(store::Alone::Unspecified) => Ok(Alone::No),
        Ok(store::Alone::Waits) => Ok(Alone::Waits),
        Ok(store::Alone::Holds) => Ok(Alone::Holds),
        Err(_) => Err(DecodeError::OutOfRange { field: "Alone" }),
    }
}
