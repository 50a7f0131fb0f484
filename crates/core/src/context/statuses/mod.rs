//! Stores the status records of all work queues, finds them, and forgets them on time. `queue/statuses.rs` decides what they say.
//!
//! A queue may keep millions, so most records are in no index of their own. Published messages have growing ids, and one index entry for
//! each chunk finds them. One more for each chunk tells when to forget its first record.

mod chunk;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use self::chunk::{Chunk, ChunkKeys, start_of};
use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::data::id::{DeduplicationHash, MessageId, Offset, QueueId, WallTime};
use crate::data::limits::{FORGOTTEN_STATUSES_PER_ENTRY_MAX, STATUS_TICK_MS};
use crate::data::row::{Row, RowKey};
use crate::data::status::StatusRecord;
use crate::messages::store::{MessageStore, Source};

/// The status records of all queues.
#[derive(Default)]
pub(crate) struct Statuses {
    /// The queues that have records, or changed rows to report.
    queues: BTreeMap<QueueId, Box<QueueStatuses>>,
    /// The chunks with a departure, as (when its first record is forgotten, queue, the chunk's first offset).
    due: BTreeSet<(WallTime, QueueId, Offset)>,
    /// Queues whose chunks changed since rows were last drained.
    dirty: BTreeSet<QueueId>,
    /// The bytes of all progress notes.
    pub(crate) note_bytes: Tally,
}

/// The status records of one queue.
pub(crate) struct QueueStatuses {
    /// The queue's messages, with which its outputs are counted.
    source: Source,
    namespace: Box<str>,
    chunks: Tracked<Offset, Chunk>,
    pub(crate) indexes: Indexes,
}

/// What is derived from the records of one queue.
#[derive(Default)]
pub(crate) struct Indexes {
    /// Each chunk, by the id of its first record that is in order.
    chunks_by_id: BTreeMap<MessageId, Offset>,
    out_of_order: BTreeSet<(MessageId, Offset)>,
    /// The records with a deduplication id, by the lower half of its hash. A redriven message may lie behind a newer one.
    by_deduplication_id: BTreeSet<(u64, MessageId, Offset)>,
    /// The messages with a cancel mark.
    pub(crate) cancelled: BTreeSet<Offset>,
    /// The number of records.
    pub(crate) count: u64,
    /// The number of records whose messages have left the queue.
    pub(crate) departed: u64,
}

impl Statuses {
    /// The records of a queue, if it has any.
    #[inline]
    pub(crate) fn of(&self, queue: QueueId) -> Option<&QueueStatuses> {
        let statuses = self.queues.get(&queue)?;
        (statuses.indexes.count > 0).then_some(statuses)
    }

    pub(crate) fn get(&self, queue: QueueId, at: Offset) -> Option<&StatusRecord> {
        self.queues.get(&queue)?.get(at)
    }

    /// Replaces the record at an offset by what `change` makes of it. All changes go through here, which keeps the indexes right.
    pub(crate) fn change(
        &mut self,
        (queue, source, namespace): (QueueId, Source, &str),
        at: Offset,
        store: &mut MessageStore,
        change: impl FnOnce(Option<StatusRecord>) -> Option<StatusRecord>,
    ) {
        self.dirty.insert(queue);
        let statuses = self.queues.entry(queue);
        let statuses = statuses.or_insert_with(|| QueueStatuses::new(source, namespace));
        let start = start_of(at);
        let mut new_chunk = None;
        let chunk = match statuses.chunks.get_mut(&start) {
            Some(chunk) => chunk,
            None => new_chunk.insert(Chunk::default()),
        };
        let (old_keys, indexes) = (chunk.keys, &mut statuses.indexes);
        chunk.change(at, |old| {
            if let Some(old) = &old {
                self.note_bytes.take(&statuses.namespace, old.note_bytes());
                indexes.remove(at, old, statuses.source, store);
            }
            let new = change(old)?;
            self.note_bytes.add(&statuses.namespace, new.note_bytes());
            indexes.add(at, &new, statuses.source, store);
            Some(new)
        });
        indexes.move_chunk((queue, start), old_keys, chunk.keys, &mut self.due);
        match (chunk.is_empty(), new_chunk) {
            (true, None) => drop(statuses.chunks.remove(&start)),
            (false, Some(chunk)) => drop(statuses.chunks.insert(start, chunk)),
            _ => {}
        }
    }

