//! The partitions of streams: each lists all messages that it ever got. Record batches, and the sequences of their producers.

use std::ops::Range;

use ticketrail_core::command::{BatchSequence, Produce, TrimPartitions};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    BodyRef, KeyHash, MessageId, Offset, PartitionView, Position, QueueId, SequenceKey,
    SequenceRow, SequencedBatch, WallTime, digest, limits,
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
        let view = self.partitions.get(&number).map(|it| PartitionView {
            start: it.start,
            end: it.messages.len() as u64,
        });
        view.unwrap_or_default()
    }

    /// The messages that a partition keeps from an offset on, as offsets of the stream.
    pub(super) fn rest_of(&self, number: u32, from: u64) -> &[Offset] {
        let partition = self.partitions.get(&number);
        let rest = partition.and_then(|it| it.messages.get(from.max(it.start) as usize..));
        rest.unwrap_or_default()
    }

    /// The partition's offset of its first kept message at or after an offset of the stream, or its end.
    pub(super) fn in_partition(&self, number: u32, at: Offset) -> u64 {
        let before = self.rest_of(number, 0).iter().take_while(|it| **it < at);
        self.partition(number).start + before.count() as u64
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
        let sequence = c.sequence.map(|it| (sequence_key(id, c.partition, it), it));
        if let Some((key, sequence)) = sequence
            && (self.sequences.contains_key(&key) || !self.may_have_forgotten(id, sequence))
            && let Some(offset) = check_sequence(self.sequences.get(&key), sequence, c.count)?
        {
            self.reached("duplicate batch");
            return Ok(Outcome::Produced {
                offset,
                duplicate: true,
            });
        }
        if let Some(mut room) = self.room(&c.namespace, None)
            && let Err(refusal) = room.take((c.bytes.into(), 0), (true, true))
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
            let kept = self.stream(id).partition(number);
            for _ in kept.start..kept.end.min(start) {
                self.advance_start(id, number);
            }
        }
        let stream = self.stream(id);
        let firsts = stream
            .partitions
            .keys()
            .filter_map(|number| stream.rest_of(*number, 0).first());
        let oldest = *firsts.min().unwrap_or(&stream.end);
        let messages = self.queues[&id]
            .undeleted()
            .filter(|m| m.offset < oldest)
            .count() as u64;
        for _ in 0..messages {
            self.reached("cut by a trim of partitions");
            self.cut_oldest(id);
        }
        self.queue_mut(id).tally.purged += messages;
        Ok(Outcome::Purged {
            messages,
            rest: None,
        })
    }

    /// The stream has cut a message. Its partition loses it, unless it was trimmed before.
    pub(super) fn cut_from_partition(&mut self, id: QueueId, offset: Offset) {
        let stream = self.stream(id);
        let mut numbers = stream.partitions.keys().copied();
        if let Some(number) = numbers.find(|it| stream.rest_of(*it, 0).first() == Some(&offset)) {
            self.advance_start(id, number);
        }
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
