//! Finds offsets in partitions, also by the producers' times, and trims partitions.

use ticketrail_core::command::{DeleteFromStream, TrimPartitions};
use ticketrail_core::version::HIDDEN_TRIMS;
use ticketrail_core::{BodyRef, Command, PartitionRun, QueueId, Rejection, Right, State};
use ticketrail_proto::batch::{Records, UNPACKED_BYTES_MAX};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::{PartitionRef, out_of_range};
use crate::access::Resource;
use crate::bodies::{NotRead, with_records};
use crate::broker::AuthorizedBroker;

/// An offset that a client looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetQuery {
    /// The partition's start.
    Start,
    /// Its end.
    End,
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
    ///
    /// # Errors
    /// The caller lacks the `operate` right; no leader in time; outcome unknown. A single partition is missing, or ends before its offset.
    pub async fn trim(
        &self,
        namespace: &str,
        stream: &str,
        starts: &[(u32, Option<u64>)],
    ) -> Result<Vec<Result<u64, Problem>>, Problem> {
        self.broker
            .caller()
            .check(Right::Operate, Resource::name(namespace, stream))?;
        let mut trim = TrimPartitions {
            namespace: namespace.to_owned(),
            stream: stream.to_owned(),
            starts: Vec::new(),
        };
        let mut resolve = |state: &State, &(partition, start): &(u32, Option<u64>)| {
            let (_, view) = PartitionRef {
                namespace,
                stream,
                partition,
            }
            .find(state)?;
            let start = Some(start.unwrap_or(view.end))
                .filter(|start| *start <= view.end)
                .ok_or_else(|| out_of_range(view))?;
            trim.starts
                .extend((start > view.start).then_some((partition, start)));
            Ok(start.max(view.start))
        };
        let resolved = starts.iter().map(|start| {
            self.broker
                .replica()
                .with_state(|state| resolve(state, start))
        });
        let resolved: Vec<_> = resolved
            .map(|start| start.map_err(|why: Rejection| Problem::from(&why)))
            .collect();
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
                state.partition_runs(stream, partition, offset, 0, 1).pop()
            });
            let Some(run) = candidate else {
                return Ok(None);
            };
            let found = match run.body {
                Some(body) if run.is_batch => match self.find_in_batch(run, body, time_ms).await {
                    Err(_)
                        if !self
                            .broker
                            .broker()
                            .browsed()
                            .is_live(stream, run.stream_offset) =>
                    {
                        continue;
                    }
                    found => found?,
                },
                body => body.map(|_| FoundOffset {
                    offset: run.offset,
                    time_ms: Some(run.published_at.0 as i64),
                }),
            };
            if found.is_some() {
                return Ok(found);
            }
            // The record with that time was cut or deleted.
            from = run.offset + u64::from(run.count);
        }
        Err(NotRead::Late)
    }

    async fn find_in_batch(
        &self,
        run: PartitionRun,
        body: BodyRef,
        time_ms: i64,
    ) -> Result<Option<FoundOffset>, NotRead> {
        let index = body.position.index;
        let entry = self
            .broker
            .broker()
            .browsed()
            .read_stored(index, self.deadline)
            .await?;
        let batch = entry.messages.batch(body.position.place);
        let (_, batch) =
            batch.ok_or_else(|| NotRead::unreadable(index, "no such batch in the entry"))?;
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
            Ok(found)
        };
        let found = with_records(self.broker.replica(), &batch, UNPACKED_BYTES_MAX, search).await;
        found
            .ok_or(NotRead::Late)?
            .map_err(|error| NotRead::unreadable(index, error))
    }
}