    /// The wall time at which a log entry is next needed to forget records.
    pub(crate) fn next_deadline(&self, now: WallTime) -> Option<WallTime> {
        let (until, ..) = *self.due.first()?;
        let rounded = until.0.checked_next_multiple_of(STATUS_TICK_MS);
        Some(rounded.filter(|_| until > now).map_or(until, WallTime))
    }

    /// Forgets the records whose time has come, up to the limit for an entry.
    pub(crate) fn forget_due(&mut self, now: WallTime, store: &mut MessageStore) {
        for _ in 0..FORGOTTEN_STATUSES_PER_ENTRY_MAX {
            let Some(&(until, queue, start)) = self.due.first().filter(|due| due.0 <= now) else {
                return;
            };
            let is_due =
                |record: &StatusRecord| record.departure.is_some_and(|it| it.until == until);
            let found = self.queues.get(&queue).and_then(|statuses| {
                let (at, _) = statuses.from(start).find(|(_, record)| is_due(record))?;
                Some((statuses.source, at))
            });
            match found {
                Some((source, at)) => self.forget(queue, source, at, store),
                None => drop(self.due.pop_first()),
            }
        }
    }

    /// Forgets the first `max` records of a queue.
    pub(crate) fn forget_first(&mut self, queue: QueueId, max: u64, store: &mut MessageStore) {
        for _ in 0..max {
            let first = self.queues.get(&queue).and_then(|statuses| {
                let (at, _) = statuses.from(Offset(0)).next()?;
                Some((statuses.source, at))
            });
            let Some((source, at)) = first else {
                return;
            };
            self.forget(queue, source, at, store);
        }
    }

    fn forget(&mut self, queue: QueueId, source: Source, at: Offset, store: &mut MessageStore) {
        // Only a queue's first record needs to name the namespace.
        self.change((queue, source, ""), at, store, |_| None);
    }

    /// Forgets all records of a deleted queue, and adds the keys of their stored rows to `gone`.
    pub(crate) fn remove_queue(
        &mut self,
        queue: QueueId,
        store: &mut MessageStore,
        gone: &mut Vec<RowKey>,
    ) {
        self.forget_first(queue, u64::MAX, store);
        self.dirty.remove(&queue);
        if let Some(statuses) = self.queues.remove(&queue) {
            let starts = statuses.chunks.stored_keys().into_iter();
            gone.extend(starts.map(|start| RowKey::Statuses(queue, start)));
        }
    }

    pub(crate) fn rows(&self, rows: &mut Vec<(RowKey, Row)>) {
        for (queue, statuses) in &self.queues {
            for (start, chunk) in statuses.chunks.iter() {
                rows.push((RowKey::Statuses(*queue, *start), row(*start, chunk)));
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
            if let Some(statuses) = self.queues.get_mut(&queue) {
                statuses.chunks.drain_dirty(rows_left, |start, chunk| {
                    let row = chunk.map(|chunk| row(*start, chunk));
                    tell(RowKey::Statuses(queue, *start), row);
                });
            }
            if *rows_left == 0 {
                return;
            }
            if self.of(queue).is_none() {
                self.queues.remove(&queue);
            }
            self.dirty.pop_first();
        }
    }

    /// Loads a stored row. Returns false if it is invalid.
    pub(crate) fn load(
        &mut self,
        (queue, source, namespace): (QueueId, Source, &str),
        start: Offset,
        records: Vec<(Offset, StatusRecord)>,
        store: &mut MessageStore,
    ) -> bool {
        let end = store[source].next_offset;
        if records.is_empty()
            || !records.is_sorted_by(|a, b| a.0 < b.0)
            || !records
                .iter()
                .all(|(at, _)| start_of(*at) == start && *at < end)
        {
            return false;
        }
        let statuses = self.queues.entry(queue);
        let statuses = statuses.or_insert_with(|| QueueStatuses::new(source, namespace));
        let mut chunk = Chunk::default();
        for (at, record) in records {
            self.note_bytes.add(namespace, record.note_bytes());
            statuses.indexes.add(at, &record, source, store);
            chunk.change(at, |_| Some(record));
        }
        let none = ChunkKeys::default();
        (statuses.indexes).move_chunk((queue, start), none, chunk.keys, &mut self.due);
        statuses.chunks.load(start, chunk)
    }
}

impl QueueStatuses {
    fn new(source: Source, namespace: &str) -> Box<Self> {
        Box::new(Self {
            source,
            namespace: namespace.into(),
            chunks: Tracked::new(),
            indexes: Indexes::default(),
        })
    }

