//! The deduplication ids that queues remember. The rules are at [`crate::command::Publish`].
//!
//! Each id is stored in its queue's index, for lookup, and in a chunk, for removal. A chunk of ids with a time window is sorted by expiry and
//! scheduled on its own, so an id with a longer window, in any queue, never delays the removal of another id.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, btree_map};
use alloc::vec::Vec;
use core::ops::Range;

use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::data::id::{DeduplicationHash, LeaseTime, MessageId, Offset, QueueId};
use crate::data::limits::{
    DEDUPLICATION_CHUNK, DEDUPLICATION_TICK_MS, FORGOTTEN_IDS_PER_ENTRY_MAX,
};
use crate::data::row::{Row, RowKey, UntilDoneId, WindowId};

/// The deduplication ids of all queues, and when each is forgotten.
#[derive(Default)]
pub(crate) struct RememberedIds {
    /// The queues that have ids, or changed rows to report.
    queues: BTreeMap<QueueId, Box<QueueIds>>,
    /// The chunks of ids that have a time window, as (earliest expiry in the chunk, queue, chunk number).
    due: BTreeSet<(LeaseTime, QueueId, u64)>,
    pub(crate) counts: Tally,
    /// Queues whose chunks changed since rows were last drained.
    dirty: BTreeSet<QueueId>,
    /// Large indexes left over from deleted queues. They are kept only so that their memory can be freed a part per entry.
    deleted: Vec<btree_map::IntoIter<DeduplicationHash, MessageId>>,
}

struct QueueIds {
    namespace: Box<str>,
    index: BTreeMap<DeduplicationHash, MessageId>,
    windows: Tracked<u64, Vec<WindowId>>,
    until_done: Tracked<Offset, Vec<UntilDoneId>>,
}

impl RememberedIds {
    /// The message that a queue remembers for an id.
    pub(crate) fn get(&self, queue: QueueId, hash: DeduplicationHash) -> Option<MessageId> {
        self.queues.get(&queue)?.index.get(&hash).copied()
    }

    /// The deduplication id of the message at `at`, if the queue remembers that id until the message is done.
    pub(crate) fn until_done(&self, queue: QueueId, at: Offset) -> Option<DeduplicationHash> {
        let chunk = self.queues.get(&queue)?.until_done.get(&chunk_of(at))?;
        let found = chunk.binary_search_by_key(&at, |id| id.offset).ok()?;
        chunk.get(found).map(|id| id.hash)
    }

    /// The deduplication id of a message, if the queue remembers that id for a window.
    pub(crate) fn in_window(&self, queue: QueueId, id: MessageId) -> Option<DeduplicationHash> {
        let ids = self.queues.get(&queue)?;
        let chunk = ids.windows.get(&ids.window_chunk_from(id)?)?;
        let found = chunk.iter().find(|it| it.message_id == id)?;
        Some(found.hash)
    }

    pub(crate) fn count_of(&self, queue: QueueId) -> u64 {
        let ids = self.queues.get(&queue);
        ids.map_or(0, |ids| ids.index.len() as u64)
    }

    /// The lease time at which a log entry is next needed to forget expired ids.
    pub(crate) fn next_deadline(&self, now: LeaseTime) -> Option<LeaseTime> {
        let (until, ..) = *self.due.first()?;
        let rounded = until.0.checked_next_multiple_of(DEDUPLICATION_TICK_MS);
        Some(rounded.filter(|_| until > now).map_or(until, LeaseTime))
    }

    /// Remembers a deduplication id until its window ends. The id must be new to the queue.
    pub(crate) fn add_for_window(&mut self, queue: QueueId, namespace: &str, id: WindowId) {
        self.dirty.insert(queue);
        let ids = self.index(queue, namespace, id.hash, id.message_id);
        let last = ids.windows.last_in(..).map(|(number, chunk)| {
            let is_in_order = chunk.last().is_none_or(|last| last.until <= id.until);
            let has_room = (chunk.len() as u64) < DEDUPLICATION_CHUNK;
            (*number, is_in_order && has_room)
        });
        if let Some((number, true)) = last
            && let Some(chunk) = ids.windows.get_mut(&number)
        {
            return chunk.push(id);
        }
        let number = last.map_or(0, |(number, _)| number.saturating_add(1));
        ids.windows.insert(number, alloc::vec![id]);
        self.due.insert((id.until, queue, number));
    }

    /// Remembers a new deduplication id until its message is done. A queue's ids must be added in ascending offset order.
    pub(crate) fn add_until_done(&mut self, queue: QueueId, namespace: &str, id: UntilDoneId) {
        self.dirty.insert(queue);
        let ids = self.index(queue, namespace, id.hash, id.message_id);
        let first = chunk_of(id.offset);
        match ids.until_done.get_mut(&first) {
            Some(chunk) => chunk.push(id),
            None => drop(ids.until_done.insert(first, alloc::vec![id])),
        }
    }

