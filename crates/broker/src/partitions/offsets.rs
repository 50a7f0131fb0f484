//! Finds offsets in partitions, also by the producers' times, and trims partitions.

use std::time::Duration;

use ticketrail_core::command::{DeleteFromStream, TrimPartitions};
use ticketrail_core::version::HIDDEN_TRIMS;
use ticketrail_core::{BodyRef, Command, PartitionRun, QueueId, Right, State};
use ticketrail_proto::batch::{Records, UNPACKED_BYTES_MAX};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, sleep};

use super::{PartitionRef, out_of_range};
use crate::access::Resource;
use crate::bodies::{NotRead, with_records};
use crate::broker::AuthorizedBroker;
use crate::runtime::half_way;

/// How often a trim looks whether the transactions that it waits for have ended.
const TRANSACTION_POLL: Duration = Duration::from_millis(20);

/// An offset that a client looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetQuery {
    /// The partition's start.
    Start,
    /// Its end.
    End,
    /// Its first record whose transaction has not ended, or else its end.
    StableEnd,
    /// The first record with this time or a later one, in ms since 1970.
    Time(i64),
    /// The first record with the greatest time.
    MaxTime,
}

/// The answer to an [`OffsetQuery`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundOffset {
    /// The offset.
    pub offset: u64,
    /// The record's time, for a query by time.
    pub time_ms: Option<i64>,
}

/// The offsets of partitions, with all records that were confirmed before [`AuthorizedBroker::offsets`] was called.
pub struct Offsets<'a> {
    broker: &'a AuthorizedBroker,
    deadline: Instant,
}

impl AuthorizedBroker {
    /// Waits until this node has caught up.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn offsets(&self, deadline: Instant) -> Result<Offsets<'_>, Problem> {
        self.log().read_barrier(deadline).await?;
        Ok(Offsets {
            broker: self,
            deadline,
        })
    }
}

