//! Reads the records that a fetch has chosen. A stored batch is passed on whole, or without the records that it has lost; other
//! messages are written into new batches.
//!
//! The bytes are copied, since a slice would keep its whole entry in memory until the client has read the answer.

use std::collections::BTreeMap;
use std::future::ready;

use bytes::Bytes;
use ticketrail_core::{BodyRef, PartitionRun, QueueId};
use ticketrail_proto::batch::{Batch, BatchWriter, Records, UNPACKED_BYTES_MAX, write_marker};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::decode_message;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until};

use super::fetch::Fetch;
use crate::bodies::{Bodies, Cost, Entry, NotRead, with_records};
use crate::broker::AuthorizedBroker;
use crate::input::limits::ANSWER_BYTES_MAX;
use crate::overload::Share;
use crate::usage::spans::{Span, sampled_parent, sampled_parents};

/// The size of the entries that one answer reads, however little of them is for it. Beyond that it takes only those that are in memory,
/// so that a partition's backlog does not keep the newest records of others waiting.
const READ_BYTES_MAX: usize = 32 << 20;
/// How many bytes of entries are read before other tasks get a turn.
const TURN_BYTES: usize = 1 << 20;
/// The most that a batch and a record add to a stored message.
const RECORD_OVERHEAD_BYTES: u64 = 128;

/// A run that is not deleted, for the partition at the index `slot` of the request.
#[derive(Clone, Copy)]
pub(super) struct Planned {
    pub(super) slot: usize,
    pub(super) stream: QueueId,
    pub(super) run: PartitionRun,
}

/// The batches of each partition, by its slot.
type Read = BTreeMap<usize, Result<Bytes, Problem>>;

pub(super) struct Assembly<'a> {
    broker: &'a AuthorizedBroker,
    bodies: &'a Bodies,
    until: Instant,
    fixed_rate: Option<u64>,
    leader_epoch: i32,
    /// The entry that was read last, with its index.
    last: Option<(u64, Entry)>,
    read_bytes: usize,
    /// The size of all records so far.
    bytes: usize,
    bytes_max: usize,
    /// The cost of what came from the disk.
    cold: BTreeMap<QueueId, Cost>,
}

#[derive(Default)]
struct Partition {
    out: Vec<u8>,
    writer: Option<BatchWriter>,
    bytes_max: usize,
    /// Whether it has a record.
    has_begun: bool,
    /// Whether a record was left out, so that no later one may follow.
    is_closed: bool,
    error: Option<Problem>,
}

impl<'a> Assembly<'a> {
    /// Reads the runs in the order of the log, subject to the memory budgets and to the rate limit for backlogs. A partition that gets all
    /// its runs then gets a marker before its item of `gap_ends`.
    pub(super) async fn read(
        broker: &'a AuthorizedBroker,
        request: &Fetch<'_>,
        mut runs: Vec<Planned>,
        gap_ends: &BTreeMap<usize, u64>,
        deadline: Instant,
    ) -> Result<(Read, Option<Share>), Problem> {
        let (admission, now) = (broker.admission(), Instant::now());
        let until = now + deadline.saturating_duration_since(now) / 2;
        runs.sort_by_key(|it| (it.run.published_at, it.stream, it.run.stream_offset));
        let oldest = runs
            .iter()
            .filter_map(|it| Some(it.run.body?.position.index))
            .min();
        let from_disk = match oldest.filter(|index| broker.replica().cached_body(*index).is_none())
        {
            Some(_) => Some(admission.answer_from_disk(until).await?),
            None => None,
        };
        let size = |it: &Planned| it.run.bytes + u64::from(it.run.count) * RECORD_OVERHEAD_BYTES;
        let bytes = runs.iter().map(size).sum::<u64>() as usize;
        let mut share = admission.answer_of_size(ready(Ok(bytes)), until).await?;
        let mut assembly = Self {
            broker,
            bodies: broker.broker().delivered(),
            until,
            fixed_rate: admission.config().backlog_bytes_per_second,
            leader_epoch: request.leader_epoch,
            last: None,
            read_bytes: 0,
            bytes: 0,
            bytes_max: request.bytes_max.min(ANSWER_BYTES_MAX),
            cold: BTreeMap::new(),
        };
        let mut partitions = assembly.read_all(request, &runs).await;
        for (slot, end) in gap_ends {
            let partition = partitions.entry(*slot).or_default();
            if !partition.is_closed {
                partition.end_batch();
                write_marker(end - 1, request.leader_epoch, &mut partition.out);
            }
        }
        let finish = |(slot, partition): (usize, Partition)| (slot, partition.finish());
        let read = partitions.into_iter().map(finish).collect();
        if let Some(share) = &mut share {
            share.shrink_to(assembly.bytes);
        }
        drop((from_disk, assembly.last));
        let pause = |(stream, cost)| {
            broker
                .log()
                .hub
                .throttle
                .pause(stream, cost, assembly.fixed_rate, Instant::now())
        };
        if let Some(due) = assembly.cold.into_iter().filter_map(pause).max() {
            sleep_until(due.min(until)).await;
        }
        Ok((read, share))
    }

