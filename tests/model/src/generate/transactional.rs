//! Transactional producers, which mostly take the next step of a transaction, and the leader's removals from streams.

use ticketrail_core::command::*;
use ticketrail_core::{
    GroupName, KeyHash, LastRequest, Offset, QueueChanges, QueueKind, QueueSettings,
    TransactionalId, TransactionalRow, UserId, limits,
};

use super::super::state::{Model, Queue};
use super::Generator;
use super::memberships::GROUPS;

const TIMEOUTS_MS: [u64; 5] = [
    1,
    5_000,
    30_000,
    120_000,
    limits::TRANSACTION_TIMEOUT_MS_MAX,
];

impl Generator {
    /// Gives streams the settings that let the leader remove messages.
    pub(super) fn add_cleaning(&mut self, model: &Model, command: &mut Command) {
        match command {
            Command::CreateQueue(c) if c.settings.kind == QueueKind::Stream || self.wrong() => {
                c.settings = c.settings.changed(&self.cleaning());
            }
            Command::Publish(c) if c.keys.is_empty() && !self.dice.one_in(4) => {
                let mut streams = model.queues.values();
                if streams.any(|it| it.settings.compact) {
                    let items = c.runs.iter().flat_map(|run| 0..run.count.min(1_001));
                    c.keys = items
                        .map(|_| Some(KeyHash::new(self.dice.below(4))))
                        .collect();
                }
            }
            Command::ChangePolicies(c) if self.dice.one_in(2) => {
                let mut queues = model.queues.values();
                if let Some(stream) = queues.rfind(|it| it.stream.is_some()) {
                    c.namespace.clone_from(&stream.namespace);
                    let policy = super::policies::for_streams(&mut self.dice);
                    c.set = vec![policy];
                }
            }
            _ => {}
        }
    }

    fn cleaning(&mut self) -> QueueChanges {
        let times = match self.wrong() {
            true => [0, limits::AGE_MS_MAX, limits::AGE_MS_MAX + 1],
            false => [1, 700, 5_000],
        };
        let dice = &mut self.dice;
        let mut time = || dice.maybe(2, |dice| dice.maybe(3, |dice| *dice.pick(&times)));
        QueueChanges {
            min_compaction_lag_ms: time(),
            max_compaction_lag_ms: time(),
            tombstone_retention_ms: time(),
            compact: Some(dice.one_in(2)),
            max_partition_bytes: Some(dice.maybe(2, |dice| dice.below(20) * 100)),
            ..QueueChanges::default()
        }
    }

    pub(super) fn remove_records(&mut self, model: &Model, queue: &Queue) -> Command {
        let QueueSettings {
            compact,
            max_partition_bytes,
            ..
        } = queue.settings;
        let can_remove = compact || max_partition_bytes.is_some();
        if self.dice.one_in(if can_remove { 20 } else { 2 }) {
            return Command::UpdateQueue(UpdateQueue {
                namespace: queue.namespace.clone(),
                queue: queue.name.clone(),
                changes: self.cleaning(),
                revision: None,
            });
        }
        let stream = model.stream(queue.id);
        if self.dice.one_in(8) {
            let revisit = stream.compacted.revisit.filter(|_| self.dice.one_in(2));
            return Command::NoteCompaction(NoteCompaction {
                stream: queue.id,
                below: Offset(self.dice.below(stream.end.0 + 3)),
                revisited: revisit.map(|(_, since)| since.plus_ms(self.wrong().into())),
                has_leftovers: self.dice.one_in(2),
            });
        }
        let mut ranges = Vec::from_iter((0..self.dice.between(1, 3)).map(|_| {
            let (partition, offset) = self.place_in(model, queue);
            let count = self.dice.between(1, self.habits.batch) as u32 - u32::from(self.wrong());
            RecordRange {
                partition,
                offset,
                count,
            }
        }));
        if !self.wrong() {
            ranges.sort();
            ranges.dedup_by(|next, one| {
                next.partition == one.partition && next.offset < one.offset + u64::from(one.count)
            });
        }
        let compacts = compact && (max_partition_bytes.is_none() || !self.dice.one_in(3));
        Command::RemoveRecords(RemoveRecords {
            stream: queue.id,
            cause: match compacts != self.wrong() {
                true => RemovalCause::Compaction,
                false => RemovalCause::Retention,
            },
            ranges,
        })
    }

    /// What meets gaps and the readable end: groups that lease, and Redis's trims and deletions.
    pub(super) fn reader(&mut self, model: &Model, queue: &Queue) -> Command {
        let (namespace, stream) = (queue.namespace.clone(), queue.name.clone());
        let groups = model
            .groups_of(queue.id)
            .into_iter()
            .map(|id| &model.queues[&id]);
        let groups = Vec::from_iter(groups.filter(|it| !it.has_positions()));
        match self.dice.below(16) {
            0..=7 if groups.is_empty() => self.create_group(model),
            0 | 1 => Command::SeekGroup(SeekGroup {
                name: self.dice.pick(&groups).name.clone(),
                to: self.position(model, &namespace, &stream),
                keeps_pending: self.dice.one_in(2),
                namespace,
            }),
            2..=5 => {
                let mut command = self.receive(model);
                if let Command::Receive(c) = &mut command {
                    (c.namespace, c.queue) = (namespace, self.dice.pick(&groups).name.clone());
                }
                command
            }
            6..=8 => self.settle(model),
            9 | 10 => Command::DeleteFromStream(DeleteFromStream {
                namespace,
                stream,
                messages: self.places_among(queue.kept()),
            }),
            11 => Command::TrimStream(TrimStream {
                namespace,
                stream,
                keep: match self.dice.one_in(2) {
                    true => Keep::Newest(self.dice.below(queue.kept().len() as u64 + 2)),
                    false => Keep::From(self.place_among(queue.kept())),
                },
                limit: self.dice.below(6),
            }),
            _ => self.produce(model, queue),
        }
    }

