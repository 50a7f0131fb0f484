//! `Produce`, `TrimPartitions`, `LoadKeys` and `UnloadKeys`. The tests are in `stories/partitions.rs` and `stories/batch_keys.rs`.

use super::trim::counted;
use super::{Answer, check, check_places};
use alloc::sync::Arc;

use crate::command::{Allowance, InTransaction, LoadKeys, Produce, TrimPartitions, UnloadKeys};
use crate::data::id::{BodyRef, Position, QueueId};
use crate::data::limits::BATCH_RECORDS_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::partitions::{SequenceKey, SequencedBatch};
use crate::data::row::Run;
use crate::data::transactional::{ProducerEpoch, TransactionalId, TransactionalRefusal, Written};
use crate::messages::store::Source;
use crate::state::State;

impl State {
    pub(super) fn produce(&mut self, position: Position, command: &Produce) -> Answer {
        let &Produce {
            partition,
            count,
            bytes,
            ..
        } = command;
        check(
            (1..=BATCH_RECORDS_MAX).contains(&count),
            "count",
            "be 1 to 250,000",
        )?;
        let (stream, kept) =
            self.find_partitions(&command.namespace, &command.stream, [partition])?;
        let claim = command.sequence.map(|claim| {
            (
                SequenceKey {
                    stream,
                    partition,
                    user: claim.user,
                    producer: claim.producer,
                },
                claim,
            )
        });
        let transactional = self.transactional_of(command)?;
        let now = self.context.wall_now;
        let queue = self.queues.get(&stream).ok_or(Rejection::MessageNotFound)?;
        let (created_at, is_compacted) = (queue.created_at, queue.settings.compact);
        if let Some((key, claim)) = claim
            && let Some(offset) = self.sequences.check(key, &claim, count, created_at, now)?
        {
            if let Some(id) = &transactional
                && self.is_other_batch(id, (stream, kept), offset, command)
            {
                let sequence = claim.first_sequence.into();
                return Err(Rejection::SequenceReused { sequence });
            }
            return Ok(Outcome::Produced {
                offset,
                duplicate: true,
            });
        }
        let written = transactional
            .as_ref()
            .map(|id| self.written(id, (stream, partition)));
        let written = written.transpose()?.flatten();
        if is_compacted && command.lacks_key {
            let stream = command.stream.clone();
            return Err(Rejection::KeyRequired { stream });
        }
        let allowance = match is_compacted && command.only_tombstones {
            true => Allowance::Half,
            false => Allowance::None,
        };
        if let Err(refusal) = self.check_byte_quota(&command.namespace, bytes, allowance) {
            if let Some((key, claim)) = claim {
                self.sequences.expect(key, &claim, &self.context);
            }
            return Err(refusal);
        }
        let run = Run {
            count,
            first_message_id: self.take_ids(count),
            body: BodyRef { position, item: 0 },
            published_at: now,
            bytes,
            shared: false,
        };
        let transaction = transactional.map(|id| {
            let begun = || self.begin_writing(Arc::new(id), (stream, partition), kept);
            written.unwrap_or_else(begun).first
        });
        let (queue, context) = self.change(stream).ok_or(Rejection::MessageNotFound)?;
        let offset = queue.keep_batch(kept, run, command, transaction, context);
        if let Some((key, claim)) = claim {
            let batch = SequencedBatch {
                first_sequence: claim.first_sequence,
                count,
                offset,
            };
            self.sequences
                .remember(key, claim.epoch, batch, &self.context);
        }
        Ok(Outcome::Produced {
            offset,
            duplicate: false,
        })
    }

    /// The transactional id of a batch, if its producer is the current one.
    fn transactional_of(&self, command: &Produce) -> Result<Option<TransactionalId>, Rejection> {
        let Some(InTransaction { name, sent_after }) = &command.transaction else {
            return Ok(None);
        };
        let claim = (command.sequence).ok_or(TransactionalRefusal::UnknownProducer)?;
        let id = TransactionalId {
            namespace: command.namespace.clone(),
            user: claim.user,
            name: name.clone(),
        };
        let producer = ProducerEpoch {
            id: claim.producer,
            epoch: claim.epoch,
        };
        if *sent_after < self.transactionals.of(&id, producer)?.aborted_at {
            return Err(TransactionalRefusal::OldRequest.into());
        }
        Ok(Some(id))
    }

