//! A log of the answers to requests that have an id. The modules `requests` and `transactions` decide when an answer expires.
//!
//! Answers are stored and forgotten in whole chunks. The newest chunk is always kept: it determines the next request's number.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::collections::tracked::Tracked;
use crate::command::PublishRequest;
use crate::data::id::{MessageId, WallTime};
use crate::data::limits::REQUEST_CHUNK;
use crate::data::outcome::{AcceptedRange, Rejection};
use crate::data::row::{Copies, RequestRow};

/// A row that has a request with its answer.
pub(crate) trait Answered {
    fn request(&self) -> &RequestRow;
}

/// The answers to requests with an id, oldest first. If `is_over` holds for a row, it must hold for all earlier rows.
pub(crate) struct RequestLog<R> {
    /// Request `n` is entry `n % REQUEST_CHUNK` of chunk `n / REQUEST_CHUNK`.
    pub(crate) chunks: Tracked<u64, Vec<R>>,
    /// The number of each request, by its id.
    by_id: BTreeMap<u128, u64>,
    /// The number that the next request gets.
    next: u64,
}

impl<R> Default for RequestLog<R> {
    fn default() -> Self {
        Self {
            chunks: Tracked::new(),
            by_id: BTreeMap::new(),
            next: 0,
        }
    }
}

impl<R: Answered> RequestLog<R> {
    pub(crate) fn newest(&self) -> Option<&R> {
        self.get(self.next.checked_sub(1)?)
    }

    /// The earlier answer to the same request, if it has not expired and was given in this namespace. `created_at` distinguishes the
    /// namespace from an earlier one of the same name. A new request is refused while `max` are known.
    pub(crate) fn answer(
        &self,
        request: PublishRequest,
        created_at: Option<WallTime>,
        max: usize,
        is_over: impl Fn(&R) -> bool,
    ) -> Result<Option<Vec<AcceptedRange>>, Rejection> {
        let known = self.by_id.get(&request.id);
        let known = known.and_then(|number| self.get(*number));
        let known = known.filter(|known| !is_over(known)).map(R::request);
        match known.filter(|known| created_at.is_none_or(|at| known.stored_at >= at)) {
            Some(known) if known.digest == request.digest => Ok(Some(known.accepted())),
            Some(_) => Err(Rejection::RequestReused),
            None if self.is_full(max as u64, is_over) => Err(Rejection::TooMany {
                what: "requests",
                limit: max as u64,
            }),
            None => Ok(None),
        }
    }

    pub(crate) fn push(&mut self, row: R) {
        self.by_id.insert(row.request().id, self.next);
        let chunk = self.next / REQUEST_CHUNK;
        match self.chunks.get_mut(&chunk) {
            Some(rows) => rows.push(row),
            None => drop(self.chunks.insert(chunk, alloc::vec![row])),
        }
        self.next = self.next.saturating_add(1);
    }

    /// Forgets the requests of the oldest chunk if all have expired. Returns how many, or `None` if there is nothing to forget.
    pub(crate) fn forget_some(&mut self, is_over: impl Fn(&R) -> bool) -> Option<usize> {
        let (chunk, rows) = self.chunks.first()?;
        let chunk = *chunk;
        let is_newest = chunk == self.next.saturating_sub(1) / REQUEST_CHUNK;
        if is_newest || !rows.last().is_some_and(is_over) {
            return None;
        }
        let rows = self.chunks.remove(&chunk)?;
        let first = chunk.saturating_mul(REQUEST_CHUNK);
        for (row, number) in rows.iter().map(R::request).zip(first..) {
            // Keep the index entry if a newer request has reused the id.
            if self.by_id.get(&row.id) == Some(&number) {
                self.by_id.remove(&row.id);
            }
        }
        Some(rows.len())
    }

    /// Loads a stored chunk. Returns false if it is invalid.
    pub(crate) fn load(&mut self, chunk: u64, rows: Vec<R>) -> bool {
        let first = chunk.saturating_mul(REQUEST_CHUNK);
        let count = rows.len() as u64;
        if !(1..=REQUEST_CHUNK).contains(&count) {
            return false;
        }
        for (row, number) in rows.iter().zip(first..) {
            let known = self.by_id.entry(row.request().id).or_insert(number);
            *known = number.max(*known);
        }
        self.next = self.next.max(first.saturating_add(count));
        self.chunks.load(chunk, rows)
    }

    fn get(&self, number: u64) -> Option<&R> {
        let rows = self.chunks.get(&(number / REQUEST_CHUNK))?;
        rows.get((number % REQUEST_CHUNK) as usize)
    }

    /// Whether the log holds at least `max` unexpired requests.
    fn is_full(&self, max: u64, is_over: impl Fn(&R) -> bool) -> bool {
        self.stored() >= max && self.count(is_over) >= max
    }

    fn stored(&self) -> u64 {
        self.chunks.first().map_or(0, |(first, _)| {
            self.next
                .saturating_sub(first.saturating_mul(REQUEST_CHUNK))
        })
    }

    /// The number of requests, without those that have expired but are still stored.
    pub(crate) fn count(&self, is_over: impl Fn(&R) -> bool) -> u64 {
        let mut over: u64 = 0;
        for rows in self.chunks.values() {
            if rows.last().is_some_and(&is_over) {
                over = over.saturating_add(rows.len() as u64);
                continue;
            }
            let old = rows.iter().take_while(|row| is_over(row));
            over = over.saturating_add(old.count() as u64);
            break;
        }
        self.stored().saturating_sub(over)
    }
}

impl RequestRow {
    /// A request whose messages were all accepted just now.
    pub(crate) fn new(request: PublishRequest, accepted: &[AcceptedRange], now: WallTime) -> Self {
        let mut copies = accepted.iter().map(|range| Copies {
            messages: range.count,
            queues: range.queues,
            duplicate_of: match range.duplicate {
                true => range.first_message_id,
                false => MessageId(0),
            },
        });
        let first_new = accepted.iter().find(|range| !range.duplicate);
        Self {
            id: request.id,
            digest: request.digest,
            stored_at: now,
            first_message_id: first_new.map_or(MessageId(0), |range| range.first_message_id),
            first: copies.next().unwrap_or_default(),
            more: copies.collect(),
        }
    }

    /// The original answer to the request.
    fn accepted(&self) -> Vec<AcceptedRange> {
        let (mut next_item, mut next_id) = (0_u32, self.first_message_id);
        let all = core::iter::once(&self.first).chain(&self.more);
        let range = |copies: &Copies| {
            let duplicate = copies.duplicate_of != MessageId(0);
            let mut range = AcceptedRange {
                first_item: next_item,
                count: copies.messages,
                first_message_id: copies.duplicate_of,
                queues: copies.queues,
                duplicate,
            };
            next_item = next_item.saturating_add(copies.messages);
            if !duplicate {
                range.first_message_id = next_id;
                next_id.0 = next_id.0.saturating_add(u64::from(copies.messages));
            }
            range
        };
        all.filter(|copies| copies.messages > 0)
            .map(range)
            .collect()
    }
}
