//! Random commands that leave gaps in streams: compaction, the retention of partitions, and Kafka's transactions.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;
use super::streams::STREAMS;

const BATCH_RECORDS: u32 = 3;

impl Generator {
    pub(super) fn gaps(&mut self, state: &State) -> Command {
        let name = self.random.pick(&STREAMS).to_owned();
        let stream = state.find_stream_id("default", &name).unwrap_or(QueueId(0));
        let partition = self.number32(state.partition_count(stream).max(1).into());
        let kept = state.partition(stream, partition).unwrap_or_default();
        let offset = self.from(kept.start, kept.end - kept.start + 1);
        match self.random.below(20) {
            0 => Command::UpdateQueue(UpdateQueue {
                namespace: "default".into(),
                queue: name,
                changes: QueueChanges {
                    compact: Some(self.random.one_in(2)),
                    min_compaction_lag_ms: Some(self.random.one_in(4).then(|| self.number(3_000))),
                    max_partition_bytes: Some(self.random.one_in(2).then(|| self.number(9_000))),
                    ..QueueChanges::default()
                },
                revision: None,
            }),
            1 => Command::NoteCompaction(NoteCompaction {
                stream,
                below: Offset(self.number(200)),
                revisited: self.random.one_in(2).then(|| state.wall_now()),
                has_leftovers: self.random.one_in(2),
            }),
            2..=7 => Command::RemoveRecords(RemoveRecords {
                stream,
                cause: match self.random.one_in(4) {
                    true => RemovalCause::Retention,
                    false => RemovalCause::Compaction,
                },
                ranges: (0..=self.random.below(3))
                    .map(|k| RecordRange {
                        partition,
                        offset: offset.saturating_add(6 * k),
                        count: self.from32(1, 6),
                    })
                    .collect(),
            }),
            _ => self.transactional(state, name, (stream, partition), offset),
        }
    }

    /// Mostly what the id's producer may do next.
    fn transactional(
        &mut self,
        state: &State,
        stream: String,
        at: (QueueId, u32),
        offset: u64,
    ) -> Command {
        let id = TransactionalId {
            namespace: self.namespace(),
            user: UserId::ANONYMOUS,
            name: self.random.pick(&["x", "y"]).into(),
        };
        let row = state.transactional(&id).cloned().unwrap_or_default();
        let mut producer = row.producer;
        if self.random.one_in(20) {
            producer.epoch = self.number32(3);
        }
        let (index, partition) = (state.applied_index(), at.1);
        let origin = RequestOrigin {
            connection: self.from(1, 2),
            connected_at: if self.random.one_in(20) { 0 } else { index },
            serial: index,
        };
        let has_partition = row.open().is_some_and(|it| it.partitions.contains_key(&at));
        match self.random.below(20) {
            choice if choice == 0 || row.timeout_ms == 0 => {
                Command::InitTransactional(InitTransactional {
                    id,
                    new_id: index,
                    current: self.random.one_in(2).then_some(producer),
                    timeout_ms: self.number(60_000),
                    origin,
                })
            }
            1 => Command::AbortTransaction(AbortTransaction {
                id,
                began_index: row.open().map_or(0, |it| it.began_index),
            }),
            2..=5 => Command::EndTransaction(EndTransaction {
                id,
                producer,
                origin,
                commits: !self.random.one_in(3),
            }),
            6..=7 => Command::AddPositions(AddPositions {
                id,
                producer,
                origin,
                group: self.random.pick(&["k", "k", "g"]).into(),
                member: None,
                positions: [(
                    stream,
                    vec![NewPosition {
                        partition,
                        offset,
                        metadata: String::new(),
                        epoch: None,
                    }],
                )]
                .into(),
                idle_expiry_ms: self.random.one_in(3).then(|| self.number(60_000)),
            }),
            _ if has_partition => Command::Produce(Produce {
                namespace: id.namespace,
                stream,
                partition,
                count: BATCH_RECORDS,
                bytes: self.number(5_000),
                max_time_ms: self.number(1_000_000).cast_signed(),
                has_keys: self.random.one_in(4),
                lacks_key: false,
                only_tombstones: false,
                sequence: Some(BatchSequence {
                    user: id.user,
                    producer: producer.id,
                    epoch: producer.epoch,
                    first_sequence: self.next_sequence(producer, at),
                }),
                transaction: Some(InTransaction {
                    name: id.name,
                    sent_after: u64::MAX,
                }),
            }),
            _ => Command::AddToTransaction(AddToTransaction {
                id,
                producer,
                origin,
                partitions: [(stream, vec![partition])].into(),
                announces_positions: self.random.one_in(2),
            }),
        }
    }

    fn next_sequence(&mut self, producer: ProducerEpoch, at: (QueueId, u32)) -> u32 {
        let key = (producer.id, producer.epoch, at);
        let batches = self.batches_sent.entry(key).or_default();
        *batches += 1;
        (*batches - 1) * BATCH_RECORDS
    }
}
