//! Conversions of the parts of rows.

use ticketrail_core::row::{Allowance, Counters, CursorRow, StreamRow};
use ticketrail_core::{
    Death, DeathReason, Fence, History, JobId, LeaseTime, Offset, QueueId, Route, WallTime,
};

use super::DecodeError;
use super::partitions::{key_wait, key_wait_from};
use crate::store;

pub(crate) fn reason(reason: DeathReason) -> store::DeathReason {
    match reason {
        DeathReason::Rejected => store::DeathReason::Rejected,
        DeathReason::MaxDeliveries => store::DeathReason::MaxDeliveries,
        DeathReason::Expired => store::DeathReason::Expired,
        DeathReason::MaxLength => store::DeathReason::MaxLength,
    }
}

pub(crate) fn reason_from(reason: i32) -> Result<DeathReason, DecodeError> {
    match store::DeathReason::try_from(reason) {
        Ok(store::DeathReason::Rejected) => Ok(DeathReason::Rejected),
        Ok(store::DeathReason::MaxDeliveries) => Ok(DeathReason::MaxDeliveries),
        Ok(store::DeathReason::Expired) => Ok(DeathReason::Expired),
        Ok(store::DeathReason::MaxLength) => Ok(DeathReason::MaxLength),
        Ok(store::DeathReason::Unspecified) | Err(_) => Err(DecodeError::OutOfRange {
            field: "DeathReason",
        }),
    }
}

pub(crate) fn history(history: &History) -> store::DeathsRow {
    store::DeathsRow {
        deaths: history.deaths.iter().map(death).collect(),
        round: history.round.iter().map(|queue| queue.0).collect(),
        redriven_by: history.redriven_by.map(|job| job.0),
    }
}

pub(crate) fn history_from(row: store::DeathsRow) -> Result<History, DecodeError> {
    let deaths = row.deaths.into_iter().map(death_from);
    Ok(History {
        deaths: deaths.collect::<Result<_, _>>()?,
        round: row.round.into_iter().map(QueueId).collect(),
        redriven_by: row.redriven_by.map(JobId),
    })
}

fn death(death: &Death) -> store::Death {
    store::Death {
        queue: death.queue.clone(),
        reason: reason(death.reason) as i32,
        count: death.count,
        first_time_ms: death.first_time.0,
        last_time_ms: death.last_time.0,
        routing_key: death.routing_key.clone(),
        offset: death.offset.map(|offset| offset.0),
        arrived_by: death.arrived_by.as_deref().map(route),
        left_by: death.left_by.as_deref().map(route),
    }
}

fn death_from(death: store::Death) -> Result<Death, DecodeError> {
    Ok(Death {
        queue: death.queue,
        reason: reason_from(death.reason)?,
        count: death.count,
        first_time: WallTime(death.first_time_ms),
        last_time: WallTime(death.last_time_ms),
        routing_key: death.routing_key,
        offset: death.offset.map(Offset),
        arrived_by: death.arrived_by.map(route_from).map(Box::new),
        left_by: death.left_by.map(route_from).map(Box::new),
    })
}

fn route(route: &Route) -> store::Route {
    store::Route {
        exchange: route.exchange.clone(),
        routing_key: route.routing_key.clone(),
    }
}

fn route_from(route: store::Route) -> Route {
    Route {
        exchange: route.exchange,
        routing_key: route.routing_key,
    }
}

pub(crate) fn counters(counters: &Counters) -> store::Counters {
    store::Counters {
        published: counters.published,
        published_bytes: counters.published_bytes,
        dead_lettered_in: counters.dead_lettered_in,
        granted: counters.granted,
        redelivered: counters.redelivered,
        leases_expired: counters.leases_expired,
        acknowledged: counters.acknowledged,
        dead_lettered_out: counters.dead_lettered_out,
        expired: counters.expired,
        dropped: counters.dropped,
        purged: counters.purged,
        redriven_in: counters.redriven_in,
        moved: counters.moved,
        cut: counters.cut,
        replayed: counters.replayed,
        skipped: counters.skipped,
        deduplicated: counters.deduplicated,
    }
}

pub(crate) fn counters_from(counters: &store::Counters) -> Counters {
    Counters {
        published: counters.published,
        published_bytes: counters.published_bytes,
        dead_lettered_in: counters.dead_lettered_in,
        granted: counters.granted,
        redelivered: counters.redelivered,
        leases_expired: counters.leases_expired,
        acknowledged: counters.acknowledged,
        dead_lettered_out: counters.dead_lettered_out,
        expired: counters.expired,
        dropped: counters.dropped,
        purged: counters.purged,
        redriven_in: counters.redriven_in,
        moved: counters.moved,
        cut: counters.cut,
        replayed: counters.replayed,
        skipped: counters.skipped,
        deduplicated: counters.deduplicated,
    }
}

pub(crate) fn allowance(allowance: Allowance) -> store::Allowance {
    store::Allowance {
        at_ms: allowance.at.0,
        left: allowance.left,
        until_ms: allowance.until.map(|time| time.0),
    }
}

pub(crate) fn allowance_from(allowance: store::Allowance) -> Allowance {
    Allowance {
        at: LeaseTime(allowance.at_ms),
        left: allowance.left,
        until: allowance.until_ms.map(LeaseTime),
    }
}

pub(crate) fn stream(row: StreamRow) -> store::StreamRow {
    store::StreamRow {
        first_offset: row.first_offset.0,
        end_offset: row.end_offset.0,
        freed_below: row.freed_below.0,
        last_cut_time_ms: row.last_cut_time.map(|time| time.0),
    }
}

pub(crate) fn stream_from(row: store::StreamRow) -> StreamRow {
    StreamRow {
        first_offset: Offset(row.first_offset),
        end_offset: Offset(row.end_offset),
        freed_below: Offset(row.freed_below),
        last_cut_time: row.last_cut_time_ms.map(WallTime),
    }
}

pub(crate) fn cursor(row: CursorRow) -> store::CursorRow {
    store::CursorRow {
        stream_id: row.stream.0,
        position: row.position.0,
        seen_end: row.seen_end.0,
        key_wait: key_wait(row.key_wait).into(),
        has_positions: row.has_positions,
        cut_below: row.cut_below.0,
        first_fence: row.first_fence.0,
        seeking: row.seeking.map(|offset| offset.0),
        kept_below: row.kept_below.0,
    }
}

pub(crate) fn cursor_from(row: store::CursorRow) -> CursorRow {
    CursorRow {
        stream: QueueId(row.stream_id),
        position: Offset(row.position),
        seen_end: Offset(row.seen_end),
        key_wait: key_wait_from(row.key_wait()),
        has_positions: row.has_positions,
        cut_below: Offset(row.cut_below),
        first_fence: Fence(row.first_fence),
        seeking: row.seeking.map(Offset),
        kept_below: Offset(row.kept_below),
    }
}
