use std::ops::Range;

use bytes::Bytes;
use ticketrail_core::command::PublishRun;

use super::message::correction_of;
use crate::batch::{Batch, BatchError, Records};
use crate::store;

/// The message bodies of one entry, addressed by `place` (the command's index in the entry) and `item` (the message's index in the
/// command). Holds slices of the entry's payload, and so keeps the payload in memory.
///
/// The records of a batch are not among the messages, since unpacking them takes time and memory: see [`Self::batch`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bodies {
    /// Sorted by the command's index in the entry, then by the index of the first message.
    runs: Vec<Run>,
    /// The messages of all runs, in their order.
    messages: Vec<Bytes>,
    /// The exchanges and routing keys of all runs. One text for all, since an entry may have a thousand runs.
    names: String,
    /// Sorted by the command's index in the entry.
    batches: Vec<StoredBatch>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct StoredBatch {
    place: u32,
    /// Where in `Bodies::names` the stream's name is.
    stream: Range<usize>,
    bytes: Bytes,
}

/// Consecutive messages of a publish with the same exchange and routing key.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Run {
    place: u32,
    /// The index of its first message in the publish.
    first_item: u32,
    /// At least 1.
    count: u32,
    /// The index of its first message in `Bodies::messages`.
    first_message: usize,
    /// Where in `Bodies::names` its exchange begins, its routing key begins, and that ends.
    names: [usize; 3],
}

/// One message as it was published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredBody<'a> {
    /// The exchange that it was published to; empty for the default one.
    pub exchange: &'a str,
    /// The routing key that it was published with.
    pub routing_key: &'a str,
    /// Its encoded `StoredMessage`.
    pub message: &'a Bytes,
}

impl StoredBody<'_> {
    /// The exchange and the routing key that consumers see. A corrected message has those of the dead letter that it replaced.
    #[must_use]
    pub fn published_to(&self) -> (String, String) {
        match correction_of(self.message) {
            Some(correction) => (correction.exchange, correction.routing_key),
            None => (self.exchange.to_owned(), self.routing_key.to_owned()),
        }
    }
}

impl Bodies {
    /// Message number `item` of the command at index `place` in the entry, if it exists.
    #[must_use]
    pub fn get(&self, place: u32, item: u32) -> Option<StoredBody<'_>> {
        let after = self
            .runs
            .partition_point(|run| (run.place, run.first_item) <= (place, item));
        let run = self.runs[..after].last().filter(|run| run.place == place)?;
        let nth = item - run.first_item;
        (nth < run.count).then(|| self.body(run, nth))
    }

    /// Iterates over the messages, as (command's index in the entry, message's index in the command, body).
    pub fn iter(&self) -> impl Iterator<Item = (u32, u32, StoredBody<'_>)> {
        self.runs.iter().flat_map(move |run| {
            (0..run.count).map(move |nth| (run.place, run.first_item + nth, self.body(run, nth)))
        })
    }

    /// The record batch of the command at index `place`, with the name of its stream. [`Self::of_records`] turns it into messages.
    #[must_use]
    #[inline]
    pub fn batch(&self, place: u32) -> Option<(&str, Batch)> {
        let stored = &self.batches[self
            .batches
            .binary_search_by_key(&place, |batch| batch.place)
            .ok()?];
        Some((
            &self.names[stored.stream.clone()],
            Batch::new(stored.bytes.clone()).ok()?,
        ))
    }

    /// Iterates over the record batches, as (command's index in the entry, stream's name, batch).
    pub fn batches(&self) -> impl Iterator<Item = (u32, &str, Batch)> {
        self.batches.iter().filter_map(|it| {
            self.batch(it.place)
                .map(|(stream, batch)| (it.place, stream, batch))
        })
    }

    /// The bodies of one batch alone, as if its records had been published to the stream as messages.
    ///
    /// # Errors
    /// The records are malformed.
    pub fn of_records(place: u32, stream: &str, records: &Records) -> Result<Self, BatchError> {
        let mut bodies = Self {
            messages: records.messages()?,
            ..Self::default()
        };
        for items in records.items()? {
            bodies.add_run(place, items.start, items.end - items.start, "", stream);
        }
        Ok(bodies)
    }

    /// Whether there is such a message, or a batch that reaches this item. A thinned one may still lack the record.
    #[must_use]
    pub fn contains(&self, place: u32, item: u32) -> bool {
        self.get(place, item).is_some()
            || self
                .batch(place)
                .is_some_and(|(_, batch)| item < batch.offsets())
    }

    /// Whether there are no messages.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty() && self.batches.is_empty()
    }

    /// The memory that this index takes beside the entry's payload.
    #[must_use]
    pub fn index_bytes(&self) -> usize {
        size_of_val(&*self.runs)
            + size_of_val(&*self.messages)
            + size_of_val(&*self.batches)
            + self.names.len()
    }

    fn names_of(&self, run: &Run) -> (&str, &str) {
        let [exchange, key, end] = run.names;
        (&self.names[exchange..key], &self.names[key..end])
    }

    fn body(&self, run: &Run, nth: u32) -> StoredBody<'_> {
        let (exchange, routing_key) = self.names_of(run);
        StoredBody {
            exchange,
            routing_key,
            message: &self.messages[run.first_message + nth as usize],
        }
    }

    /// Adds the messages of the command at index `place` in the entry, as many as its runs count. Commands must be added in ascending order.
    pub(super) fn add(
        &mut self,
        place: u32,
        runs: &[PublishRun],
        messages: impl Iterator<Item = Bytes>,
    ) {
        let mut item = 0;
        for run in runs.iter().filter(|run| run.count > 0) {
            self.add_run(place, item, run.count, &run.exchange, &run.routing_key);
            item += run.count;
        }
        self.messages.extend(messages);
    }

    /// Adds the record batch of the command at index `place`, in ascending order.
    pub(super) fn add_batch(&mut self, place: u32, stream: &str, bytes: Bytes) {
        if !self.names.ends_with(stream) {
            self.names.push_str(stream);
        }
        let stream = self.names.len() - stream.len()..self.names.len();
        self.batches.push(StoredBatch {
            place,
            stream,
            bytes,
        });
    }

    /// Appends a run of messages that compaction kept. Returns false if the run is empty, out of range or out of order.
    pub(super) fn add_kept(&mut self, run: store::KeptRun) -> bool {
        let (place, first_item) = (run.place, run.first_item);
        let Ok(count) = u32::try_from(run.messages.len()) else {
            return false;
        };
        let follows = self.runs.last().is_none_or(|last| {
            let end = u64::from(last.first_item) + u64::from(last.count);
            (last.place, end) <= (place, u64::from(first_item))
        });
        if count == 0 || !follows || first_item.checked_add(count - 1).is_none() {
            return false;
        }
        self.add_run(place, first_item, count, &run.exchange, &run.routing_key);
        self.messages.extend(run.messages);
        true
    }

    fn add_run(&mut self, place: u32, first_item: u32, count: u32, exchange: &str, key: &str) {
        let (last, at) = (self.runs.last(), self.names.len());
        let first_message = last.map_or(0, |last| last.first_message + last.count as usize);
        let same = last.filter(|last| self.names_of(last) == (exchange, key));
        let names = same.map(|last| last.names).unwrap_or_else(|| {
            self.names.extend([exchange, key]);
            [at, at + exchange.len(), self.names.len()]
        });
        self.runs.push(Run {
            place,
            first_item,
            count,
            first_message,
            names,
        });
    }
}
