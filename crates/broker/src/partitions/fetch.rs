//! Fetches the records of many partitions at once, from this node's own state and disk. It writes nothing to the log.
//!
//! Records need no read barrier, since no committed entry is taken back. The news that something is missing, or that a partition ends here,
//! does: from a node that lags, it would make a consumer skip or repeat records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use ticketrail_core::{PartitionRun, PartitionView, QueueId, Right, State};
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, sleep_until};

use super::assemble::{Assembly, Planned};
use super::{PartitionRef, out_of_range};
use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::hub::queue_signal::QueueSignal;
use crate::input::limits::ANSWER_BYTES_MAX;
use crate::log::submit::not_proposed;
use crate::overload::{Bound, Share};

/// The batches and publishes that one answer reads, unless it has more partitions.
const RUNS_MAX: usize = 4_096;
/// How often a partition is asked for that many more, while all are deleted.
const GAP_PAGES_MAX: usize = 16;
/// After how many reads of an index's pages a plan takes no further partition, since it holds the state meanwhile.
const PAGE_READS_MAX: u64 = 32;
/// How often a fetch that has some records looks whether it has `bytes_min`.
const RECOUNT_EVERY: Duration = Duration::from_millis(5);

/// A request for records.
#[derive(Clone, Debug)]
pub struct Fetch<'a> {
    /// What to read.
    pub partitions: Vec<FetchFrom<'a>>,
    /// The bytes for which the fetch waits.
    pub bytes_min: usize,
    /// The size of all records. Only the first batch may exceed it.
    pub bytes_max: usize,
    /// How long it waits.
    pub wait: Duration,
    /// Whether to stop at a partition's first record whose transaction has not ended.
    pub only_committed: bool,
    /// Whether the client skips a transaction's marker, which takes it past a gap at a partition's end.
    pub skips_markers: bool,
    /// What the batches tell as their leader epoch.
    pub leader_epoch: i32,
}

impl Fetch<'_> {
    /// Where a partition ends for this client.
    fn end_of(&self, view: &PartitionView) -> u64 {
        match self.only_committed {
            true => view.stable_end,
            false => view.end,
        }
    }
}

/// Where a fetch reads one partition.
#[derive(Clone, Copy, Debug)]
pub struct FetchFrom<'a> {
    /// The partition.
    pub partition: PartitionRef<'a>,
    /// The first offset that is wanted. Its batch may begin earlier.
    pub offset: u64,
    /// The size of this partition's records. Only its first batch may exceed it.
    pub bytes_max: usize,
}

/// The answer to a fetch.
#[derive(Debug)]
pub struct Fetched {
    /// The partitions, in the order of the request.
    pub partitions: Vec<Result<PartitionRecords, Problem>>,
    /// The records' permit from the memory budget. Hold it until the client has them.
    pub share: Option<Share>,
}

/// What a fetch has read of one partition.
#[derive(Clone, Debug)]
pub struct PartitionRecords {
    /// The offsets that the partition keeps.
    pub view: PartitionView,
    /// Whole record batches.
    pub batches: Bytes,
}

struct Plan {
    partitions: Vec<Result<(QueueId, PartitionView), Problem>>,
    runs: Vec<Planned>,
    /// The ends of the gaps that get a marker after those, by the index of the partition.
    gap_ends: BTreeMap<usize, u64>,
    /// Whether waiting for more records would not help.
    is_enough: bool,
}

impl Plan {
    fn has_error(&self) -> bool {
        self.partitions.iter().any(Result::is_err)
    }
}

impl AuthorizedBroker {
    /// Reads records from partitions, on whose streams the caller needs `peek`.
    ///
    /// # Errors
    /// No leader in time; overloaded by other answers or waiting calls. Other errors are those of single partitions.
    pub async fn fetch(&self, request: &Fetch<'_>, deadline: Instant) -> Result<Fetched, Problem> {
        let until = deadline.min(Instant::now() + request.wait);
        let mut plan = self.plan_fetch(request, false);
        let found = request.partitions.iter().zip(&plan.partitions);
        for (FetchFrom { partition, .. }, _) in found.filter(|it| it.1.is_ok()) {
            self.usage().polls(partition.namespace, partition.stream);
        }
        if !plan.is_enough && !plan.has_error() && !request.wait.is_zero() {
            let first = request.partitions.first();
            let holder = self.holder(first.map_or("", |from| from.partition.namespace));
            let _slot = self.admission().hold(Bound::LongPolls, holder, 1)?;
            plan = self.wait_for_records(request, &plan, until).await;
        }
        let is_missing = |(found, from): (&Result<(_, PartitionView), _>, &FetchFrom<'_>)| {
            !found
                .as_ref()
                .is_ok_and(|(_, view)| from.offset < request.end_of(view))
        };
        if plan
            .partitions
            .iter()
            .zip(&request.partitions)
            .any(is_missing)
        {
            self.log().read_barrier(deadline).await?;
            plan = self.plan_fetch(request, true);
        }
        let (mut read, share) = match plan.runs.is_empty() && plan.gap_ends.is_empty() {
            true => (BTreeMap::new(), None),
            false => Assembly::read(self, request, plan.runs, &plan.gap_ends, deadline).await?,
        };
        let partitions = plan.partitions.into_iter().enumerate().map(|(k, found)| {
            let batches = read.remove(&k).transpose()?.unwrap_or_default();
            found.map(|(_, view)| PartitionRecords { view, batches })
        });
        Ok(Fetched {
            partitions: partitions.collect(),
            share,
        })
    }

