//! Record batches, their keys, and the partitions of streams.

use ticketrail_core::command::{
    BatchSequence, Command, LoadKeys, Produce, TrimPartitions, UnloadKeys,
};
use ticketrail_core::version::{COMPACTION, PARTITIONS};
use ticketrail_core::{KeyHash, Offset, ProducerEpoch, QueueKind, UserId};

use super::super::partitions::sequence_key;
use super::super::state::{Model, Queue};
use super::Generator;

impl Generator {
    /// Gives streams a few partitions, and adds what clients of Kafka do.
    pub(super) fn add_kafka(&mut self, model: &Model, commands: &mut Vec<Command>) {
        if !(self.habits.kafka && self.habits.streams) || model.version < PARTITIONS {
            return;
        }
        let has_gaps = self.habits.gaps && model.version >= COMPACTION;
        for command in commands.iter_mut() {
            self.add_partitions(model, command);
            if has_gaps {
                self.add_cleaning(model, command);
            }
        }
        // A seek would give a group a position in each of thousands of partitions.
        let streams = Vec::from_iter(
            model
                .queues
                .values()
                .filter(|it| it.stream.is_some() && it.partition_count() < 100),
        );
        if streams.is_empty() {
            return;
        }
        let is_dense = has_gaps && self.habits.mostly_gaps;
        let more = if is_dense {
            3 * self.habits.commands.min(3)
        } else {
            0
        };
        for _ in 0..self.dice.between(0, self.habits.commands + more) {
            let stream = match is_dense && !self.dice.one_in(5) {
                true => streams[0],
                false => *self.dice.pick(&streams),
            };
            let command = match self.dice.below(if has_gaps { 60 } else { 20 }) {
                9..=16 if is_dense => self.reader(model, stream),
                20..=26 => self.remove_records(model, stream),
                27..=47 => self.transactional(model, stream),
                48.. => self.reader(model, stream),
                0..=4 if stream.size() < self.habits.backlog => self.produce(model, stream),
                0..=5 => self.trim_partitions(model, stream),
                6..=8 => self.batch_keys(model, stream),
                _ => self.membership(model, stream),
            };
            commands.insert(
                self.dice.between(0, commands.len() as u64) as usize,
                command,
            );
        }
    }

    fn add_partitions(&mut self, model: &Model, command: &mut Command) {
        match command {
            Command::CreateQueue(c) if c.settings.kind == QueueKind::Stream => {
                c.settings.partitions = self.dice.maybe(2, |dice| dice.between(1, 4));
            }
            Command::UpdateQueue(c) => {
                if let Some(queue) = model.queue(&c.namespace, &c.queue)
                    && (queue.stream.is_some() || self.wrong())
                {
                    let count = u64::from(queue.partition_count()) + self.dice.below(3) - 1;
                    c.changes.partitions = Some((count > 0).then_some(count));
                }
            }
            _ => {}
        }
    }

    /// Mostly a partition that exists, and an offset in it or just beside it.
    pub(super) fn place_in(&mut self, model: &Model, stream: &Queue) -> (u32, u64) {
        let count = stream.partition_count() + u32::from(self.wrong());
        let partition = self.dice.below(count.into()) as u32;
        let kept = model.stream(stream.id).partition(partition);
        (
            partition,
            self.dice
                .between(kept.start.saturating_sub(2), kept.end + 1),
        )
    }

    pub(super) fn produce(&mut self, model: &Model, stream: &Queue) -> Command {
        let (partition, _) = self.place_in(model, stream);
        Command::Produce(self.batch(model, stream, partition, None))
    }

    /// Mostly the next batch of this producer, or of any.
    pub(super) fn batch(
        &mut self,
        model: &Model,
        stream: &Queue,
        partition: u32,
        producer: Option<(UserId, ProducerEpoch)>,
    ) -> Produce {
        let mut count = self.dice.between(1, self.habits.batch) as u32;
        let mut sequence = BatchSequence {
            user: UserId(self.wrong().into()),
            producer: self.dice.below(2),
            epoch: 0,
            first_sequence: 0,
        };
        if sequence.producer == 1 && model.version >= 5 {
            // It got its id within the last minutes, so before some losses and after others.
            sequence.producer = (model.wall_now.0 >> 18 << 18) << BatchSequence::SERIAL_BITS;
        }
        if let Some((user, it)) = producer {
            (sequence.user, sequence.producer, sequence.epoch) = (user, it.id, it.epoch);
        }
        if let Some(row) = model
            .sequences
            .get(&sequence_key(stream.id, partition, sequence))
            .filter(|row| producer.is_none() || row.epoch == sequence.epoch)
        {
            let (any, last) = (
                self.dice.pick(&row.batches),
                row.batches[row.batches.len() - 1],
            );
            (sequence.epoch, sequence.first_sequence, count) = match self.dice.below(16) {
                0 => (row.epoch + 1, 0, count),
                1 => (row.epoch.saturating_sub(1), 0, count),
                2 => (row.epoch, any.first_sequence, count),
                3 | 4 => (row.epoch, any.first_sequence, any.count),
                _ => (
                    row.epoch,
                    last.first_sequence.wrapping_add(last.count),
                    count,
                ),
            };
        }
        sequence.first_sequence = sequence.first_sequence.wrapping_add(self.wrong().into());
        let is_newest = model.version >= COMPACTION;
        Produce {
            namespace: stream.namespace.clone(),
            stream: stream.name.clone(),
            partition,
            count,
            bytes: u64::from(count) * self.dice.between(1, 900),
            max_time_ms: (model.wall_now.0 + self.dice.below(20_000)).cast_signed() - 10_000,
            has_keys: !self.dice.one_in(3),
            lacks_key: is_newest && self.dice.one_in(10),
            only_tombstones: is_newest && self.dice.one_in(4),
            sequence: (producer.is_some() || !self.dice.one_in(4)).then_some(sequence),
            transaction: None,
        }
    }

    fn trim_partitions(&mut self, model: &Model, stream: &Queue) -> Command {
        Command::TrimPartitions(TrimPartitions {
            namespace: stream.namespace.clone(),
            stream: stream.name.clone(),
            starts: (0..self.dice.below(3))
                .map(|_| self.place_in(model, stream))
                .collect(),
        })
    }

    /// Mostly loads the keys at a group's position. A record gets the same key each time.
    fn batch_keys(&mut self, model: &Model, queue: &Queue) -> Command {
        let (stream, kept) = (queue.id, model.stream(queue.id));
        let any = Offset(
            self.dice
                .between(kept.first.0.saturating_sub(2), kept.end.0),
        );
        let count = self.dice.between(1, 3 * self.habits.batch);
        if self.dice.one_in(3) {
            return Command::UnloadKeys(UnloadKeys {
                stream,
                first: any,
                count: count as u32,
            });
        }
        let groups = model
            .groups_of(stream)
            .into_iter()
            .filter_map(|id| model.queues[&id].group);
        let first = *self
            .dice
            .pick(&Vec::from_iter(groups.map(|it| it.position).chain([any])));
        let keys = (first.0..first.0 + count).map(|at| (at % 5 > 0).then(|| KeyHash::new(at % 4)));
        Command::LoadKeys(LoadKeys {
            stream,
            first,
            keys: keys.collect(),
        })
    }
}
