//! Partitions, positions and members, held against the model.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ticketrail_core::{
    BodyRef, GroupName, Offset, PartitionRun, PartitionView, Row, RowKey, split_group,
};

use super::super::state::Queue;
use super::{Difference, Pair, equal, equal_in};

impl Pair {
    /// What is cheap enough for every entry.
    pub(super) fn compare_memberships(&self) -> Result<(), Difference> {
        for (name, group) in &self.model.memberships {
            equal_in(
                || format!("{name:?}"),
                &Some(&group.row),
                &self.core.membership(name),
            )?;
            let members = Vec::from_iter(group.members.iter().map(|(id, it)| (id.as_str(), it)));
            equal_in(
                || format!("members of {name:?}"),
                &members,
                &self.core.members(name).collect(),
            )?;
        }
        for queue in self.model.queues.values() {
            let model = Vec::from_iter(
                queue
                    .positions
                    .iter()
                    .map(|(partition, it)| (*partition, it)),
            );
            equal_in(
                || format!("positions of {}", queue.id),
                &model,
                &self.core.positions(queue.id).collect(),
            )?;
        }
        equal(
            "number of sequences",
            &self.model.sequences.len(),
            &self.core.sequences(),
        )
    }

    pub(super) fn compare_sequences(&self) -> Result<(), Difference> {
        if self.model.sequences.is_empty() {
            return Ok(());
        }
        let core = self.core.rows().into_iter().filter_map(|row| match row {
            (RowKey::Sequence(key), Row::Sequence(row)) => Some((key, row)),
            _ => None,
        });
        equal("sequences", &self.model.sequences, &core.collect())
    }

    /// The groups of a namespace that have members or positions.
    pub(super) fn compare_membership_names(&self, namespace: &str) -> Result<(), Difference> {
        let with_members = self
            .model
            .memberships
            .keys()
            .filter(|it| it.namespace == namespace);
        let mut groups = BTreeMap::from_iter(with_members.map(|it| (it.name.as_str(), Vec::new())));
        for queue in self
            .model
            .queues
            .values()
            .filter(|it| it.namespace == namespace && it.has_positions())
        {
            let (stream, name) = split_group(&queue.name);
            groups
                .entry(name.expect("it is a group"))
                .or_default()
                .push((stream, queue.id));
        }
        for (name, streams) in &groups {
            let core = self
                .core
                .streams_with_positions(&GroupName::new(namespace, name));
            equal("streams with positions", streams, &core.collect())?;
        }
        for after in groups.keys().copied().chain([""]) {
            let page = BTreeSet::from_iter(groups.keys().copied().filter(|it| *it > after).take(2));
            equal(
                "names of memberships",
                &page,
                &self.core.membership_names(namespace, after, 2),
            )?;
        }
        Ok(())
    }

    /// The partitions that ever had a message, and the last one.
    pub(super) fn compare_partitions(&self, queue: &Queue) -> Result<(), Difference> {
        let (stream, count) = (self.model.stream(queue.id), queue.partition_count());
        equal("partitions", &count, &self.core.partition_count(queue.id))?;
        equal(
            "partition beyond the last",
            &None,
            &self.core.partition(queue.id, count),
        )?;
        let young = stream.find(|m| !self.model.is_past_age(queue, m));
        for number in BTreeSet::from_iter(stream.partitions.keys().copied().chain([count - 1])) {
            let kept = stream.partition(number);
            let records = stream.untrimmed(number, 0..kept.end);
            let last_old = records.take_while(|(_, m)| m.offset < young).last();
            let (start, end) = (last_old.map_or(kept.start, |(at, _)| at + 1), kept.end);
            let what = || format!("partition {number} of {}", queue.id);
            equal_in(
                what,
                &Some(PartitionView { start, ..kept }),
                &self.core.partition(queue.id, number),
            )?;
            let middle = start.midpoint(end);
            for offsets in [start..end, start..middle, middle..end, end..end] {
                let compared = self
                    .compare_runs(queue, number, offsets.clone())
                    .and(self.compare_counts(queue, number, offsets.clone()))
                    .and(self.compare_times(queue, number, offsets.start));
                compared
                    .map_err(|difference| format!("{} at {offsets:?}: {difference}", what()))?;
            }
            self.compare_runs(queue, number, 0..u64::MAX)
                .map_err(|difference| format!("all of {}: {difference}", what()))?;
        }
        self.compare_keys_to_load(queue)
    }

    fn compare_counts(
        &self,
        queue: &Queue,
        number: u32,
        offsets: Range<u64>,
    ) -> Result<(), Difference> {
        let (stream, Range { start, end }) = (self.model.stream(queue.id), offsets.clone());
        let records = Vec::from_iter(stream.records(number, offsets).map(|(_, m)| m.offset));
        for core in [&self.core, &self.restored] {
            let count = core.count_in_partition(queue.id, number, start, end);
            equal("count", &(records.len() as u64), &count)?;
        }
        let some = records.first().into_iter().chain(records.last());
        for at in some.flat_map(|at| [*at, at.plus(1)]).chain([Offset(0)]) {
            let core = self.core.partition_offset(queue.id, number, at);
            equal_in(
                || format!("offset of {at:?}"),
                &Some(stream.in_partition(number, at)),
                &core,
            )?;
        }
        Ok(())
    }