    async fn read_all(
        &mut self,
        request: &Fetch<'_>,
        runs: &[Planned],
    ) -> BTreeMap<usize, Partition> {
        let mut sizes: BTreeMap<usize, usize> = BTreeMap::new();
        runs.iter()
            .for_each(|it| *sizes.entry(it.slot).or_default() += it.run.bytes as usize);
        let (mut partitions, mut turn_at) = (BTreeMap::new(), TURN_BYTES);
        for parts in runs.chunk_by(Planned::is_of_same_batch) {
            let planned = &parts[0];
            let partition = partitions.entry(planned.slot).or_insert_with(|| {
                let bytes_max = request.partitions[planned.slot].bytes_max;
                Partition {
                    out: Vec::with_capacity(sizes[&planned.slot].min(bytes_max)),
                    bytes_max,
                    ..Partition::default()
                }
            });
            let is_cached =
                |it: BodyRef| self.bodies.replica.cached_body(it.position.index).is_some();
            partition.is_closed |=
                self.read_bytes >= READ_BYTES_MAX && !planned.run.body.is_none_or(is_cached);
            if partition.is_closed {
                continue;
            }
            let name = request.partitions[planned.slot].partition.stream;
            let added = match planned.run.body {
                Some(body) if planned.run.is_batch => {
                    self.add_batch(body, parts, name, partition).await
                }
                Some(body) => self.add_messages(body, planned, name, partition).await,
                None => continue,
            };
            partition.is_closed = !matches!(added, Ok(true));
            // Retention or compaction may have removed the messages meanwhile. The next fetch tells that.
            if let Err(not_read) = added
                && !partition.has_begun
                && parts
                    .iter()
                    .all(|it| self.bodies.are_live(it.stream, it.run))
            {
                partition.error = Some(not_read.into_problem());
            }
            if self.read_bytes >= turn_at {
                turn_at = self.read_bytes + TURN_BYTES;
                yield_now().await;
            }
        }
        partitions
    }

    /// Adds the runs of one batch, which begin at `body`. Returns whether they fit.
    async fn add_batch(
        &mut self,
        body: BodyRef,
        parts: &[Planned],
        name: &str,
        to: &mut Partition,
    ) -> Result<bool, NotRead> {
        let (Planned { stream, run, .. }, index) = (parts[0], body.position.index);
        to.end_batch();
        let room = self.len_max(to).saturating_sub(to.out.len());
        if run.bytes as usize > room {
            return Ok(false);
        }
        let entry = self.entry(body, run.count, true).await?;
        let batch = entry.messages.batch(body.position.place);
        let (_, mut batch) = batch.ok_or_else(|| missing(index))?;
        let count = parts.iter().map(|it| it.run.count).sum();
        // A batch that is stored thinned may have lost wanted records since the plan.
        if !run.is_intact || batch.is_thinned() {
            batch = self.thin(batch, parts, count, index).await?;
        }
        if batch.bytes().len() > room {
            return Ok(false);
        }
        let first_offset = run.offset - u64::from(body.item);
        batch.write_at(first_offset, self.leader_epoch, &mut to.out);
        self.broker.usage().messages.delivered.add(count.into());
        if self.broker.spans().is_some() {
            let replica = self.broker.replica();
            let found = with_records(replica, &batch, UNPACKED_BYTES_MAX, sampled_parents);
            let parents = found.await.and_then(Result::ok).unwrap_or_default();
            let wanted = parents.iter().filter(|(item, _)| *item >= body.item);
            wanted.for_each(|(_, parent)| self.trace_delivery(name, parent));
        }
        let bytes = batch.bytes().len();
        let cost = || (stream, Cost::of_batch(bytes, self.fixed_rate));
        self.note_added(to, bytes, entry.is_cold.then(cost));
        Ok(true)
    }

