//! Tells the invariants of Kafka's transactions and of compaction what the committed log does.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ticketrail_core::command::{
    AddPositions, AddToTransaction, EndTransaction, InitTransactional, Produce,
};
use ticketrail_core::{Command, Offset, Outcome, State, join_group};
use ticketrail_proto::batch::{Batch, BatchError, UNPACKED_BYTES_MAX};
use ticketrail_proto::stored::decode_bodies;
use ticketrail_raft::AppliedEntry;

use super::clients::transfers::{BALANCES, JOURNAL, NAMESPACE, PARTITIONS};
use super::counts::Counts;
use super::invariants::{Committed, Violation, Writes, Written};

/// A request tells its transaction by its serial, a record by its time, and a position by its metadata.
#[derive(Default)]
pub(crate) struct TransferRecord {
    pub(crate) records: Committed,
    /// The records as messages, by the index and the place of their batch.
    messages: BTreeMap<(u64, u32), Vec<Bytes>>,
    readable_ends: [Offset; 2],
    /// Connections whose request was accepted. Each has only one, which the log may have twice.
    accepted: BTreeSet<u64>,
    last_commits: BTreeMap<String, u64>,
}

impl TransferRecord {
    /// An entry is applied for the first time anywhere.
    pub(crate) fn committed(
        &mut self,
        state: &State,
        applied: &AppliedEntry<'_>,
        (writes, counts): (&mut Writes, &mut Counts),
    ) -> Result<(), Violation> {
        let commands = applied.entry.commands.iter().zip(applied.outcomes);
        for (place, (command, outcome)) in (0..).zip(commands) {
            match (command, outcome) {
                (Command::Produce(produce), Outcome::Produced { offset, duplicate })
                    if produce.namespace == NAMESPACE && !duplicate =>
                {
                    self.produced(applied, place, produce, *offset)?;
                }
                _ => self.requested(command, outcome, counts)?,
            }
        }
        let removes = |command: &Command| matches!(command, Command::RemoveRecords(_));
        if applied.entry.commands.iter().any(removes) {
            self.check_compacted(state, counts)?;
        }
        self.note_readable(state, writes, counts)?;
        self.check_positions(state)
    }

    fn requested(
        &mut self,
        command: &Command,
        outcome: &Outcome,
        counts: &mut Counts,
    ) -> Result<(), Violation> {
        let (Command::InitTransactional(InitTransactional { id, origin, .. })
        | Command::AddToTransaction(AddToTransaction { id, origin, .. })
        | Command::AddPositions(AddPositions { id, origin, .. })
        | Command::EndTransaction(EndTransaction { id, origin, .. })) = command
        else {
            return Ok(());
        };
        if matches!(outcome, Outcome::Rejected(_)) || !self.accepted.insert(origin.connection) {
            counts.late_requests += u64::from(self.records.is_late(&id.name, origin.serial));
            return Ok(());
        }
        self.records.accepted(&id.name, origin.serial)?;
        if matches!(command, Command::EndTransaction(end) if end.commits) {
            counts.kafka_commits += u64::from(self.records.commit(origin.serial)?);
            self.last_commits.insert(id.name.clone(), origin.serial);
        }
        Ok(())
    }

    fn produced(
        &mut self,
        applied: &AppliedEntry<'_>,
        place: u32,
        produce: &Produce,
        offset: u64,
    ) -> Result<(), Violation> {
        let name = produce.transaction.as_ref().map(|it| it.name.as_str());
        let name = name.ok_or("a batch has lost its transaction")?;
        self.records.accepted(name, produce.max_time_ms as u64)?;
        let bodies = decode_bodies(applied.payload.clone()).map_err(|error| error.to_string())?;
        let (_, batch) = bodies.batch(place).ok_or("a batch has no body")?;
        let stream = match produce.stream.as_str() {
            BALANCES => BALANCES,
            _ => JOURNAL,
        };
        for (offset, record) in records_of(&batch, offset).map_err(|error| error.to_string())? {
            self.records
                .stored((stream, produce.partition), offset, record);
        }
        let records = batch.unpack(UNPACKED_BYTES_MAX);
        let messages = records.and_then(|records| records.messages());
        let messages = messages.map_err(|error| error.to_string())?;
        self.messages.insert((applied.index, place), messages);
        Ok(())
    }

    /// The state tells the id of a record only once readers may get it.
    fn note_readable(
        &mut self,
        state: &State,
        writes: &mut Writes,
        counts: &mut Counts,
    ) -> Result<(), Violation> {
        (counts.records_aborted, counts.records_compacted) = (0, 0);
        for (name, end) in [JOURNAL, BALANCES].into_iter().zip(&mut self.readable_ends) {
            let Some(queue) = state.queue(NAMESPACE, name) else {
                continue;
            };
            for new in state.peek(queue.id, None, *end, usize::MAX) {
                let at = new.body.position;
                let batch = self.messages.get(&(at.index, at.place));
                let message = batch.and_then(|batch| batch.get(new.body.item as usize));
                let message = message.ok_or("a record is in no batch")?;
                writes.got_id(new.message_id, message.clone())?;
                *end = new.offset.plus(1);
            }
            counts.records_aborted += queue.stream.map_or(0, |stream| stream.aborted);
            counts.records_compacted += queue.counters.compacted;
        }
        Ok(())
    }

    fn check_compacted(&self, state: &State, counts: &mut Counts) -> Result<(), Violation> {
        let Ok(stream) = state.find_stream_id(NAMESPACE, BALANCES) else {
            return Ok(());
        };
        let mut gone = 0;
        for partition in 0..PARTITIONS {
            let runs = state.partition_runs(stream, partition, 0..u64::MAX, u64::MAX, usize::MAX);
            let kept = runs
                .iter()
                .flat_map(|run| run.offset..run.offset + u64::from(run.count));
            gone += self
                .records
                .check_kept((BALANCES, partition), &kept.collect())?;
        }
        counts.tombstones_gone = counts.tombstones_gone.max(gone);
        Ok(())
    }

    /// Each producer has a group of its own name, whose position is that of its last commit.
    fn check_positions(&self, state: &State) -> Result<(), Violation> {
        for (name, transaction) in &self.last_commits {
            let group = state.find_queue(NAMESPACE, &join_group(JOURNAL, name));
            let position = group.ok().and_then(|group| state.position(group, 0));
            if position.is_none_or(|it| it.metadata != transaction.to_string()) {
                return Err(format!(
                    "transaction {transaction} was committed last, and its group has {position:?}"
                ));
            }
        }
        Ok(())
    }
}

/// The records of a batch that begins at `first`, by offset.
pub(crate) fn records_of(batch: &Batch, first: u64) -> Result<BTreeMap<u64, Written>, BatchError> {
    let mut all = BTreeMap::new();
    batch.unpack(UNPACKED_BYTES_MAX)?.each(|record| {
        let written = Written {
            transaction: record.time_ms as u64,
            key: Bytes::copy_from_slice(record.key.unwrap_or_default()),
            value: record.value.map(Bytes::copy_from_slice),
        };
        all.insert(first + u64::from(record.item), written);
    })?;
    Ok(all)
}
