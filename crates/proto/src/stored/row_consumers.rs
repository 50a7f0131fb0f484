//! Rows of a checkpoint about consumers: sessions, leases and receive attempts.

use ticketrail_core::row::{
    Alone, AttemptRange, AttemptRow, Lapse, LeaseRow, Named, Renewal, Reservation, SessionRow,
};
use ticketrail_core::{Fence, LeaseTime, QueueId, SessionId, UserId};

use super::error::{DecodeError, required};
use super::field::{Decoded, Field, convert};
use super::parts::{
    client, client_from, id128, id128_from, key_prefetch, key_prefetch_from, mode, mode_from,
    owner, owner_from,
};
use crate::store;

convert! {
    struct AttemptRow => store::AttemptRow {
        id, answered_at => answered_at_ms, held_until => held_until_ms, client, leases,
    }
    struct AttemptRange => store::AttemptRange { first_offset, count, first_fence }
    struct Renewal => store::Renewal { after => after_fence, until => until_ms }
    struct Lapse => store::Lapse { first_fence, last_fence }
    struct Named => store::Named { name, seen_at => seen_at_ms }
}
convert! { enum Alone => store::Alone as "Alone" { No => Unspecified, Waits, Holds } }

pub(super) fn session(row: &SessionRow) -> store::SessionRow {
    store::SessionRow {
        queue_id: row.queue.0,
        owner: Some(owner(row.owner)),
        prefetch: row.prefetch,
        lease_ms: row.lease_ms,
        turn: row.turn,
        grace_until_ms: row.grace_until.map(|time| time.0),
        renewal: row.renewal.to_stored(),
        lapse: row.lapse.to_stored(),
        alone: row.alone.to_stored(),
        prefetch_bytes: row.prefetch_bytes,
        priority: row.priority,
        client: client(row.client),
        left_in_order: row.left_in_order,
        key_prefetch: key_prefetch(row.key_prefetch),
        user_id: row.user.0,
        mode: mode(row.mode),
        named: row.named.to_stored(),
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
        renewal: Field::from_stored(row.renewal, "SessionRow.renewal")?,
        lapse: Field::from_stored(row.lapse, "SessionRow.lapse")?,
        alone: Field::from_stored(row.alone, "SessionRow.alone")?,
        prefetch_bytes: row.prefetch_bytes,
        priority: row.priority,
        client: client_from(&row.client, "SessionRow.client")?,
        left_in_order: row.left_in_order,
        key_prefetch: key_prefetch_from(row.key_prefetch),
        user: UserId(row.user_id),
        mode: mode_from(row.mode),
        named: Field::from_stored(row.named, "SessionRow.named")?,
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
        was_deferred: row.was_deferred,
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
        was_deferred: row.was_deferred,
    }
}