    pub(crate) fn get(&self, at: Offset) -> Option<&StatusRecord> {
        self.chunks.get(&start_of(at))?.get(at)
    }

    /// The records at or after an offset.
    pub(crate) fn from(&self, first: Offset) -> impl Iterator<Item = (Offset, &StatusRecord)> {
        let chunks = self.chunks.range(start_of(first)..);
        let records = chunks.flat_map(|(start, chunk)| chunk.iter(*start));
        records.skip_while(move |(at, _)| *at < first)
    }

    /// The offset of the newest record of a message.
    pub(crate) fn find_id(&self, id: MessageId) -> Option<Offset> {
        let mut later = self
            .indexes
            .out_of_order
            .range((id, Offset(0))..=(id, Offset(u64::MAX)));
        later.next_back().map(|(_, at)| *at).or_else(|| {
            let (_, start) = self.indexes.chunks_by_id.range(..=id).next_back()?;
            let mut records = self.chunks.get(start)?.iter(*start);
            let (at, _) = records.find(|(_, record)| record.message_id == id)?;
            Some(at)
        })
    }

    /// The offset of the newest record of the newest message with a deduplication id.
    pub(crate) fn find_deduplication_id(&self, hash: DeduplicationHash) -> Option<Offset> {
        let half = hash.get() as u64;
        let keys = (half, MessageId(0), Offset(0))..=(half, MessageId(u64::MAX), Offset(u64::MAX));
        let alike = self.indexes.by_deduplication_id.range(keys);
        let has_it = |at: &Offset| self.get(*at).and_then(deduplication_id) == Some(hash);
        alike.rev().map(|(.., at)| *at).find(has_it)
    }
}

impl Indexes {
    fn add(&mut self, at: Offset, record: &StatusRecord, source: Source, store: &mut MessageStore) {
        self.count += 1;
        self.departed += u64::from(record.departure.is_some());
        for output in record.outputs() {
            store.hold_output(source, output);
        }
        if record.is_out_of_order() {
            self.out_of_order.insert((record.message_id, at));
        }
        if let Some(hash) = deduplication_id(record) {
            self.by_deduplication_id
                .insert((hash.get() as u64, record.message_id, at));
        }
        if record.cancel_requested() {
            self.cancelled.insert(at);
        }
    }

    fn remove(
        &mut self,
        at: Offset,
        record: &StatusRecord,
        source: Source,
        store: &mut MessageStore,
    ) {
        self.count -= 1;
        self.departed -= u64::from(record.departure.is_some());
        for output in record.outputs() {
            store.release_output(source, output);
        }
        if record.is_out_of_order() {
            self.out_of_order.remove(&(record.message_id, at));
        }
        if let Some(hash) = deduplication_id(record) {
            self.by_deduplication_id
                .remove(&(hash.get() as u64, record.message_id, at));
        }
        self.cancelled.remove(&at);
    }

    /// Updates the index entries of a chunk whose keys have changed.
    fn move_chunk(
        &mut self,
        (queue, start): (QueueId, Offset),
        old: ChunkKeys,
        new: ChunkKeys,
        due: &mut BTreeSet<(WallTime, QueueId, Offset)>,
    ) {
        if old.first_id != new.first_id {
            if let Some(id) = old.first_id {
                self.chunks_by_id.remove(&id);
            }
            self.chunks_by_id.extend(new.first_id.map(|id| (id, start)));
        }
        if old.due != new.due {
            if let Some(until) = old.due {
                due.remove(&(until, queue, start));
            }
            due.extend(new.due.map(|until| (until, queue, start)));
        }
    }
}

fn deduplication_id(record: &StatusRecord) -> Option<DeduplicationHash> {
    record.details.as_ref()?.deduplication_id
}

fn row(start: Offset, chunk: &Chunk) -> Row {
    let records = chunk.iter(start);
    Row::Statuses(records.map(|(at, record)| (at, record.clone())).collect())
}
