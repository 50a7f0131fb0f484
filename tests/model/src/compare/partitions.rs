//! Partitions, positions and members, held against the model.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::{
    BodyRef, GroupName, Offset, PartitionRun, PartitionView, Row, RowKey, split_group,
};

use super::super::state::{Message, Queue};
use super::super::streams::Stream;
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
        let first = stream
            .kept
            .iter()
            .find(|m| !self.model.is_past_age(queue, m));
        for number in BTreeSet::from_iter(stream.partitions.keys().copied().chain([count - 1])) {
            let start = stream.in_partition(number, first.map_or(stream.end, |m| m.offset));
            let end = stream.partition(number).end;
            let what = || format!("partition {number} of {}", queue.id);
            equal_in(
                what,
                &Some(PartitionView { start, end }),
                &self.core.partition(queue.id, number),
            )?;
            for from in [start, start.midpoint(end), end] {
                let compared = self
                    .compare_runs(queue, number, from)
                    .and(self.compare_times(queue, number, from));
                compared.map_err(|difference| format!("{} from {from}: {difference}", what()))?;
            }
        }
        self.compare_keys_to_load(queue)
    }

    fn compare_runs(&self, queue: &Queue, number: u32, from: u64) -> Result<(), Difference> {
        let stream = self.model.stream(queue.id);
        let runs = |bytes_max, runs_max| {
            self.core
                .partition_runs(queue.id, number, from, bytes_max, runs_max)
        };
        let (all, mut messages) = (runs(u64::MAX, usize::MAX), messages(stream, number, from));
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
            let first = stream.rest_of(number, 0)[0];
            let whole = batch.filter(|it| {
                let mut deleted = stream.deleted.range(it.offsets.clone());
                deleted.all(|at| *at < first)
            });
            let end = run
                .is_batch
                .then(|| run.stream_offset.plus(run.count.into()));
            equal("end of a batch", &whole.map(|it| it.offsets.end), &end)?;
            if let Some(batch) = whole {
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
        let times = Vec::from_iter(messages(stream, number, from).map(|(_, m)| {
            match stream.batch_of(m.offset) {
                Some(batch) => batch.command.max_time_ms,
                None => i64::try_from(m.published_at.0).unwrap_or(i64::MAX),
            }
        }));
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
                .map(|k| from + k as u64);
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

/// A partition's messages with their offsets there.
fn messages(stream: &Stream, number: u32, from: u64) -> impl Iterator<Item = (u64, &Message)> {
    let rest = stream.rest_of(number, from).iter();
    (from..).zip(rest.map(|at| &stream.kept[(at.0 - stream.first().0) as usize]))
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