    async fn wait_for_records(&self, request: &Fetch<'_>, plan: &Plan, until: Instant) -> Plan {
        let streams: BTreeSet<QueueId> = plan
            .partitions
            .iter()
            .flatten()
            .map(|(id, _)| *id)
            .collect();
        let signal = |(k, stream)| match k {
            0 => QueueSignal::of(&self.log().hub, stream),
            _ => QueueSignal::second(&self.log().hub, stream),
        };
        let signals: Vec<_> = streams.into_iter().enumerate().map(signal).collect();
        loop {
            let mut notified: FuturesUnordered<_> =
                signals.iter().map(QueueSignal::notified).collect();
            let plan = self.plan_fetch(request, false);
            if plan.is_enough || plan.has_error() || Instant::now() >= until {
                return plan;
            }
            if !plan.runs.is_empty() {
                sleep_until(until.min(Instant::now() + RECOUNT_EVERY)).await;
            }
            tokio::select! {
                biased;
                Some(()) = notified.next() => {}
                () = sleep_until(until) => {}
            }
        }
    }

    /// Unless this node `is_current`, a missing right is not recorded, and its error is only a reason to plan again.
    fn plan_fetch(&self, request: &Fetch<'_>, is_current: bool) -> Plan {
        let of_one_stream = request
            .partitions
            .chunk_by(|one, next| one.partition.stream == next.partition.stream);
        let rights = of_one_stream.flat_map(|all| {
            let resource = Resource::name(all[0].partition.namespace, all[0].partition.stream);
            let right = match is_current || self.caller().may(Right::Peek, resource) {
                true => self.caller().check(Right::Peek, resource),
                false => Err(not_proposed()),
            };
            std::iter::repeat_n(right, all.len())
        });
        let (rights, turn) = (rights.collect::<Vec<_>>(), self.broker().random() as usize);
        self.replica().with_state(|state| {
            let partitions = request.partitions.iter().zip(rights).map(|(from, right)| {
                right?;
                let found = from.partition.find(state).and_then(|(id, view)| {
                    (view.start..=view.end)
                        .contains(&from.offset)
                        .then_some((id, view))
                        .ok_or_else(|| out_of_range(view))
                });
                found.map_err(|rejection| Problem::from(&rejection))
            });
            let mut plan = Plan {
                partitions: partitions.collect(),
                runs: Vec::new(),
                gap_ends: BTreeMap::new(),
                is_enough: false,
            };
            let reads_max = self.replica().page_reads() + PAGE_READS_MAX;
            let is_spent = || self.replica().page_reads() >= reads_max;
            choose_runs(state, request, turn, is_spent, &mut plan);
            plan
        })
    }
}

/// Gives each partition that has records an equal part of the answer. So they stay close in the log, and one read of the disk serves all.
/// If not even their first batches fit, or the plan `is_spent` before the last, `turn` decides which come first, so that none starves.
fn choose_runs(
    state: &State,
    request: &Fetch<'_>,
    turn: usize,
    is_spent: impl Fn() -> bool,
    plan: &mut Plan,
) {
    let found = plan
        .partitions
        .iter()
        .enumerate()
        .filter_map(|(k, found)| Some((k, *found.as_ref().ok()?)));
    let mut filled: Vec<_> = found
        .filter(|(k, (_, view))| request.partitions[*k].offset < request.end_of(view))
        .collect();
    let (count, bytes_max) = (filled.len(), request.bytes_max.min(ANSWER_BYTES_MAX));
    filled.rotate_left(turn % count.max(1));
    let mut bytes = 0;
    for (before, (slot, (stream, view))) in filled.into_iter().enumerate() {
        let from = &request.partitions[slot];
        let part = from
            .bytes_max
            .min(bytes_max.saturating_sub(bytes) / (count - before));
        let (partition, runs_max) = (from.partition.partition, RUNS_MAX.div_ceil(count));
        let end = request.end_of(&view);
        let page = |at, max| state.partition_runs(stream, partition, at..end, part as u64, max);
        // The offset up to which nothing is left out but gaps, if the page is the last that is sent.
        let reach = |runs: &[PartitionRun]| match runs.last().map(end_of) {
            Some(next) if next < end && !page(next, 1).is_empty() => next,
            _ => end,
        };
        let mut runs = page(from.offset, runs_max);
        let mut reached = reach(&runs);
        for _ in 0..GAP_PAGES_MAX {
            if reached == end || !runs.iter().all(is_deleted) {
                break;
            }
            runs = page(reached, RUNS_MAX);
            reached = reach(&runs);
        }
        runs.retain(|run| !is_deleted(run));
        // Some clients take a marker for a record. So a gap gets one only where no record can take the consumer past it.
        let mut needs_marker = match reached < end {
            true => runs.is_empty(),
            false => request.skips_markers && runs.last().is_none_or(|last| end_of(last) < end),
        };
        plan.is_enough |= reached < end || needs_marker;
        bytes += runs.iter().map(|run| run.bytes as usize).sum::<usize>();
        // The answer is filled in the order of the log, so an excess would always be cut from the partition with the newest records.
        if bytes > bytes_max && plan.runs.len() + runs.len() > 1 && runs.pop().is_some() {
            needs_marker = false;
        }
        plan.gap_ends
            .extend(needs_marker.then_some((slot, reached)));
        plan.runs
            .extend(runs.into_iter().map(|run| Planned { slot, stream, run }));
        if bytes >= bytes_max || is_spent() {
            plan.is_enough = true;
            break;
        }
    }
    plan.is_enough |= bytes >= request.bytes_min.min(bytes_max.max(1));
}

fn end_of(run: &PartitionRun) -> u64 {
    run.offset + u64::from(run.count)
}

fn is_deleted(run: &PartitionRun) -> bool {
    run.body.is_none()
}