    pub(super) fn transactional(&mut self, model: &Model, stream: &Queue) -> Command {
        let id = TransactionalId {
            namespace: stream.namespace.clone(),
            user: UserId(self.wrong().into()),
            name: format!("writer {}", self.dice.below(self.habits.names.min(3))),
        };
        let Some(row) = model.transactionals.get(&id) else {
            return self.init_transactional(id, &TransactionalRow::default());
        };
        let mut producer = row.producer;
        if self.wrong() {
            producer = row.previous.unwrap_or(producer);
            producer.id += self.dice.below(2);
            producer.epoch += self.dice.below(2) as u32;
        }
        // Now and then it acts as if a transaction were open.
        let open = row.open().cloned();
        let open = open.or_else(|| self.dice.maybe(5, |_| Default::default()));
        let is_added = |(id, _): &&(_, u32)| *id == stream.id;
        let added = open.iter().flat_map(|it| it.partitions.keys());
        let added = Vec::from_iter(added.filter(is_added).map(|(_, number)| *number));
        match (self.dice.below(24), open) {
            (0, _) => self.init_transactional(id, row),
            (1, Some(open)) => Command::AbortTransaction(AbortTransaction {
                id,
                began_index: open.began_index + u64::from(self.wrong()),
            }),
            (2..=5, Some(_)) => Command::EndTransaction(EndTransaction {
                id,
                producer,
                origin: self.origin(row.last_request),
                commits: !self.dice.one_in(3),
            }),
            (6..=9, Some(_)) => self.add_positions(model, stream, id, row),
            (10..=21, Some(_)) if !added.is_empty() || self.wrong() => {
                let partition = match added.is_empty() || self.wrong() {
                    true => self.place_in(model, stream).0,
                    false => *self.dice.pick(&added),
                };
                let batch = self.batch(model, stream, partition, Some((id.user, producer)));
                let sent_after = row.aborted_at.saturating_sub(self.wrong().into());
                Command::Produce(Produce {
                    transaction: Some(InTransaction {
                        name: id.name,
                        sent_after,
                    }),
                    ..batch
                })
            }
            _ => Command::AddToTransaction(AddToTransaction {
                id,
                producer,
                origin: self.origin(row.last_request),
                partitions: [(
                    stream.name.clone(),
                    (0..self.dice.below(5))
                        .map(|_| self.place_in(model, stream).0)
                        .collect(),
                )]
                .into(),
                announces_positions: self.dice.one_in(2),
            }),
        }
    }

    fn init_transactional(&mut self, id: TransactionalId, row: &TransactionalRow) -> Command {
        let currents = [None, Some(row.producer), row.previous];
        Command::InitTransactional(InitTransactional {
            id,
            new_id: 2 + self.dice.below(1_000),
            current: *self.dice.pick(&currents),
            timeout_ms: *self.dice.pick(&TIMEOUTS_MS) + u64::from(self.wrong()),
            origin: self.origin(row.last_init),
        })
    }

    fn add_positions(
        &mut self,
        model: &Model,
        stream: &Queue,
        id: TransactionalId,
        row: &TransactionalRow,
    ) -> Command {
        let group = self.dice.pick(&GROUPS).to_string();
        let there = model
            .memberships
            .get(&GroupName::new(&id.namespace, &group));
        let member = there.filter(|_| self.dice.one_in(3));
        let streams = model.queues.values().filter(|it| {
            it.stream.is_some() && it.namespace == id.namespace && it.partition_count() < 100
        });
        let mut streams = Vec::from_iter(streams);
        streams.retain(|it| it.id == stream.id || self.dice.one_in(3));
        let positions = streams.into_iter().map(|stream| {
            let some = (0..self.dice.between(1, 2)).map(|_| self.new_position(model, stream));
            (stream.name.clone(), some.collect())
        });
        Command::AddPositions(AddPositions {
            positions: positions.collect(),
            id,
            producer: row.producer,
            origin: self.origin(row.last_positions),
            group,
            member: member.map(|there| self.member(there)),
            idle_expiry_ms: self.dice.maybe(3, |dice| *dice.pick(&TIMEOUTS_MS[1..])),
        })
    }

    /// Mostly a new request. The others are repeated or late, or come on a connection that began just before or after the last one.
    fn origin(&mut self, last: LastRequest) -> RequestOrigin {
        self.attempts += 1;
        let mut origin = RequestOrigin {
            connection: last.connection.max(1),
            connected_at: last.index,
            serial: self.attempts,
        };
        match self.dice.below(24) {
            0 => origin.serial = last.serial,
            1 => origin.serial = last.serial.saturating_sub(1),
            2 | 3 => {
                origin.connection += 1;
                origin.connected_at = last.index.saturating_sub(self.dice.below(2));
            }
            _ => {}
        }
        origin
    }
}
