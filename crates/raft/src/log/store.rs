//! Implements openraft's log and vote storage on top of `ticketrail-storage`'s log.
//!
//! Operations reach the disk in call order, and a later one is never durable before an earlier one.
//! So only saving a vote waits for the disk. A truncation need not: the append that follows it is acknowledged
//! only once both are durable.

use std::fmt::Debug;
use std::io;
use std::marker::PhantomData;
use std::ops::{Bound, Range, RangeBounds};

use futures::{Stream, StreamExt, stream};
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend, RaftLogReader};
use ticketrail_storage::{Located, Log, LogPosition};
use tokio::sync::oneshot;

use super::disk_reads::DiskReads;
use crate::config::{APPLY_BYTES_MAX, FRAME_BYTES_MAX};
use crate::runtime::Runtime;
use crate::types::{Entry, LogId, Types, Vote, log_id, term_of};
use crate::wire::codec;

/// The log and vote of one replica. openraft's log readers are further values of this type.
pub(crate) struct LogStore<R> {
    log: Log,
    reads: DiskReads,
    runtime: PhantomData<fn() -> R>,
}

impl<R: Runtime> LogStore<R> {
    /// Wraps an open log whose writer runs elsewhere.
    pub(crate) fn new(log: Log) -> Self {
        Self {
            log,
            reads: DiskReads::new::<R>(),
            runtime: PhantomData,
        }
    }

    /// The first entries of a range. What is not in memory, as for a peer that lags, is read by another thread.
    async fn read_some(&self, range: Range<u64>, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let start = range.start.max(self.log.state().first_index);
        let records = match self.log.locate_range(start..range.end, bytes_max)? {
            Located::InMemory(records) => records,
            // Boxed, as openraft moves this future for each entry.
            Located::OnDisk(stretch) => {
                Box::pin(self.reads.run(stretch, |stretch| stretch.read())).await??
            }
        };
        records.into_iter().map(codec::entry_of).collect()
    }

    /// Reads the next entries of a range. Reaching the end of the log is an error on the first read (`begins`), or if the log
    /// has failed.
    async fn read_next(&self, range: Range<u64>, begins: bool) -> io::Result<Vec<Entry>> {
        let entries = self.read_some(range.clone(), APPLY_BYTES_MAX).await?;
        let found = entries.first().map(|entry| entry.log_id.index);
        let ends_here = found.is_none() && !begins && self.log.failed().is_none();
        if found != Some(range.start) && !ends_here {
            let text = format!("entry {} is not in the log", range.start);
            return Err(io::Error::new(io::ErrorKind::NotFound, text));
        }
        Ok(entries)
    }

    /// Reads a whole range, blocking the calling thread. That is acceptable, since openraft asks for whole ranges only during startup.
    fn read_all(&self, range: impl RangeBounds<u64>) -> io::Result<Vec<Entry>> {
        let state = self.log.state();
        let (start, end) = first_and_end(&range);
        let start = start.max(state.first_index);
        if start >= end {
            return Ok(Vec::new());
        }
        let records = self.log.read_range(start..end, usize::MAX)?;
        records.into_iter().map(codec::entry_of).collect()
    }
}

/// The log id of a place in the log.
pub(crate) fn id_of(position: LogPosition) -> LogId {
    log_id(position.term, position.index)
}

/// A callback for an operation that nobody waits for: if it fails, the whole log has stopped, and
/// its failure hook says so.
fn unattended() -> ticketrail_storage::Done {
    Box::new(|_| {})
}

impl<R: Runtime> RaftLogReader<Types<R>> for LogStore<R> {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read_all(range)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read_some(start..end, FRAME_BYTES_MAX).await
    }

    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (first, end) = first_and_end(&range);
        let reader = &*self;
        // Read in pieces, since a restart may replay gigabytes. A missing entry must be an error, or openraft would count it as
        // applied.
        let pieces = stream::unfold(Some(first), move |next| async move {
            let next = next.filter(|next| *next < end)?;
            match reader.read_next(next..end, next == first).await {
                Ok(entries) => {
                    let next = entries.last().map(|entry| entry.log_id.index + 1);
                    let entries: Vec<_> = entries.into_iter().map(Ok).collect();
                    Some((stream::iter(entries), next))
                }
                Err(error) => Some((stream::iter(vec![Err(error)]), None)),
            }
        });
        Box::pin(pieces.flatten())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        self.log
            .state()
            .vote
            .as_ref()
            .map(codec::vote_from_disk)
            .transpose()
    }
}

impl<R: Runtime> RaftLogStorage<Types<R>> for LogStore<R> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types<R>>, io::Error> {
        let state = self.log.state();
        Ok(LogState {
            last_purged_log_id: state.purged.map(id_of),
            last_log_id: state.last.map(id_of),
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        Self {
            log: self.log.clone(),
            reads: self.reads.clone(),
            runtime: PhantomData,
        }
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let (done, durable) = oneshot::channel();
        let done = Box::new(move |result| drop(done.send(result)));
        self.log.save_vote(codec::vote_to_disk(vote), done);
        durable
            .await
            .unwrap_or_else(|_| Err(io::Error::other("the log's writer ended")))
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        if let Some(id) = committed {
            self.log.save_committed(id.index);
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let state = self.log.state();
        let Some(index) = state.committed else {
            return Ok(None);
        };
        if let Some(purged) = state.purged.filter(|purged| purged.index >= index) {
            return Ok(Some(id_of(purged)));
        }
        let record = self.log.read(index)?;
        Ok(record.map(|record| log_id(record.term, record.index)))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<Types<R>>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let records: Vec<_> = entries.into_iter().map(codec::record_of).collect();
        let last = records.last().map(|record| record.index);
        let done = Box::new(move |result| callback.io_completed(result));
        self.log.append(records, done);
        // A failed log reports its refusal through `done`. openraft may try to apply the entries before that arrives, so fail
        // here too.
        if last.is_some_and(|last| self.log.state().last.is_none_or(|held| held.index < last)) {
            return Err(io::Error::other("the log takes no more entries"));
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> Result<(), io::Error> {
        self.log
            .truncate_after(last_kept.map(|id| id.index), unattended());
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        self.log.purge(upto.index, term_of(&upto), unattended());
        Ok(())
    }
}

/// The first index of a range, and the index after its last one.
fn first_and_end(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let first = match range.start_bound() {
        Bound::Included(index) => *index,
        Bound::Excluded(index) => index.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(index) => index.saturating_add(1),
        Bound::Excluded(index) => *index,
        Bound::Unbounded => u64::MAX,
    };
    (first, end)
}
