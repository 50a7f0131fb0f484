//! Lists a stream's messages with their partitions in the order of the stream, so that each entry of the log is read once.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::Range;

use ticketrail_core::{Offset, PartitionRun, QueueId};
use tokio::task::consume_budget;

use crate::log::Log;

/// How many runs the pages of all partitions have together, unless there are very many partitions.
const PAGED_RUNS: usize = 1_024;
const PAGE_RUNS_MIN: usize = 4;

/// Merges the partitions, each of which is read from the state a page at a time.
pub(super) struct Scan<'a> {
    log: &'a Log,
    stream: QueueId,
    end: Offset,
    page_runs: usize,
    pages: Vec<VecDeque<PartitionRun>>,
    /// The partitions that have more, by their next message.
    next: BinaryHeap<Reverse<(Offset, u32)>>,
}

impl<'a> Scan<'a> {
    pub(super) async fn new(log: &'a Log, stream: QueueId, offsets: Range<Offset>) -> Self {
        let count = log.replica.with_state(|it| it.partition_count(stream));
        let mut scan = Self {
            log,
            stream,
            end: offsets.end,
            page_runs: (PAGED_RUNS / count.max(1) as usize).max(PAGE_RUNS_MIN),
            pages: vec![VecDeque::new(); count as usize],
            next: BinaryHeap::new(),
        };
        for partition in 0..count {
            let from = match offsets.start {
                // That includes trimmed messages which a group's lease has kept in the stream.
                Offset(0) => Some(0),
                start => {
                    (log.replica).with_state(|it| it.partition_offset(stream, partition, start))
                }
            };
            scan.go_on(partition, from.unwrap_or(u64::MAX));
            consume_budget().await;
        }
        scan
    }

    /// The next run, with its partition.
    pub(super) async fn next(&mut self) -> Option<(u32, PartitionRun)> {
        consume_budget().await;
        let Reverse((_, partition)) = self.next.pop()?;
        let mut run = self.pages[partition as usize].pop_front()?;
        self.go_on(partition, run.offset + u64::from(run.count));
        let left = self.end.0 - run.stream_offset.0;
        run.count = run.count.min(left.try_into().unwrap_or(u32::MAX));
        Some((partition, run))
    }

    fn go_on(&mut self, partition: u32, from: u64) {
        let page = &mut self.pages[partition as usize];
        if page.is_empty() {
            page.extend(self.log.replica.with_state(|state| {
                state.partition_runs(
                    self.stream,
                    partition,
                    from..u64::MAX,
                    u64::MAX,
                    self.page_runs,
                )
            }));
        }
        if let Some(run) = page.front().filter(|run| run.stream_offset < self.end) {
            self.next.push(Reverse((run.stream_offset, partition)));
        }
    }
}
