//! Recognises repeated publishes by their request id.
//!
//! Request ids expire by wall time, since lease time does not advance in an idle cluster. Clients cannot retry during an outage,
//! so the ids known before it get extra time: a [`Reprieve`]. An outage is detected as a jump in wall time between two entries;
//! to make that possible, the leader writes entries more often while any request id is remembered.

use alloc::vec::Vec;

use crate::command::PublishRequest;
use crate::data::id::WallTime;
use crate::data::limits::{OUTAGE_MS, REQUEST_MEMORY_MS, REQUESTS_MAX};
use crate::data::outcome::{AcceptedRange, Rejection};
use crate::data::row::{Reprieve, RequestRow};
use crate::state::request_log::{Answered, RequestLog};

/// The answers to recent publishes that had a request id.
#[derive(Default)]
pub(crate) struct Requests {
    pub(crate) log: RequestLog<RequestRow>,
    /// The extra time for which requests from before the last outage are remembered.
    pub(crate) reprieve: Option<Reprieve>,
}

impl Answered for RequestRow {
    fn request(&self) -> &RequestRow {
        self
    }
}

impl Requests {
    pub(crate) fn any_known(&self, now: WallTime) -> bool {
        let newest = self.log.newest();
        newest.is_some_and(|newest| !is_over(newest, self.reprieve, now))
    }

    pub(crate) fn count(&self, now: WallTime) -> u64 {
        self.log.count(|row| is_over(row, self.reprieve, now))
    }

    /// Notes the step of wall time from one entry to the next, to detect an outage.
    pub(crate) fn note_step(&mut self, before: WallTime, now: WallTime) {
        if now <= before.plus_ms(OUTAGE_MS) || !self.any_known(before) {
            return;
        }
        let known_from = WallTime(before.0.saturating_sub(REQUEST_MEMORY_MS - 1));
        let running = self.reprieve.filter(|reprieve| before < reprieve.until);
        self.reprieve = Some(Reprieve {
            stored_from: running.map_or(known_from, |reprieve| reprieve.stored_from),
            until: now.plus_ms(REQUEST_MEMORY_MS),
        });
    }

    /// The answer to a known request: the original one, with all messages marked as duplicates. See [`RequestLog::answer`].
    pub(crate) fn answer(
        &self,
        request: PublishRequest,
        created_at: Option<WallTime>,
        now: WallTime,
    ) -> Result<Option<Vec<AcceptedRange>>, Rejection> {
        let is_over = |row: &RequestRow| is_over(row, self.reprieve, now);
        let mut known = self
            .log
            .answer(request, created_at, REQUESTS_MAX, is_over)?;
        for range in known.iter_mut().flatten() {
            range.duplicate = true;
        }
        Ok(known)
    }

    pub(crate) fn remember(
        &mut self,
        request: PublishRequest,
        accepted: &[AcceptedRange],
        now: WallTime,
    ) {
        self.log.push(RequestRow::new(request, accepted, now));
    }

    /// See [`RequestLog::forget_some`].
    pub(crate) fn forget_some(&mut self, now: WallTime) -> Option<usize> {
        self.log.forget_some(|row| is_over(row, self.reprieve, now))
    }
}

fn is_over(row: &RequestRow, reprieve: Option<Reprieve>, now: WallTime) -> bool {
    let spares = |reprieve: Reprieve| reprieve.stored_from <= row.stored_at && now < reprieve.until;
    row.stored_at.plus_ms(REQUEST_MEMORY_MS) <= now && !reprieve.is_some_and(spares)
}
