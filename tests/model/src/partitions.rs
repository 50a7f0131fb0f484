//! The partitions of streams: each lists all messages that it ever got. Record batches, and the sequences of their producers.

use std::ops::Range;

use ticketrail_core::command::{BatchSequence, Produce, TrimPartitions};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    BodyRef, KeyHash, MessageId, Offset, PartitionView, Position, QueueId, SequenceKey,
    SequenceRow, SequencedBatch, WallTime, Written, digest, limits,
};

use super::publish::sizes;
use super::state::{Message, Model, Queue};
use super::streams::Stream;
use super::{Answer, normal::invalid};

#[derive(Clone, Debug, Default)]
pub(super) struct Partition {
    /// The stream's offset of each message, also of those that are gone.
    messages: Vec<Offset>,
    start: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) offsets: Range<Offset>,
    pub(super) command: Produce,
}

pub(super) fn check_list(field: &'static str, length: usize) -> Result<(), Rejection> {
    match length {
        1..=10_000 => Ok(()),
        _ => Err(invalid(field)),
    }
}

impl Queue {
    pub(super) fn partition_count(&self) -> u32 {
        u32::try_from(self.settings.partitions.unwrap_or(1)).expect("at most 10,000")
    }
}

impl Stream {
    pub(super) fn partition(&self, number: u32) -> PartitionView {
        let view = self.partitions.get(&number).map(|it| {
            let mut messages = it.messages.iter();
            let unstable = messages.position(|at| self.uncommitted.contains_key(at));
            PartitionView {
                start: it.start,
                stable_end: unstable.unwrap_or(it.messages.len()) as u64,
                end: it.messages.len() as u64,
            }
        });
        view.unwrap_or_default()
    }

    /// The messages that the stream keeps at these offsets of a partition, each with that offset.
    pub(super) fn records(
        &self,
        number: u32,
        offsets: Range<u64>,
    ) -> impl Iterator<Item = (u64, &Message)> {
        let all = self
            .partitions
            .get(&number)
            .map_or(&[][..], |it| &it.messages);
        let offsets = offsets.start..offsets.end.min(all.len() as u64);
        offsets.filter_map(|offset| Some((offset, self.message(all[offset as usize])?)))
    }

    /// Those of them that are not before the partition's start.
    pub(super) fn untrimmed(
        &self,
        number: u32,
        offsets: Range<u64>,
    ) -> impl Iterator<Item = (u64, &Message)> {
        let start = self.partitions.get(&number).map_or(0, |it| it.start);
        self.records(number, offsets.start.max(start)..offsets.end)
    }

    /// The partition's offset of its first untrimmed message at or after an offset of the stream, or its end.
    pub(super) fn in_partition(&self, number: u32, at: Offset) -> u64 {
        let next = self
            .untrimmed(number, 0..u64::MAX)
            .find(|(_, m)| m.offset >= at);
        next.map_or_else(|| self.partition(number).end, |(offset, _)| offset)
    }

    pub(super) fn batch_of(&self, offset: Offset) -> Option<&Batch> {
        self.batches.iter().rfind(|it| it.offsets.contains(&offset))
    }
}