    /// Whether a batch only looks like a duplicate of the one at `offset`: see [`InTransaction`].
    fn is_other_batch(
        &self,
        id: &TransactionalId,
        (stream, kept): (QueueId, Source),
        offset: u64,
        command: &Produce,
    ) -> bool {
        let row = self.transactional(id).filter(|row| row.aborted_at > 0);
        row.and_then(|row| row.open()).is_some_and(|open| {
            let written = open.partitions.get(&(stream, command.partition));
            let stored = (self.context.messages[kept].pieces(command.partition, offset)).next();
            written
                .copied()
                .flatten()
                .is_none_or(|it| offset < it.first)
                || stored.is_none_or(|it| it.max_time_ms != command.max_time_ms)
        })
    }

    /// What the open transaction has written to one of its partitions.
    fn written(
        &self,
        id: &TransactionalId,
        at: (QueueId, u32),
    ) -> Result<Option<Written>, TransactionalRefusal> {
        let open = self.transactional(id).and_then(|row| row.open());
        let added = open
            .ok_or(TransactionalRefusal::NotOpen)?
            .partitions
            .get(&at);
        added.copied().ok_or(TransactionalRefusal::NotAdded)
    }

    /// Stops readers at the batch that a transaction is about to write as its first in a partition.
    fn begin_writing(
        &mut self,
        id: Arc<TransactionalId>,
        at: (QueueId, u32),
        kept: Source,
    ) -> Written {
        let messages = &mut self.context.messages[kept];
        let written = Written {
            first: messages.partition_end(at.1),
            stream_offset: messages.next_offset,
            ..Written::default()
        };
        messages.hold_back(at.1, written);
        // No index of the transactions depends on this.
        let row = self.transactionals.rows.get_mut(&id);
        if let Some(transaction) = row.and_then(|row| row.transaction.as_deref_mut()) {
            transaction.partitions.insert(at, Some(written));
        }
        written
    }

    pub(super) fn trim_partitions(&mut self, command: &TrimPartitions) -> Answer {
        check_places("starts", command.starts.len())?;
        let partitions = command.starts.iter().map(|(partition, _)| *partition);
        let (id, kept) = self.find_partitions(&command.namespace, &command.stream, partitions)?;
        let (queue, context) = self.change(id).ok_or(Rejection::MessageNotFound)?;
        let messages = &mut context.messages[kept];
        for &(partition, start) in &command.starts {
            messages.trim(partition, start);
        }
        let first_kept =
            |partition| messages.stream_offset(partition, messages.partition(partition).start);
        let oldest = (0..queue.settings.partition_count())
            .filter_map(first_kept)
            .min();
        let below = oldest.unwrap_or(messages.next_offset);
        Ok(counted(queue.purge_below(below, context)))
    }

    pub(super) fn load_keys(&mut self, command: &LoadKeys) -> Answer {
        check_places("keys", command.keys.len())?;
        self.load_keys_of(command.stream, command.first, &command.keys);
        Ok(Outcome::Done)
    }

    pub(super) fn unload_keys(&mut self, command: &UnloadKeys) -> Answer {
        check_places("count", command.count as usize)?;
        if let Some(kept) = self
            .queues
            .get(&command.stream)
            .and_then(|queue| queue.kept)
        {
            let first = command.first.max(self.context.messages[kept].first_offset);
            let end = command.first.plus(command.count.into());
            if !self.has_exception_in(command.stream, first, end) {
                self.context.messages.unload_keys(kept, first, end);
                self.context.dirty.insert(command.stream);
            }
        }
        Ok(Outcome::Done)
    }

    /// Finds a stream that has all these partitions.
    pub(super) fn find_partitions(
        &self,
        namespace: &str,
        stream: &str,
        partitions: impl IntoIterator<Item = u32>,
    ) -> Result<(QueueId, Source), Rejection> {
        let (id, kept) = self.find_stream(namespace, stream)?;
        let count = self.partition_count(id);
        match partitions.into_iter().find(|partition| *partition >= count) {
            Some(partition) => Err(Rejection::PartitionNotFound {
                stream: stream.into(),
                partition,
            }),
            None => Ok((id, kept)),
        }
    }

    fn check_byte_quota(
        &self,
        name: &str,
        bytes: u64,
        allowance: Allowance,
    ) -> Result<(), Rejection> {
        let namespace = self.find_namespace(name)?;
        let limit = namespace.row.quota.max_bytes;
        if limit == 0
            || self.bytes_in(namespace) + u128::from(bytes) <= namespace.bytes_max(allowance)
        {
            return Ok(());
        }
        Err(Rejection::QuotaFull {
            namespace: name.into(),
            limit,
            never_fits: bytes > limit,
        })
    }
}