    fn compare_runs(
        &self,
        queue: &Queue,
        number: u32,
        offsets: Range<u64>,
    ) -> Result<(), Difference> {
        let stream = self.model.stream(queue.id);
        let runs = |bytes_max, runs_max| {
            self.core
                .partition_runs(queue.id, number, offsets.clone(), bytes_max, runs_max)
        };
        let (all, mut messages) = (
            runs(u64::MAX, usize::MAX),
            stream.records(number, offsets.clone()),
        );
        let start = stream.partition(number).start;
        let mut bytes = 0_u64;
        for run in &all {
            let own = Vec::from_iter(messages.by_ref().take(run.count as usize));
            equal("length of a run", &own.len(), &(run.count as usize).max(1))?;
            for (k, (offset, m)) in (0..).zip(&own) {
                let body = (!stream.deleted.contains(&m.offset)).then_some(m.body);
                equal("message", &(*offset, m.offset, body), &nth(run, k))?;
                equal("time of a run", &m.published_at, &run.published_at)?;
            }
            let batch = stream.batch_of(run.stream_offset);
            equal("batch", &batch.is_some(), &run.is_batch)?;
            let intact = batch.filter(|it| {
                let end = run.stream_offset.plus(run.count.into());
                let untrimmed = run
                    .stream_offset
                    .0
                    .saturating_sub(run.offset.saturating_sub(start));
                let mut rest = (untrimmed.max(it.offsets.start.0)..end.0).map(Offset);
                end == it.offsets.end
                    && rest.all(|at| stream.message(at).is_some() && !stream.deleted.contains(&at))
            });
            equal_in(
                || format!("intact {run:?}"),
                &intact.is_some(),
                &run.is_intact,
            )?;
            if let Some(batch) = intact {
                equal("bytes of a batch", &batch.command.bytes, &run.bytes)?;
            }
            bytes = bytes.saturating_add(run.bytes);
        }
        if bytes < u64::MAX {
            equal("messages in no run", &messages.count(), &0)?;
        }
        equal("two runs", &all[..all.len().min(2)], &runs(u64::MAX, 2))?;
        let mut pages = all.split_inclusive(|run| run.body.is_some() && run.bytes > 0);
        equal(
            "runs for one byte",
            pages.next().unwrap_or_default(),
            &runs(1, usize::MAX),
        )
    }

    fn compare_times(&self, queue: &Queue, number: u32, from: u64) -> Result<(), Difference> {
        let stream = self.model.stream(queue.id);
        let records = Vec::from_iter(stream.records(number, from..u64::MAX));
        let times = Vec::from_iter(
            records
                .iter()
                .map(|(_, m)| match stream.batch_of(m.offset) {
                    Some(batch) => batch.command.max_time_ms,
                    None => i64::try_from(m.published_at.0).unwrap_or(i64::MAX),
                }),
        );
        let greatest = times.iter().copied().max();
        equal(
            "greatest time",
            &greatest,
            &self.core.partition_max_time_ms(queue.id, number, from),
        )?;
        let some = times
            .iter()
            .copied()
            .step_by(1 + times.len() / 4)
            .chain(greatest)
            .chain([i64::MIN]);
        for time in some.flat_map(|it| [it, it.saturating_add(1)]) {
            let model = times
                .iter()
                .position(|it| *it >= time)
                .map(|k| records[k].0);
            let core = self
                .core
                .partition_offset_at_time(queue.id, number, from, time);
            equal_in(|| format!("offset at {time}"), &model, &core)?;
        }
        Ok(())
    }

    /// If groups wait for keys, the leader is told to load the first one that they need. Otherwise they would wait for ever.
    fn compare_keys_to_load(&self, stream: &Queue) -> Result<(), Difference> {
        let groups = self
            .model
            .groups_of(stream.id)
            .into_iter()
            .map(|id| &self.model.queues[&id]);
        let next = groups.filter_map(|it| it.message(it.group?.position));
        let Some(first) = next.filter(|m| m.is_unloaded).min_by_key(|m| m.offset) else {
            return Ok(());
        };
        for core in [&self.core, &self.restored] {
            equal(
                "stream with batch keys",
                &true,
                &core.streams_with_batch_keys().any(|id| id == stream.id),
            )?;
            equal(
                "first key to load",
                &Some(first.body),
                &core.keys_to_load(stream.id).first().map(|run| run.body),
            )?;
        }
        Ok(())
    }
}

fn nth(run: &PartitionRun, k: u32) -> (u64, Offset, Option<BodyRef>) {
    let body = run.body.map(|first| BodyRef {
        item: first.item + k,
        ..first
    });
    (
        run.offset + u64::from(k),
        run.stream_offset.plus(k.into()),
        body,
    )
}
