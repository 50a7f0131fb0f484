//! Conversions of the parts of rows.

use ticketrail_core::row::{Allowance, Counters, CursorRow, StreamRow};
use ticketrail_core::{Death, DeathReason, History, Route};

use super::DecodeError;
use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct History => store::DeathsRow { deaths, round, redriven_by }
    struct Death => store::Death {
        queue, reason, count, first_time => first_time_ms, last_time => last_time_ms, routing_key,
        offset, arrived_by, left_by,
    }
    struct Route => store::Route { exchange, routing_key }
    struct Counters => store::Counters {
        published, published_bytes, dead_lettered_in, granted, redelivered, leases_expired,
        acknowledged, dead_lettered_out, expired, dropped, purged, redriven_in, moved, cut,
        replayed, skipped, deduplicated, compacted,
    }
    struct Allowance => store::Allowance { at => at_ms, left, until => until_ms }
    struct StreamRow => store::StreamRow {
        first_offset, end_offset, freed_below, last_cut_time => last_cut_time_ms, aborted,
        compacted,
    }
    struct CursorRow => store::CursorRow {
        stream => stream_id, position, seen_end, key_wait, has_positions, cut_below, first_fence,
        seeking, kept_below, seen_aborted, gaps,
    }
}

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

impl Field<i32> for DeathReason {
    fn to_stored(&self) -> i32 {
        reason(*self) as i32
    }

    fn from_stored(stored: i32, _: &'static str) -> Decoded<Self> {
        reason_from(stored)
    }
}
