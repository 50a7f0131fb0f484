//! Publishes that are known again by the id of their request.
//!
//! They are kept in chunks, in the order in which they were stored, and forgotten chunk by chunk. The newest chunk stays: it tells
//! which number the next request gets.
//!
//! They are forgotten by wall time, since lease time stands still in a quiet cluster. Nobody can repeat a request during an outage, so whatever
//! was known before one gets a [`Reprieve`]. An outage shows as a leap of wall time: while requests are known, a leader makes entries more often.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::collections::tracked::Tracked;
use crate::command::PublishRequest;
use crate::data::id::{MessageId, WallTime};
use crate::data::limits::{OUTAGE_MS, REQUEST_CHUNK, REQUEST_MEMORY_MS, REQUESTS_MAX};
use crate::data::outcome::{AcceptedRange, Rejection};
use crate::data::row::{Copies, Reprieve, RequestRow};

/// See the top of the file.
#[derive(Default)]
pub(crate) struct Requests {
    /// Request `n` is entry `n % REQUEST_CHUNK` of chunk `n / REQUEST_CHUNK`.
    pub(crate) chunks: Tracked<u64, Vec<RequestRow>>,
    /// Their numbers.
    by_id: BTreeMap<u128, u64>,
    /// Number that the next one gets.
    next: u64,
    /// Of the last outage.
    pub(crate) reprieve: Option<Reprieve>,
}

impl Requests {
    /// Whether any request is known.
    pub(crate) fn any_known(&self, now: WallTime) -> bool {
        let newest = self.next.checked_sub(1).and_then(|last| self.get(last));
        newest.is_some_and(|newest| !self.is_over(newest, now))
    }

    /// Wall time goes from one entry to the next.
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

    /// What the same request was answered, if it was stored not long ago, in this namespace: one that had the name before was `created_at`
    /// another time.
    pub(crate) fn answer(
        &self,
        request: PublishRequest,
        created_at: Option<WallTime>,
        now: WallTime,
    ) -> Result<Option<Vec<AcceptedRange>>, Rejection> {
        let known = self.by_id.get(&request.id);
        let known = known.and_then(|number| self.get(*number));
        let known = known.filter(|known| created_at.is_none_or(|at| known.stored_at >= at));
        match known.filter(|known| !self.is_over(known, now)) {
            Some(known) if known.digest == request.digest => Ok(Some(accepted(known))),
            Some(_) => Err(Rejection::RequestReused),
            None if self.is_full(now) => Err(Rejection::TooMany {
                what: "requests",
                limit: REQUESTS_MAX as u64,
            }),
            None => Ok(None),
        }
    }

    /// Remembers what a request was answered.
    pub(crate) fn remember(
        &mut self,
        request: PublishRequest,
        accepted: &[AcceptedRange],
        now: WallTime,
    ) {
        let mut copies = accepted.iter().map(|range| Copies {
            messages: range.count,
            queues: range.queues,
        });
        let first_id = accepted.first().map(|range| range.first_message_id);
        let row = RequestRow {
            id: request.id,
            digest: request.digest,
            stored_at: now,
            first_message_id: first_id.unwrap_or(MessageId(0)),
            first: copies.next().unwrap_or_default(),
            more: copies.collect(),
        };
        self.by_id.insert(request.id, self.next);
        let chunk = self.next / REQUEST_CHUNK;
        match self.chunks.get_mut(&chunk) {
            Some(rows) => rows.push(row),
            None => drop(self.chunks.insert(chunk, alloc::vec![row])),
        }
        self.next = self.next.saturating_add(1);
    }

    /// Forgets those of the oldest chunk if they are all over: how many. None where there is nothing to forget.
    pub(crate) fn forget_some(&mut self, now: WallTime) -> Option<usize> {
        let (chunk, rows) = self.chunks.first()?;
        let chunk = *chunk;
        let is_newest = chunk == self.next.saturating_sub(1) / REQUEST_CHUNK;
        if is_newest || !rows.last().is_some_and(|last| self.is_over(last, now)) {
            return None;
        }
        let rows = self.chunks.remove(&chunk)?;
        let first = chunk.saturating_mul(REQUEST_CHUNK);
        for (row, number) in rows.iter().zip(first..) {
            // The same id may have come again since.
            if self.by_id.get(&row.id) == Some(&number) {
                self.by_id.remove(&row.id);
            }
        }
        Some(rows.len())
    }

    /// Puts in a chunk that is stored already. False if it cannot be one.
    pub(crate) fn load(&mut self, chunk: u64, rows: Vec<RequestRow>) -> bool {
        let first = chunk.saturating_mul(REQUEST_CHUNK);
        let count = rows.len() as u64;
        if !(1..=REQUEST_CHUNK).contains(&count) {
            return false;
        }
        for (row, number) in rows.iter().zip(first..) {
            let known = self.by_id.entry(row.id).or_insert(number);
            *known = number.max(*known);
        }
        self.next = self.next.max(first.saturating_add(count));
        self.chunks.load(chunk, rows)
    }

    fn get(&self, number: u64) -> Option<&RequestRow> {
        let rows = self.chunks.get(&(number / REQUEST_CHUNK))?;
        rows.get((number % REQUEST_CHUNK) as usize)
    }

    /// As many are remembered as may be. Those that are over do not count, forgotten or not.
    fn is_full(&self, now: WallTime) -> bool {
        let Some((first, _)) = self.chunks.first() else {
            return false;
        };
        let there = self
            .next
            .saturating_sub(first.saturating_mul(REQUEST_CHUNK));
        let max = REQUESTS_MAX as u64;
        if there < max {
            return false;
        }
        let mut over: u64 = 0;
        for rows in self.chunks.values() {
            if rows.last().is_some_and(|last| self.is_over(last, now)) {
                over = over.saturating_add(rows.len() as u64);
                continue;
            }
            let old = rows.iter().take_while(|row| self.is_over(row, now));
            over = over.saturating_add(old.count() as u64);
            break;
        }
        there.saturating_sub(over) >= max
    }

    fn is_over(&self, row: &RequestRow, now: WallTime) -> bool {
        let spares =
            |reprieve: Reprieve| reprieve.stored_from <= row.stored_at && now < reprieve.until;
        row.stored_at.plus_ms(REQUEST_MEMORY_MS) <= now && !self.reprieve.is_some_and(spares)
    }
}

/// The answer to a request that was stored before.
fn accepted(row: &RequestRow) -> Vec<AcceptedRange> {
    let mut first_item: u32 = 0;
    let all = core::iter::once(&row.first).chain(&row.more);
    let range = |copies: &Copies| {
        let item = first_item;
        first_item = first_item.saturating_add(copies.messages);
        let id = row.first_message_id.0.saturating_add(u64::from(item));
        AcceptedRange {
            first_item: item,
            count: copies.messages,
            first_message_id: MessageId(id),
            queues: copies.queues,
            duplicate: true,
        }
    };
    all.map(range).collect()
}
