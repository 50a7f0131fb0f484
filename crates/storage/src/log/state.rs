//! The log as its callers see it, durable or not, and the queue of what is on its way to the disk.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::bodies::{BodyTable, Incoming, Part};
use super::cache::Cache;
use super::segment::{EntryLocation, SegmentTable, TableChange};
use super::{Done, LogConfig, LogPosition, LogState, Record, SegmentInfo};

/// An operation that is queued for the log's writer.
pub(crate) enum Op {
    Append {
        records: Vec<Record>,
        append: u64,
    },
    Truncate {
        from: u64,
    },
    /// Purges the log up to `upto`. The entries from `forget_from` on become unreadable, since they may differ from an installed snapshot's.
    Purge {
        upto: LogPosition,
        forget_from: Option<u64>,
    },
    Vote(Bytes),
    /// Writes nothing, but is acknowledged in order with the other operations.
    Nothing,
}

impl Op {
    pub(crate) fn payload_bytes(&self) -> usize {
        match self {
            Self::Append { records, .. } => records.iter().map(|record| record.payload.len()).sum(),
            _ => 0,
        }
    }
}

pub(super) type FailureHook = Box<dyn FnOnce(&io::Error) + Send>;
pub(super) type WorkHook = Arc<dyn Fn() + Send + Sync>;

/// The log as its callers see it. Lock order: this lock is never held during IO or a callback.
#[derive(Default)]
pub(crate) struct State {
    pub(crate) table: SegmentTable,
    pub(crate) bodies: BodyTable,
    /// Body segments that wait for their snapshot's install.
    pub(crate) incoming: Vec<Incoming>,
    /// Body segments from an interrupted snapshot transfer.
    pub(crate) parts: Vec<Part>,
    /// Segments of which only the footer was read at startup, by epoch, newest first.
    pub(crate) unchecked: Vec<u64>,
    pub(crate) cache: Cache,
    pub(crate) terms: TermRuns,
    pub(crate) purged: Option<LogPosition>,
    pub(crate) durable_purged: Option<LogPosition>,
    /// The first index of the log; `None` if it is empty and was never purged.
    pub(crate) start: Option<u64>,
    pub(crate) last: Option<LogPosition>,
    /// These bodies are not served from the log: they may differ from an installed snapshot's, and their purge may not be durable yet.
    forgotten: Range<u64>,
    pub(crate) committed: Option<u64>,
    pub(crate) durable_index: Option<u64>,
    pub(crate) vote: Option<Bytes>,
    pub(super) queue: VecDeque<(Op, Done)>,
    pub(super) queued_bytes: usize,
    pub(super) appends: u64,
    pub(super) failure: Option<(io::ErrorKind, String)>,
    pub(super) failure_hook: Option<FailureHook>,
    pub(super) work_hook: Option<WorkHook>,
    pub(super) closed: bool,
}

impl State {
    pub(crate) fn new(config: &LogConfig) -> Self {
        Self {
            cache: Cache::new(config.cache_bytes),
            ..Self::default()
        }
    }

    pub(crate) fn view(&self) -> LogState {
        LogState {
            first_index: self.first_index(),
            purged: self.purged,
            last: self.last,
            committed: self.committed,
            durable_index: self.durable_index,
            vote: self.vote.clone(),
        }
    }

    pub(crate) fn first_index(&self) -> u64 {
        self.start.unwrap_or(0)
    }

    pub(crate) fn last_index(&self) -> Option<u64> {
        self.last.map(|last| last.index)
    }

    /// Whether the log holds this entry.
    pub(crate) fn holds(&self, index: u64) -> bool {
        self.start.is_some_and(|start| index >= start)
            && self.last_index().is_some_and(|last| index <= last)
    }

    /// Whether the body that `table` has for this index may be served. The table still lists truncated entries until the
    /// truncation is durable.
    pub(crate) fn may_serve_body(&self, index: u64) -> bool {
        !self.forgotten.contains(&index) && self.last_index().is_some_and(|last| index <= last)
    }