    /// Forgets the until-done ids of the messages `first..end`, which have left the queue or been parked.
    pub(crate) fn free(&mut self, queue: QueueId, first: Offset, end: Offset) {
        let Some(ids) = self.queues.get_mut(&queue) else {
            return;
        };
        let before = ids.index.len();
        let mut from = chunk_of(first);
        while from < end
            && let Some((at, chunk)) = ids.until_done.first_in(from..end)
        {
            let (at, count) = (*at, chunk.len());
            let place = |offset: Offset| chunk.partition_point(|id| id.offset < offset);
            let done = place(first)..place(end);
            for id in chunk.get(done.clone()).unwrap_or_default() {
                ids.index.remove(&id.hash);
            }
            if done.len() == count {
                ids.until_done.remove(&at);
            } else if !done.is_empty()
                && let Some(chunk) = ids.until_done.get_mut(&at)
            {
                chunk.drain(done);
                // A long-lived id must not keep the memory of all its neighbours allocated.
                if chunk.len() <= chunk.capacity() / 4 {
                    chunk.shrink_to_fit();
                }
            }
            from = at.plus(DEDUPLICATION_CHUNK);
        }
        if ids.index.len() < before {
            self.counts.take(&ids.namespace, before - ids.index.len());
            self.dirty.insert(queue);
        }
    }

    /// Forgets the deduplication ids of `messages` before their windows end. The ranges must be sorted and disjoint.
    pub(crate) fn end_windows(&mut self, queue: QueueId, messages: &[Range<MessageId>]) {
        let Some(ids) = self.queues.get_mut(&queue) else {
            return;
        };
        // Finds the lowest id in `messages` that is at least `from`.
        let next = |from: MessageId| {
            let range = messages.get(messages.partition_point(|range| range.end <= from));
            range.map(|range| range.start.max(from))
        };
        let (before, mut from) = (ids.index.len(), MessageId(0));
        while let Some(number) = next(from).and_then(|message| ids.window_chunk_from(message))
            && let Some(chunk) = ids.windows.get_mut(&number)
            && let Some((first, last)) = chunk.first().zip(chunk.last())
        {
            self.due.remove(&(first.until, queue, number));
            self.dirty.insert(queue);
            from = MessageId(last.message_id.0.saturating_add(1));
            for id in chunk.extract_if(.., |id| next(id.message_id) == Some(id.message_id)) {
                ids.index.remove(&id.hash);
            }
            match chunk.first() {
                Some(first) => drop(self.due.insert((first.until, queue, number))),
                None => drop(ids.windows.remove(&number)),
            }
        }
        self.counts.take(&ids.namespace, before - ids.index.len());
    }

    /// Forgets ids whose window has ended, up to the limit per entry.
    pub(crate) fn forget_due(&mut self, now: LeaseTime) {
        let mut left = FORGOTTEN_IDS_PER_ENTRY_MAX;
        while left > 0
            && let Some((until, queue, number)) = self.due.first().copied()
            && until <= now
        {
            self.due.pop_first();
            left = left.saturating_sub(self.forget(queue, number, until, left).max(1));
        }
        if let Some(index) = self.deleted.last_mut()
            && index.nth(FORGOTTEN_IDS_PER_ENTRY_MAX).is_none()
        {
            self.deleted.pop();
        }
    }

    /// Forgets all ids of a deleted queue, and adds the keys of their stored rows to `gone`.
    pub(crate) fn remove_queue(&mut self, queue: QueueId, gone: &mut Vec<RowKey>) {
        let Some(ids) = self.queues.remove(&queue) else {
            return;
        };
        self.dirty.remove(&queue);
        self.counts.take(&ids.namespace, ids.index.len());
        for (number, chunk) in ids.windows.iter() {
            if let Some(first) = chunk.first() {
                self.due.remove(&(first.until, queue, *number));
            }
        }
        let windows = ids.windows.stored_keys().into_iter();
        gone.extend(windows.map(|number| RowKey::WindowIds(queue, number)));
        let until_done = ids.until_done.stored_keys().into_iter();
        gone.extend(until_done.map(|first| RowKey::UntilDoneIds(queue, first)));
        if ids.index.len() > FORGOTTEN_IDS_PER_ENTRY_MAX {
            self.deleted.push(ids.index.into_iter());
        }
    }

    pub(crate) fn rows(&self, rows: &mut Vec<(RowKey, Row)>) {
        for (queue, ids) in &self.queues {
            for (number, chunk) in ids.windows.iter() {
                let key = RowKey::WindowIds(*queue, *number);
                rows.push((key, Row::WindowIds(chunk.clone())));
            }
            for (first, chunk) in ids.until_done.iter() {
                let key = RowKey::UntilDoneIds(*queue, *first);
                rows.push((key, Row::UntilDoneIds(chunk.clone())));
            }
        }
    }

