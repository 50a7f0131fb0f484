//! Tells the invariants of the topic, which is a stream with partitions, what the committed log does.

use ticketrail_core::{Command, PartitionRun, QueueId, State, join_group};
use ticketrail_proto::batch::key_of;
use ticketrail_proto::stored::{decode_bodies, decode_message};
use ticketrail_raft::AppliedEntry;

use super::clients::topic::{NAMESPACE, PARTITIONS_MAX, TOPIC, readers};
use super::counts::Counts;
use super::invariants::{
    Batches, Generations, Partition, Positions, RecordKeys, Violation, Writes, message_at,
    positions_kept,
};

/// The invariants of the topic, which is never deleted.
#[derive(Default)]
pub(crate) struct TopicRecord {
    /// The number of partitions that was confirmed.
    pub(crate) partition_count: u32,
    pub(crate) partitions: [Partition; PARTITIONS_MAX as usize],
    pub(crate) batches: Batches,
    pub(crate) generations: Generations,
    pub(crate) keys: RecordKeys,
}

impl TopicRecord {
    /// An entry is applied for the first time anywhere. A trim never reaches the records of its own entry, so all are seen here.
    pub(crate) fn committed(
        &mut self,
        state: &State,
        applied: &AppliedEntry<'_>,
        (writes, counts): (&mut Writes, &mut Counts),
    ) -> Result<(), Violation> {
        let queue = state.queue(NAMESPACE, TOPIC);
        let Some((id, Some(stream))) = queue.map(|queue| (queue.id, queue.stream)) else {
            return Ok(());
        };
        let mut runs = Vec::new();
        for (number, partition) in (0..state.partition_count(id)).zip(&self.partitions) {
            let offsets = partition.end()..u64::MAX;
            let new = state.partition_runs(id, number, offsets, u64::MAX, usize::MAX);
            runs.extend(new.into_iter().map(|run| (number, run)));
        }
        runs.sort_by_key(|(_, run)| run.stream_offset);
        let at = |number: u32, what: Violation| {
            format!("partition {number} at entry {}: {what}", applied.index)
        };
        for (number, run) in runs {
            let stored = self.stored(state, applied, (id, number, run), writes, counts);
            stored.map_err(|what| at(number, what))?;
        }
        for (number, partition) in (0..).zip(&self.partitions) {
            let view = state.partition(id, number).unwrap_or_default();
            partition
                .check_view(partition.confirmed, view)
                .map_err(|what| at(number, what))?;
        }
        self.keys.cut(stream.first_offset);
        for command in &applied.entry.commands {
            if let Command::DeleteFromStream(delete) = command
                && delete.stream == TOPIC
            {
                for at in &delete.messages {
                    self.keys.deleted(at.offset);
                }
            }
        }

        let group = readers();
        self.generations.newest = state.membership(&group).map_or(0, |row| row.generation);
        let id = state.find_queue(NAMESPACE, &join_group(TOPIC, &group.name));
        let rows = id.into_iter().flat_map(|id| state.positions(id));
        let positions: Positions = rows.map(|(number, row)| (number, row.offset)).collect();
        positions_kept(&self.generations.confirmed, &positions)
            .map_err(|what| format!("entry {} takes a commit back: {what}", applied.index))
    }

    fn stored(
        &mut self,
        state: &State,
        applied: &AppliedEntry<'_>,
        (stream, partition, run): (QueueId, u32, PartitionRun),
        writes: &mut Writes,
        counts: &mut Counts,
    ) -> Result<(), Violation> {
        let bodies = decode_bodies(applied.payload.clone()).map_err(|error| error.to_string())?;
        let place = run.body.ok_or("new records are deleted")?.position.place;
        let batch = bodies.batch(place).map(|(_, batch)| batch);
        if let Some(batch) = &batch {
            counts.batches += 1;
            counts.batches_stored_again += u64::from(self.batches.stored(batch)?);
        }
        let mut values = Vec::new();
        for new in state.peek(stream, None, run.stream_offset, run.count as usize) {
            let bytes = message_at(&bodies, place, new.body.item).ok_or("a record has no body")?;
            let message = decode_message(bytes.clone()).map_err(|error| error.to_string())?;
            if batch.is_some() {
                writes.got_id(new.message_id, bytes)?;
            }
            self.keys
                .stored(new.offset, key_of(&message).unwrap_or_default());
            values.push(message.body);
        }
        self.partitions[partition as usize].stored(run.offset, values, batch)
    }
}