    /// The indexes for which [`Self::may_serve_body`] holds, as two ascending ranges. Either may be empty.
    pub(crate) fn served_bodies(&self) -> [Range<u64>; 2] {
        let end = self.last_index().map_or(0, |last| last + 1);
        [0..self.forgotten.start.min(end), self.forgotten.end..end]
    }

    /// Where an entry's payload lies: in the log, else in a body segment.
    pub(crate) fn locate_body(&self, index: u64) -> Option<EntryLocation> {
        let place = self.table.locate(index);
        place
            .filter(|_| self.may_serve_body(index))
            .or_else(|| self.bodies.locate(index))
    }

    pub(crate) fn term_of(&self, index: u64) -> Option<u64> {
        match self.purged {
            Some(purged) if purged.index == index => Some(purged.term),
            _ if self.holds(index) => self.terms.term_of(index),
            _ => None,
        }
    }

    pub(super) fn append(&mut self, records: Vec<Record>) -> Option<Op> {
        let (first, last) = (records.first()?, records.last()?);
        self.last = Some(LogPosition {
            index: last.index,
            term: last.term,
        });
        self.start = self.start.or(Some(first.index));
        self.appends += 1;
        for record in &records {
            self.terms.push(record.index, record.term);
            self.cache.push(record.clone(), self.appends);
        }
        Some(Op::Append {
            records,
            append: self.appends,
        })
    }

    pub(super) fn check_append(
        &self,
        records: &[Record],
        payload_bytes_max: usize,
    ) -> Result<(), String> {
        let mut next = self.last_index().map(|last| last + 1);
        for record in records {
            if next.is_some_and(|next| next != record.index) {
                return Err(format!(
                    "entry {} does not follow entry {:?}",
                    record.index,
                    next.map(|next| next - 1)
                ));
            }
            if record.payload.len() > payload_bytes_max {
                return Err(format!(
                    "entry {} has more than {payload_bytes_max} bytes",
                    record.index
                ));
            }
            next = Some(record.index + 1);
        }
        Ok(())
    }

    pub(crate) fn truncate_after(&mut self, last_kept: Option<u64>) -> Option<Op> {
        let start = self.first_index();
        let from = last_kept.map_or(start, |kept| kept + 1).max(start);
        if self.last_index().is_none_or(|last| last < from) {
            return None;
        }
        self.cache.truncate(from);
        self.terms.truncate(from);
        self.last = match from.checked_sub(1).filter(|kept| self.holds(*kept)) {
            Some(index) => self
                .terms
                .term_of(index)
                .map(|term| LogPosition { index, term }),
            None => self.purged,
        };
        if self.last.is_none() {
            self.start = None;
        }
        self.durable_index = self.durable_index.min(self.last_index());
        Some(Op::Truncate { from })
    }

    pub(crate) fn purge(&mut self, upto: LogPosition, last_kept: Option<u64>) -> Option<Op> {
        if self.purged.is_some_and(|purged| purged.index >= upto.index) {
            return None;
        }
        // A purge past the end of the log, or with a mismatched term, means that a snapshot was installed. The local entries may differ
        // from those that the snapshot covers, so their bodies must never be served, except those that the caller knows to be committed.
        let forget = !self.holds(upto.index) || self.terms.term_of(upto.index) != Some(upto.term);
        let from = last_kept.map_or(0, |kept| (kept + 1).min(upto.index));
        let forget_from = forget.then_some(from);
        if forget {
            self.forgotten = from..upto.index + 1;
            self.cache.clear();
            self.terms.truncate(0);
            self.last = Some(upto);
            self.durable_index = None;
        }
        self.purged = Some(upto);
        self.start = Some(upto.index + 1);
        self.terms.purge(upto.index);
        Some(Op::Purge { upto, forget_from })
    }