    /// The batch with only the `count` records of these runs. The disk may still have others.
    async fn thin(
        &self,
        batch: Batch,
        parts: &[Planned],
        count: u32,
        index: u64,
    ) -> Result<Batch, NotRead> {
        let items = parts.iter().filter_map(|it| {
            let first = it.run.body?.item;
            Some(first..first + it.run.count)
        });
        let (items, whole) = (items.collect::<Vec<_>>(), batch.clone());
        let thin = move |records: &Records| {
            whole.thinned(records, |item| {
                let next = items.partition_point(|range| range.end <= item);
                items.get(next).is_some_and(|range| range.start <= item)
            })
        };
        let thinned = with_records(self.broker.replica(), &batch, UNPACKED_BYTES_MAX, thin).await;
        let thinned = thinned.ok_or(NotRead::Late)?;
        let thinned = thinned.map_err(|error| NotRead::unreadable(index, error))?;
        (thinned.filter(|it| it.count() == count)).ok_or_else(|| missing(index))
    }

    /// Adds a run of our own messages, which begins at `body`. Returns whether all of them fit.
    async fn add_messages(
        &mut self,
        body: BodyRef,
        &Planned { stream, run, .. }: &Planned,
        name: &str,
        to: &mut Partition,
    ) -> Result<bool, NotRead> {
        let (index, place, epoch) = (body.position.index, body.position.place, self.leader_epoch);
        if to.writer.as_mut().is_some_and(|it| !it.skip_to(run.offset)) {
            to.end_batch();
        }
        let entry = self.entry(body, run.count, false).await?;
        for item in body.item..body.item + run.count {
            let stored = entry.messages.get(place, item);
            let stored = stored.ok_or_else(|| missing(index))?.message;
            let message = decode_message(stored.clone())
                .map_err(|error| NotRead::unreadable(index, error))?;
            let (before, len_max) = (to.out.len(), self.len_max(to));
            let writer = to
                .writer
                .get_or_insert_with(|| BatchWriter::new(run.offset, &mut to.out).in_epoch(epoch));
            if !writer.push(&message, run.published_at.0 as i64, len_max, &mut to.out) {
                return Ok(false);
            }
            self.broker.usage().messages.delivered.add(1);
            if let Some(parent) = self.broker.spans().and_then(|_| sampled_parent(&message)) {
                self.trace_delivery(name, parent);
            }
            self.note_added(
                to,
                to.out.len() - before,
                entry
                    .is_cold
                    .then(|| (stream, Cost::of([stored].into_iter()))),
            );
        }
        Ok(true)
    }

    fn trace_delivery(&self, stream: &str, parent: &str) {
        if let Some(tracer) = self.broker.spans() {
            tracer.record(Span::unleased_delivery(stream, None, parent));
        }
    }

    /// How long a partition's records may become. The first batch always fits, or a consumer could never get past it.
    fn len_max(&self, partition: &Partition) -> usize {
        let in_answer = partition.out.len() + self.bytes_max.saturating_sub(self.bytes);
        match (self.bytes, partition.has_begun) {
            (0, _) => usize::MAX,
            (_, false) => in_answer,
            (_, true) => in_answer.min(partition.bytes_max),
        }
    }

    fn note_added(&mut self, to: &mut Partition, bytes: usize, cold: Option<(QueueId, Cost)>) {
        (self.bytes, to.has_begun) = (self.bytes + bytes, true);
        if let Some((stream, cost)) = cold {
            self.cold.entry(stream).or_default().add(cost);
        }
    }

    /// The entry that has the batch at `body`, or else the message.
    async fn entry(
        &mut self,
        body @ BodyRef { position, .. }: BodyRef,
        count: u32,
        for_batch: bool,
    ) -> Result<Entry, NotRead> {
        if let Some((index, entry)) = &self.last
            && *index == position.index
            && if for_batch {
                entry.messages.batch(position.place).is_some()
            } else {
                entry.covers(body, count)
            }
        {
            return Ok(entry.clone());
        }
        let entry = match for_batch {
            true => self.bodies.read_stored(body, count, self.until).await?,
            false => self.bodies.read(body, count, self.until).await?,
        };
        self.read_bytes += entry.bytes;
        Ok(self.last.insert((position.index, entry)).1.clone())
    }
}

impl Planned {
    fn is_of_same_batch(&self, next: &Self) -> bool {
        let position = |it: &Self| it.run.body.map(|body| body.position);
        self.run.is_batch && self.slot == next.slot && position(self) == position(next)
    }
}

impl Partition {
    fn end_batch(&mut self) {
        if let Some(writer) = self.writer.take() {
            writer.finish(None, &mut self.out);
        }
    }

    fn finish(mut self) -> Result<Bytes, Problem> {
        self.end_batch();
        self.error.map_or(Ok(self.out.into()), Err)
    }
}

fn missing(index: u64) -> NotRead {
    NotRead::unreadable(index, "no such message in the entry")
}