    /// Reports the rows that changed, as [`Tracked::drain_dirty`] does.
    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        while let Some(queue) = self.dirty.first().copied() {
            if let Some(ids) = self.queues.get_mut(&queue) {
                ids.windows.drain_dirty(rows_left, |number, chunk| {
                    let row = chunk.cloned().map(Row::WindowIds);
                    tell(RowKey::WindowIds(queue, *number), row);
                });
                ids.until_done.drain_dirty(rows_left, |first, chunk| {
                    let row = chunk.cloned().map(Row::UntilDoneIds);
                    tell(RowKey::UntilDoneIds(queue, *first), row);
                });
            }
            if *rows_left == 0 {
                return;
            }
            if self.count_of(queue) == 0 {
                self.queues.remove(&queue);
            }
            self.dirty.pop_first();
        }
    }

    /// Loads a stored chunk of window ids. Returns false if it is invalid.
    pub(crate) fn load_window(
        &mut self,
        queue: QueueId,
        namespace: &str,
        number: u64,
        chunk: Vec<WindowId>,
    ) -> bool {
        let Some(first) = chunk.first() else {
            return false;
        };
        self.due.insert((first.until, queue, number));
        let ids = chunk.iter().map(|id| (id.hash, id.message_id));
        let ids = self.index_all(queue, namespace, ids);
        chunk.is_sorted_by_key(|id| id.until)
            && ids.is_some_and(|ids| ids.windows.load(number, chunk))
    }

    /// Loads a stored chunk of ids that are remembered until done. Returns false if it is invalid.
    pub(crate) fn load_until_done(
        &mut self,
        queue: QueueId,
        namespace: &str,
        first: Offset,
        chunk: Vec<UntilDoneId>,
    ) -> bool {
        let ids = chunk.iter().map(|id| (id.hash, id.message_id));
        let ids = self.index_all(queue, namespace, ids);
        !chunk.is_empty()
            && chunk.is_sorted_by(|a, b| a.offset < b.offset)
            && chunk.iter().all(|id| chunk_of(id.offset) == first)
            && ids.is_some_and(|ids| ids.until_done.load(first, chunk))
    }

    /// Adds an id to the queue's index and to the counts. The caller must add it to a chunk.
    fn index(
        &mut self,
        queue: QueueId,
        namespace: &str,
        hash: DeduplicationHash,
        message_id: MessageId,
    ) -> &mut QueueIds {
        let ids = self.queues.entry(queue).or_insert_with(|| {
            Box::new(QueueIds {
                namespace: namespace.into(),
                index: BTreeMap::new(),
                windows: Tracked::new(),
                until_done: Tracked::new(),
            })
        });
        if ids.index.insert(hash, message_id).is_none() {
            self.counts.add(&ids.namespace, 1);
        }
        ids
    }

    /// Counts and indexes many ids. Returns `None` if one of them was already known.
    fn index_all(
        &mut self,
        queue: QueueId,
        namespace: &str,
        ids: impl ExactSizeIterator<Item = (DeduplicationHash, MessageId)>,
    ) -> Option<&mut QueueIds> {
        let expected = self.counts.total().saturating_add(ids.len() as u64);
        for (hash, message_id) in ids {
            self.index(queue, namespace, hash, message_id);
        }
        let ids = self.queues.get_mut(&queue)?;
        (self.counts.total() == expected).then_some(ids)
    }

    /// Forgets up to `max` ids of a chunk that expire at `until`, the time of its first id. Returns how many.
    fn forget(&mut self, queue: QueueId, number: u64, until: LeaseTime, max: usize) -> usize {
        let Some(ids) = self.queues.get_mut(&queue) else {
            return 0;
        };
        let Some(chunk) = ids.windows.get_mut(&number) else {
            return 0;
        };
        let count = chunk.partition_point(|id| id.until <= until).min(max);
        for id in chunk.drain(..count) {
            ids.index.remove(&id.hash);
        }
        match chunk.first() {
            Some(next) => drop(self.due.insert((next.until, queue, number))),
            None => drop(ids.windows.remove(&number)),
        }
        self.counts.take(&ids.namespace, count);
        self.dirty.insert(queue);
        count
    }
}

impl QueueIds {
    /// The first chunk of window ids that has this message or a later one. Message ids grow with the chunks' numbers, which have gaps.
    fn window_chunk_from(&self, message: MessageId) -> Option<u64> {
        let (mut from, mut end) = (0, self.windows.last_in(..)?.0.saturating_add(1));
        while from < end {
            let middle = from + (end - from) / 2;
            let (number, chunk) = self.windows.first_in(middle..)?;
            match chunk.last()?.message_id < message {
                true => from = number + 1,
                false => end = middle,
            }
        }
        self.windows.first_in(from..).map(|(number, _)| *number)
    }
}

fn chunk_of(at: Offset) -> Offset {
    Offset(at.0 - at.0 % DEDUPLICATION_CHUNK)
}
