//! The queues and groups between polls: what is remembered of each, and which of them have changed.

use std::collections::HashMap;
use std::mem::take;

use ticketrail_views::overview::{Overview, QueueRow};

use super::needs::{DelayMemory, GroupMemory, QueueMemory, StreamMemory};
use super::playground_label::is_played;
use super::row::Queue;

/// Caps the time counted between two polls. A longer gap means that the cluster's clock jumped, or that this machine was asleep.
const PASSED_MS_MAX: u64 = 15_000;

/// What is remembered of a work queue or a stream.
type Memory = (QueueMemory, StreamMemory, DelayMemory);

/// The queues and groups as of the last poll, keyed by incarnation (their unique id).
#[derive(Debug, Default)]
pub(super) struct Rows {
    queues: HashMap<u64, (Queue, Memory)>,
    groups: HashMap<u64, (Queue, GroupMemory)>,
    /// What the recorder remembers. The next poll takes that of its own rows, and drops the rest.
    recorded_queues: HashMap<u64, Memory>,
    recorded_groups: HashMap<u64, GroupMemory>,
}

/// What differs from the previous poll.
#[derive(Debug, Default)]
pub(super) struct Changed {
    pub(super) queues: Vec<Queue>,
    pub(super) groups: Vec<Queue>,
    /// The incarnations of the queues and groups that are gone.
    pub(super) gone: Vec<u64>,
}

impl Rows {
    /// Lets the next poll continue from what `recorder` has seen.
    pub(super) fn continue_from(&mut self, recorder: &Self) {
        for (id, (_, memory)) in &recorder.queues {
            self.recorded_queues.insert(*id, memory.clone());
        }
        for (id, (_, memory)) in &recorder.groups {
            self.recorded_groups.insert(*id, memory.clone());
        }
    }

    /// Records a poll made `passed_ms` after the previous one. Returns (all queues, all groups, the changes since that poll).
    pub(super) fn note(
        &mut self,
        mut seen: Overview,
        at: u64,
        passed_ms: u64,
    ) -> (Vec<Queue>, Vec<Queue>, Changed) {
        let mut before = take(self);
        let (mut queues, mut groups, mut changed) = (Vec::new(), Vec::new(), Changed::default());
        let (queue_rows, group_rows) = (take(&mut seen.queues), take(&mut seen.groups));
        // After a failed poll the rows are stale. Treating them as fresh would make the workers look stuck.
        let is_fresh = |row: &QueueRow| seen.is_current(&row.namespace);
        let watched_ms =
            |known: &Option<Queue>| known.as_ref().map_or(0, |_| passed_ms.min(PASSED_MS_MAX));

        let streams = queue_rows.iter().filter(|row| row.stream.is_some());
        let name = |row: &QueueRow| (row.namespace.clone(), row.name.clone());
        let streams: HashMap<_, _> = streams.map(|row| (name(row), row)).collect();
        for row in group_rows {
            let Some(&stream) = streams.get(&name(&row.row)) else {
                continue;
            };
            let (known, memory) = before.groups.remove(&row.row.incarnation).unzip();
            let memory = memory.or_else(|| before.recorded_groups.remove(&row.row.incarnation));
            let mut memory = memory.unwrap_or_default();
            let needs = match &known {
                _ if is_played(&stream.namespace, &stream.labels) => Vec::new(),
                Some(known) if !is_fresh(stream) => known.needs.clone(),
                _ => memory.note(&row, stream, at, watched_ms(&known)),
            };
            let group = Queue::of_group(row, stream, needs, at, passed_ms, known.as_ref());
            if known.as_ref() != Some(&group) {
                changed.groups.push(group.clone());
            }
            groups.push(group.clone());
            self.groups.insert(group.id, (group, memory));
        }

        for row in queue_rows {
            let (known, memory) = before.queues.remove(&row.incarnation).unzip();
            let memory = memory.or_else(|| before.recorded_queues.remove(&row.incarnation));
            let (mut of_queue, mut of_stream, mut of_delays) = memory.unwrap_or_default();
            let needs = match &known {
                _ if is_played(&row.namespace, &row.labels) => Vec::new(),
                Some(known) if !is_fresh(&row) => known.needs.clone(),
                _ if row.stream.is_some() => {
                    let free_bytes = least_free_bytes(&seen, &row.namespace);
                    let fills_disk = of_stream.note(&row, free_bytes, at).into_iter();
                    fills_disk.chain(of_delays.note(&row, at)).collect()
                }
                _ => of_queue.note(&row, at, watched_ms(&known)),
            };
            let queue = Queue::new(row, needs, at, passed_ms, known.as_ref());
            if known.as_ref() != Some(&queue) {
                changed.queues.push(queue.clone());
            }
            queues.push(queue.clone());
            self.queues
                .insert(queue.id, (queue, (of_queue, of_stream, of_delays)));
        }

        changed.gone.extend(before.queues.into_keys());
        changed.gone.extend(before.groups.into_keys());
        (queues, groups, changed)
    }
}

/// The free space of the fullest node that stores this namespace.
fn least_free_bytes(seen: &Overview, namespace: &str) -> Option<u64> {
    let mut shards = seen.shards.iter();
    let shard = shards.find(|it| it.namespaces.iter().any(|name| name == namespace));
    let nodes = seen.nodes_of(shard.map_or("", |it| &it.name));
    nodes.filter_map(|node| node.disk_free_bytes).min()
}