    pub(crate) fn segments(&self) -> Vec<SegmentInfo> {
        let info = |run: &super::segment::SegmentIndex| SegmentInfo {
            epoch: run.segment.epoch,
            indexes: run.last_index().map(|last| (run.first_index, last)),
            bytes: run.segment.bytes,
            entry_bytes: run.entry_bytes,
            sealed: run.sealed,
        };
        self.table.segments.iter().map(info).collect()
    }

    pub(crate) fn failed(&self) -> Option<String> {
        self.failure.as_ref().map(|(_, reason)| reason.clone())
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.queue.is_empty()
    }

    pub(super) fn refusal(&self) -> Option<io::Error> {
        if let Some((kind, reason)) = &self.failure {
            return Some(io::Error::new(*kind, format!("the log stopped: {reason}")));
        }
        self.closed.then(|| io::Error::other("the log is closed"))
    }

    /// Takes the queued operations for one sync, up to `bytes_max`. A vote is taken alone, in queue order, since its file needs its own sync.
    pub(super) fn drain(&mut self, bytes_max: usize) -> Vec<(Op, Done)> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        while let Some((op, _)) = self.queue.front() {
            let is_vote = matches!(op, Op::Vote(_));
            let more = op.payload_bytes();
            if !taken.is_empty() && (is_vote || bytes + more > bytes_max) {
                break;
            }
            bytes += more;
            taken.extend(self.queue.pop_front());
            if is_vote {
                break;
            }
        }
        taken
    }

    /// The committed index, but only if the queue is empty. Otherwise it might refer to queued entries, while the disk still has
    /// others with the same indexes that are about to be truncated.
    pub(super) fn committed_as_written(&self) -> Option<u64> {
        self.committed.filter(|_| self.queue.is_empty())
    }

    /// Records what a sync has made durable.
    pub(super) fn settle(&mut self, settled: Settled) {
        for change in settled.changes {
            self.table.apply(change);
        }
        self.queued_bytes -= settled.payload_bytes;
        self.durable_purged = settled.purged;
        if let Some(append) = settled.append {
            self.cache.evict(append);
        }
        let purged = settled.purged.map(|purged| purged.index);
        let mut durable = self.table.last_index().max(purged).min(self.last_index());
        for (op, _) in &self.queue {
            match op {
                Op::Truncate { from } => durable = durable.min(from.checked_sub(1)),
                // Until this is written, the table lists entries that the log has forgotten.
                Op::Purge {
                    forget_from: Some(_),
                    ..
                } => durable = None,
                _ => {}
            }
        }
        self.durable_index = durable;
    }
}

/// What one drained batch changed.
#[derive(Default)]
pub(crate) struct Settled {
    pub(crate) changes: Vec<TableChange>,
    pub(crate) payload_bytes: usize,
    pub(crate) append: Option<u64>,
    pub(crate) purged: Option<LogPosition>,
}

/// The term of every entry, run-length encoded as (first index, term), since terms change rarely.
#[derive(Default)]
pub(crate) struct TermRuns(VecDeque<(u64, u64)>);

impl TermRuns {
    pub(crate) fn push(&mut self, index: u64, term: u64) {
        if self.0.back().is_none_or(|(_, last)| *last != term) {
            self.0.push_back((index, term));
        }
    }

    pub(crate) fn truncate(&mut self, from: u64) {
        while self.0.back().is_some_and(|(first, _)| *first >= from) {
            self.0.pop_back();
        }
    }

    /// Drops the runs that end at or before index `upto`, except the last run.
    pub(crate) fn purge(&mut self, upto: u64) {
        while self
            .0
            .get(1)
            .is_some_and(|(first, _)| *first <= upto.saturating_add(1))
        {
            self.0.pop_front();
        }
    }

    pub(crate) fn term_of(&self, index: u64) -> Option<u64> {
        self.0
            .iter()
            .rev()
            .find(|(first, _)| *first <= index)
            .map(|(_, term)| *term)
    }
}