impl Model {
    pub(super) fn produce(&mut self, position: Position, c: &Produce) -> Answer {
        if !(1..=limits::BATCH_RECORDS_MAX).contains(&c.count) {
            return Err(invalid("count"));
        }
        let id = self.need_partitions(&c.namespace, &c.stream, [c.partition])?;
        let transactional = self.transactional_of(c)?;
        let sequence = c.sequence.map(|it| (sequence_key(id, c.partition, it), it));
        if let Some((key, sequence)) = sequence
            && (self.sequences.contains_key(&key) || !self.may_have_forgotten(id, sequence))
            && let Some(offset) = check_sequence(self.sequences.get(&key), sequence, c.count)?
        {
            let row = transactional.as_ref().map(|it| &self.transactionals[it]);
            if let Some(open) = row.filter(|it| it.aborted_at > 0).and_then(|it| it.open()) {
                let written = open.partitions.get(&(id, c.partition)).copied().flatten();
                let stream = self.stream(id);
                let stored = stream.records(c.partition, offset..offset + 1).next();
                let stored = stored.and_then(|(_, message)| stream.batch_of(message.offset));
                let is_same = written.is_some_and(|it| it.first <= offset)
                    && stored.is_some_and(|it| it.command.max_time_ms == c.max_time_ms);
                if !is_same {
                    let sequence = sequence.first_sequence.into();
                    return Err(Rejection::SequenceReused { sequence });
                }
            }
            self.reached("duplicate batch");
            return Ok(Outcome::Produced {
                offset,
                duplicate: true,
            });
        }
        if let Some(transactional) = &transactional {
            self.written(transactional, (id, c.partition))?;
        }
        let is_compacted = self.queues[&id].settings.compact;
        if is_compacted && c.lacks_key {
            let stream = c.stream.clone();
            return Err(Rejection::KeyRequired { stream });
        }
        let halves = (is_compacted && c.only_tombstones).into();
        if let Some(mut room) = self.room(&c.namespace, None)
            && let Err(refusal) = room.take((c.bytes.into(), halves), (true, true))
        {
            let unknown = sequence.filter(|(key, _)| !self.sequences.contains_key(key));
            if let Some((key, sequence)) = unknown.filter(|_| self.version >= 5) {
                self.remember_batch(key, sequence, 0, 0);
            }
            return Err(refusal);
        }
        let stream = self.stream_mut(id);
        let offset = stream.partition(c.partition).end;
        stream.batches.push(Batch {
            offsets: stream.end..stream.end.plus(c.count.into()),
            command: c.clone(),
        });
        if let Some(transactional) = transactional {
            let stream_offset = stream.end;
            for k in 0..c.count.into() {
                stream
                    .uncommitted
                    .insert(stream_offset.plus(k), transactional.clone());
            }
            self.written(&transactional, (id, c.partition))?
                .get_or_insert(Written {
                    first: offset,
                    stream_offset,
                    ..Written::default()
                });
        }
        for (item, bytes) in (0..).zip(sizes(c.bytes, c.count)) {
            self.last_message += 1;
            let body = BodyRef { position, item };
            let mut record = self.new_message(MessageId(self.last_message), body, bytes);
            record.is_unloaded = c.has_keys;
            self.add_to_stream(id, record);
            self.queue_mut(id).tally.published += 1;
        }
        if let Some((key, sequence)) = sequence {
            self.remember_batch(key, sequence, c.count, offset);
        }
        Ok(Outcome::Produced {
            offset,
            duplicate: false,
        })
    }

    fn may_have_forgotten(&self, stream: QueueId, sequence: BatchSequence) -> bool {
        let began_at = sequence.began_at(self.wall_now);
        let began_by = |time: Option<WallTime>| time.is_some_and(|it| began_at <= it);
        let losses = self.sequence_losses;
        began_by(losses.forgotten_through)
            || began_by(losses.stream_deleted_at) && began_by(self.queues[&stream].created_at)
    }

    fn remember_batch(
        &mut self,
        key: SequenceKey,
        sequence: BatchSequence,
        count: u32,
        offset: u64,
    ) {
        let BatchSequence {
            epoch,
            first_sequence,
            ..
        } = sequence;
        let old = self.sequences.remove(&key).filter(|old| old.epoch == epoch);
        let mut batches = old.map_or_else(Vec::new, |old| old.batches);
        batches.push(SequencedBatch {
            first_sequence,
            count,
            offset,
        });
        if batches.len() > limits::SEQUENCE_BATCHES {
            self.reached("oldest batch of a producer forgotten");
            batches.remove(0);
        }
        let used_at = WallTime(self.wall_now.0 - self.wall_now.0 % limits::SEQUENCE_USE_STEP_MS);
        self.sequences.insert(
            key,
            SequenceRow {
                epoch,
                used_at,
                batches,
            },
        );
    }

    pub(super) fn forget_sequences(&mut self) {
        let mut idle = Vec::from_iter(self.sequences.iter().map(|(key, row)| (row.used_at, *key)));
        idle.retain(|(at, _)| at.plus_ms(limits::SEQUENCE_MEMORY_MS) <= self.wall_now);
        idle.sort_unstable();
        for (at, key) in idle.iter().take(limits::EXPIRIES_PER_ENTRY_MAX) {
            self.reached("producer of a partition forgotten");
            self.sequences.remove(key);
            if self.version >= 5 {
                let through = &mut self.sequence_losses.forgotten_through;
                *through = Some(at.plus_ms(limits::SEQUENCE_USE_STEP_MS)).max(*through);
            }
        }
    }