impl Offsets<'_> {
    /// Finds an offset; `None` if no record has such a time.
    ///
    /// # Errors
    /// The caller may not watch the stream; no such partition; the disk is too slow or damaged.
    pub async fn find(
        &self,
        at: PartitionRef<'_>,
        query: OffsetQuery,
    ) -> Result<Option<FoundOffset>, Problem> {
        self.broker
            .caller()
            .check(Right::Watch, Resource::name(at.namespace, at.stream))?;
        let replica = self.broker.replica();
        let (stream, view) = replica
            .with_state(|state| at.find(state))
            .map_err(|missing| Problem::from(&missing))?;
        let plain = |offset| {
            Ok(Some(FoundOffset {
                offset,
                time_ms: None,
            }))
        };
        let found = match query {
            OffsetQuery::Start => return plain(view.start),
            OffsetQuery::End => return plain(view.end),
            OffsetQuery::StableEnd => return plain(view.stable_end),
            OffsetQuery::Time(time_ms) => self.find_time(stream, at.partition, time_ms).await,
            OffsetQuery::MaxTime => self.find_max_time(stream, at.partition, view.start).await,
        };
        found.map_err(NotRead::into_problem)
    }

    /// The newest leader epoch up to `epoch`, and the offset at which it ended; `None` if `epoch` has not begun.
    ///
    /// # Errors
    /// The caller may not watch the stream; no such partition.
    pub fn end_of_epoch(
        &self,
        at: PartitionRef<'_>,
        epoch: u32,
    ) -> Result<Option<(u32, u64)>, Problem> {
        self.broker
            .caller()
            .check(Right::Watch, Resource::name(at.namespace, at.stream))?;
        self.broker.replica().with_state(|state| {
            let (stream, _) = at.find(state).map_err(|missing| Problem::from(&missing))?;
            Ok(state.end_of_epoch(stream, at.partition, epoch))
        })
    }

    /// Removes the records before an offset from partitions of one stream; `None` stands for a partition's end. Returns their new starts.
    /// It first waits for the transactions that hold those records back, since the stream's readers could otherwise still get them.
    ///
    /// # Errors
    /// The caller lacks the `operate` right; no leader in time; outcome unknown. A single partition is missing, ends before its offset, or is held back for too long.
    pub async fn trim(
        &self,
        namespace: &str,
        stream: &str,
        starts: &[(u32, Option<u64>)],
    ) -> Result<Vec<Result<u64, Problem>>, Problem> {
        self.broker
            .caller()
            .check(Right::Operate, Resource::name(namespace, stream))?;
        let (mut trim, mut resolved) = (Vec::new(), Vec::new());
        let waits_until = half_way(self.deadline);
        for &(partition, start) in starts {
            let at = PartitionRef {
                namespace,
                stream,
                partition,
            };
            let found = self.readable_start(at, start, waits_until).await;
            if let Ok((old, new)) = found {
                trim.extend((new > old).then_some((partition, new)));
            }
            resolved.push(found.map(|(old, new)| new.max(old)));
        }
        let trim = TrimPartitions {
            namespace: namespace.to_owned(),
            stream: stream.to_owned(),
            starts: trim,
        };
        if !trim.starts.is_empty() {
            self.broker
                .perform(
                    namespace,
                    &Command::TrimPartitions(trim),
                    self.deadline,
                    |_| Some(()),
                )
                .await?;
        }
        // An older node could not pass on a batch whose first records are deleted.
        if self.broker.log().state_version() >= HIDDEN_TRIMS {
            for (&(partition, _), start) in starts.iter().zip(&resolved) {
                let at = PartitionRef {
                    namespace,
                    stream,
                    partition,
                };
                if start.is_ok() {
                    self.delete_trimmed(at).await?;
                }
            }
        }
        Ok(resolved)
    }

    /// A partition's start and the one that is asked for, once no transaction holds back any record before that.
    async fn readable_start(
        &self,
        at: PartitionRef<'_>,
        asked: Option<u64>,
        until: Instant,
    ) -> Result<(u64, u64), Problem> {
        let replica = self.broker.replica();
        let found = replica.with_state(|state| at.find(state));
        let (stream, view) = found.map_err(|why| Problem::from(&why))?;
        let start = Some(asked.unwrap_or(view.end)).filter(|start| *start <= view.end);
        let start = start.ok_or_else(|| Problem::from(&out_of_range(view)))?;
        let is_held_back = |state: &State| {
            let kept = state.queue_by_id(stream)?.stream?;
            let held = (kept.held_back > 0).then_some(kept.end_offset)?;
            Some(state.partition_offset(stream, at.partition, held)? < start)
        };
        while replica.with_state(is_held_back) == Some(true) {
            if Instant::now() >= until {
                let why = "an open transaction holds some of these records back, so none was deleted; try again when it has ended";
                return Err(Problem::new(Reason::DeadlinePassed, why));
            }
            sleep(TRANSACTION_POLL).await;
        }
        Ok((view.start, start))
    }

    /// A stream keeps trimmed records while another partition has older ones. This hides them from its other readers. After an error, the
    /// client's next try does the rest.
    async fn delete_trimmed(&self, at: PartitionRef<'_>) -> Result<(), Problem> {
        let step = |from| {
            self.broker.replica().with_state(|state| {
                let stream = state.find_stream_id(at.namespace, at.stream).ok()?;
                state.trimmed_messages(stream, at.partition, from)
            })
        };
        let mut from = 0;
        while let Some((messages, next)) = step(from) {
            if !messages.is_empty() {
                let delete = Command::DeleteFromStream(DeleteFromStream {
                    namespace: at.namespace.to_owned(),
                    stream: at.stream.to_owned(),
                    messages,
                });
                self.broker.log().submit(&delete, self.deadline).await?;
            }
            from = next;
            tokio::task::consume_budget().await;
        }
        Ok(())
    }

    /// The state knows the greatest time of whole batches only. If the record with that time is gone, this bisects the times below it.
    async fn find_max_time(
        &self,
        stream: QueueId,
        partition: u32,
        start: u64,
    ) -> Result<Option<FoundOffset>, NotRead> {
        let bound = |state: &State| state.partition_max_time_ms(stream, partition, start);
        let Some(mut high) = self.broker.replica().with_state(bound) else {
            return Ok(None);
        };
        // A record without a time has -1.
        let (mut best, mut low, mut tried) = (None, -1, high);
        while low <= high {
            match self.find_time(stream, partition, tried).await? {
                Some(found) if tried == high => return Ok(Some(found)),
                Some(found) => (best, low) = (Some(found), tried + 1),
                None => high = tried - 1,
            }
            tried = low.midpoint(high);
        }
        Ok(best)
    }

    async fn find_time(
        &self,
        stream: QueueId,
        partition: u32,
        time_ms: i64,
    ) -> Result<Option<FoundOffset>, NotRead> {
        let mut from = 0;
        while Instant::now() < self.deadline {
            tokio::task::consume_budget().await;
            let candidate = self.broker.replica().with_state(|state| {
                let from = state.partition(stream, partition)?.start.max(from);
                let offset = state.partition_offset_at_time(stream, partition, from, time_ms)?;
                state
                    .partition_runs(stream, partition, offset..u64::MAX, 0, 1)
                    .pop()
            });
            let Some(run) = candidate else {
                return Ok(None);
            };
            let end = run.offset + u64::from(run.count);
            let found = match run.body {
                Some(body) if run.is_batch => match self.find_in_batch(run, body, time_ms).await {
                    Err(_) if !self.broker.broker().browsed().are_live(stream, run) => continue,
                    found => found?,
                },
                body => FoundOffset {
                    offset: body.map_or(end, |_| run.offset),
                    time_ms: Some(run.published_at.0 as i64),
                },
            };
            if found.offset < end {
                return Ok(Some(found));
            }
            // The record with that time was cut, deleted or removed, or is in a later run of its batch.
            from = found.offset;
        }
        Err(NotRead::Late)
    }

    /// The batch's first record from the run on that has this time or a later one, or else the batch's end.
    async fn find_in_batch(
        &self,
        run: PartitionRun,
        body: BodyRef,
        time_ms: i64,
    ) -> Result<FoundOffset, NotRead> {
        let index = body.position.index;
        let entry = self
            .broker
            .broker()
            .browsed()
            .read_stored(body, 1, self.deadline)
            .await?;
        let batch = entry.messages.batch(body.position.place);
        let (_, batch) =
            batch.ok_or_else(|| NotRead::unreadable(index, "no such batch in the entry"))?;
        let offsets = batch.offsets().saturating_sub(body.item).max(run.count);
        let end = FoundOffset {
            offset: run.offset + u64::from(offsets),
            time_ms: None,
        };
        let search = move |records: &Records| {
            let mut found = None;
            records.each(|record| {
                if found.is_none() && record.item >= body.item && record.time_ms >= time_ms {
                    found = Some(FoundOffset {
                        offset: run.offset + u64::from(record.item - body.item),
                        time_ms: Some(record.time_ms),
                    });
                }
            })?;
            Ok(found.unwrap_or(end))
        };
        let found = with_records(self.broker.replica(), &batch, UNPACKED_BYTES_MAX, search).await;
        found
            .ok_or(NotRead::Late)?
            .map_err(|error| NotRead::unreadable(index, error))
    }
}
