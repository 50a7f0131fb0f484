//! Removes the oldest publishes of the partitions that have more than `max_partition_bytes`.
//!
//! The state knows only the size of a whole stream, so that a publish need not count for its partition. The leader adds up the new runs instead.

use std::collections::VecDeque;
use std::ops::Range;

use ticketrail_core::command::{RecordRange, RemovalCause};
use ticketrail_core::{PartitionRun, Position, QueueId, State};
use ticketrail_proto::error::Problem;
use tokio::task::consume_budget;

use super::removals::Removals;
use crate::log::Log;

/// A partition is removed in blocks of about this part of its limit, as Kafka removes whole segments.
const BLOCKS_PER_LIMIT: u64 = 64;
/// How many runs one hold of the state looks at.
const PAGE_RUNS: usize = 1_024;

/// What the leader has counted of one stream.
#[derive(Default)]
pub(super) struct PartitionSizes {
    basis: Basis,
    /// The stream's size and its readable end at the last look, unless that left something to do.
    seen: Option<(u64, u64)>,
    partitions: Vec<Blocks>,
}

/// The counts hold while none of this changes.
#[derive(Clone, Copy, Default, PartialEq)]
struct Basis {
    limit: u64,
    compacted: u64,
    deleted: u64,
}

#[derive(Default)]
struct Blocks {
    /// The first offset and the size of each, oldest first.
    all: VecDeque<(u64, u64)>,
    bytes: u64,
    /// The offset from which runs are not counted yet.
    next: u64,
    /// The publish of the last run that was counted.
    last: Option<Position>,
}

impl PartitionSizes {
    pub(super) async fn enforce(&mut self, log: &Log, stream: QueueId) -> Result<(), Problem> {
        let Some((basis, now, count)) = log.replica.with_state(|state| look(state, stream)) else {
            return Ok(());
        };
        if basis != self.basis {
            *self = Self {
                basis,
                ..Self::default()
            };
        }
        if now.0 <= basis.limit || self.seen == Some(now) {
            return Ok(());
        }
        self.partitions.resize_with(count as usize, Blocks::default);
        let mut removals = Removals::new(log, stream, RemovalCause::Retention);
        for (partition, blocks) in (0..).zip(&mut self.partitions) {
            let Some(view) = log.replica.with_state(|it| it.partition(stream, partition)) else {
                return Ok(());
            };
            blocks.forget_below(view.start);
            while let Some(runs) = page(log, stream, partition, blocks.next..view.stable_end).await
            {
                runs.iter().for_each(|run| blocks.add(run, basis.limit));
            }
            let (mut from, start) = (0, blocks.trim(basis.limit).unwrap_or(view.start));
            while let Some(runs) = page(log, stream, partition, from..start).await {
                for PartitionRun { offset, count, .. } in runs {
                    let range = RecordRange {
                        partition,
                        offset,
                        count,
                    };
                    removals.add(range).await?;
                    from = offset + u64::from(count);
                }
            }
        }
        removals.flush().await?;
        self.seen = (!removals.has_leftovers).then_some(now);
        Ok(())
    }
}

impl Blocks {
    /// Forgets the blocks that something else has cut or trimmed, also in part.
    fn forget_below(&mut self, start: u64) {
        while self.all.front().is_some_and(|(first, _)| *first < start) {
            self.drop_oldest();
        }
        self.next = self.next.max(start);
    }

    fn add(&mut self, run: &PartitionRun, limit: u64) {
        self.next = run.offset + u64::from(run.count);
        let Some(body) = run.body else {
            return;
        };
        let is_same_publish = self.last.replace(body.position) == Some(body.position);
        match self.all.back_mut() {
            Some((_, bytes)) if is_same_publish || *bytes < limit / BLOCKS_PER_LIMIT => {
                *bytes += run.bytes
            }
            _ => self.all.push_back((run.offset, run.bytes)),
        }
        self.bytes += run.bytes;
    }

    /// Drops the oldest blocks while the others reach the limit. Returns where the rest begins, unless it is below the limit.
    fn trim(&mut self, limit: u64) -> Option<u64> {
        while self
            .all
            .front()
            .is_some_and(|(_, bytes)| self.bytes - bytes >= limit)
        {
            self.drop_oldest();
        }
        let (first, _) = self.all.front().filter(|_| self.bytes >= limit)?;
        Some(*first)
    }

    fn drop_oldest(&mut self) {
        self.bytes -= self.all.pop_front().map_or(0, |(_, bytes)| bytes);
    }
}

/// Also returns the stream's size with its readable end, and the number of its partitions.
fn look(state: &State, stream: QueueId) -> Option<(Basis, (u64, u64), u32)> {
    let view = state.queue_by_id(stream)?;
    let basis = Basis {
        limit: view.settings.max_partition_bytes?,
        compacted: view.counters.compacted,
        deleted: view.counters.moved,
    };
    let now = (view.stream?.bytes, view.next_offset.0);
    Some((basis, now, state.partition_count(stream)))
}

async fn page(
    log: &Log,
    stream: QueueId,
    partition: u32,
    offsets: Range<u64>,
) -> Option<Vec<PartitionRun>> {
    consume_budget().await;
    let page =
        |state: &State| state.partition_runs(stream, partition, offsets, u64::MAX, PAGE_RUNS);
    Some(log.replica.with_state(page)).filter(|runs| !runs.is_empty())
}