    pub(super) fn need_partitions(
        &self,
        namespace: &str,
        stream: &str,
        partitions: impl IntoIterator<Item = u32>,
    ) -> Result<QueueId, Rejection> {
        let id = self.need_stream(namespace, stream)?;
        let count = self.queues[&id].partition_count();
        match partitions.into_iter().find(|number| *number >= count) {
            Some(partition) => Err(Rejection::PartitionNotFound {
                stream: stream.to_owned(),
                partition,
            }),
            None => Ok(id),
        }
    }

    /// Puts a message that has got its offset into a partition.
    pub(super) fn place(&mut self, id: QueueId, message: &Message) {
        let Position { index, place } = message.body.position;
        let key = message
            .key
            .map_or(digest::word(index, place.into()), KeyHash::get);
        let by_key = (key % u64::from(self.queues[&id].partition_count())) as u32;
        let stream = self.stream_mut(id);
        let number = stream
            .batch_of(message.offset)
            .map_or(by_key, |batch| batch.command.partition);
        stream
            .partitions
            .entry(number)
            .or_default()
            .messages
            .push(message.offset);
    }

    pub(super) fn trim_partitions(&mut self, c: &TrimPartitions) -> Answer {
        check_list("starts", c.starts.len())?;
        let numbers = c.starts.iter().map(|(number, _)| *number);
        let id = self.need_partitions(&c.namespace, &c.stream, numbers)?;
        for &(number, start) in &c.starts {
            self.trim_partition(id, number, start);
        }
        let stream = self.stream(id);
        let numbers = stream.partitions.keys();
        let firsts = numbers.filter_map(|number| stream.untrimmed(*number, 0..u64::MAX).next());
        let oldest = firsts.map(|(_, m)| m.offset).min().unwrap_or(stream.end);
        let messages = self.purge_below(id, oldest, "cut by a trim of partitions");
        Ok(Outcome::Purged {
            messages,
            rest: None,
        })
    }

    pub(super) fn trim_partition(&mut self, id: QueueId, number: u32, start: u64) {
        let kept = self.stream(id).partition(number);
        for _ in kept.start..kept.stable_end.min(start) {
            self.advance_start(id, number);
        }
    }

    /// The stream has cut a message. Its partition starts behind it, unless it was trimmed further.
    pub(super) fn cut_from_partition(&mut self, id: QueueId, offset: Offset) {
        let mut all = self.stream(id).partitions.iter();
        let found =
            all.find_map(|(number, it)| Some((*number, it.messages.binary_search(&offset).ok()?)));
        let (number, place) = found.expect("each message is in a partition");
        self.trim_partition(id, number, place as u64 + 1);
    }

    fn advance_start(&mut self, id: QueueId, number: u32) {
        let partition = self.stream_mut(id).partitions.entry(number).or_default();
        let lost = partition.start;
        partition.start += 1;
        for group in self.groups_of(id) {
            let queue = self.queue_mut(group);
            if queue
                .positions
                .get(&number)
                .is_some_and(|it| it.cut_from <= lost)
            {
                queue.tally.cut += 1;
                self.reached("cut ahead of a position");
            }
        }
    }
}

pub(super) fn sequence_key(
    stream: QueueId,
    partition: u32,
    sequence: BatchSequence,
) -> SequenceKey {
    SequenceKey {
        stream,
        partition,
        user: sequence.user,
        producer: sequence.producer,
    }
}

/// The offset of the batch if it is a duplicate.
fn check_sequence(
    known: Option<&SequenceRow>,
    sequence: BatchSequence,
    count: u32,
) -> Result<Option<u64>, Rejection> {
    let batches = match known {
        None if sequence.first_sequence != 0 => return Err(Rejection::UnknownProducer),
        Some(row) if row.epoch > sequence.epoch => {
            return Err(Rejection::ProducerFenced {
                current_epoch: row.epoch,
            });
        }
        Some(row) if row.epoch == sequence.epoch => &row.batches[..],
        _ => &[],
    };
    let is_same =
        |it: &&SequencedBatch| (it.first_sequence, it.count) == (sequence.first_sequence, count);
    let next = batches.last().map_or(0, |last| {
        last.first_sequence.wrapping_add(last.count) % (1 << 31)
    });
    match batches.iter().find(is_same) {
        Some(batch) => Ok(Some(batch.offset)),
        None if sequence.first_sequence == next => Ok(None),
        None => Err(Rejection::OutOfSequence {
            expected: next.into(),
        }),
    }
}
