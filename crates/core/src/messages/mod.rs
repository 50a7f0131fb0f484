//! The messages of a queue: each one's id, body location, time and size, plus optional attributes such as its key or priority.
//! Nothing here knows about consumers.
//!
//! Start with `store`, which has the [`Messages`] of all queues. `runs` packs them, and `live_counts` counts the bodies that they refer to.
//! `stream` has a stream's extra state, and `freeing` frees its trimmed messages. `places` finds them by time and offset. `meters` adds up the bytes of each namespace.
//! `partitions` and `batch_keys` have what a stream needs for Kafka's records, and `body_sizes` what RabbitMQ's limits count.
//! `gaps` has what was removed from a stream's middle, and `uncommitted` where open transactions stop its readers. `pages` has the parts of
//! a stream's index that have left the memory.

mod batch_keys;
mod body_sizes;
pub(crate) mod freeing;
pub(crate) mod gaps;
pub(crate) mod keys;
pub(crate) mod live_counts;
pub(crate) mod meters;
pub(crate) mod pages;
mod partitions;
mod places;
pub(crate) mod priority;
mod rows;
pub(crate) mod runs;
pub(crate) mod store;
pub(crate) mod stream;
mod totals;
mod uncommitted;

use alloc::boxed::Box;

use crate::collections::deadlines::{Deadlines, QueueTimes};
use crate::collections::on_demand::OnDemand;
use crate::collections::spans::Spans;
use crate::collections::tracked::Tracked;
use crate::data::history::History;
use crate::data::id::{BodyRef, KeyHash, MessageId, Offset, QueueId, WallTime, saturating_u32};
use crate::data::row::{Run, RunSeries};
use crate::messages::body_sizes::BodySizes;
use crate::messages::live_counts::{KeptBy, LiveCounts};
use crate::messages::meters::Meter;
use crate::messages::priority::Priority;
use crate::messages::runs::{RunReader, Runs};
use crate::messages::stream::Stream;

/// One message, as its run describes it.
#[derive(Clone, Copy)]
pub(crate) struct Message {
    pub(crate) id: MessageId,
    pub(crate) body: BodyRef,
    pub(crate) published_at: WallTime,
    pub(crate) bytes: u64,
    /// Whether other queues may hold a copy of the message.
    pub(crate) shared: bool,
}

/// Neighbouring messages of one run, or one dead letter.
pub(crate) struct RunPart {
    /// Where the run begins.
    pub(crate) start: Offset,
    pub(crate) run: Run,
    pub(crate) count: u32,
}

impl RunPart {
    /// Bytes of `count` messages of the run, from `first` on.
    pub(crate) fn bytes(&self, first: Offset, count: u32) -> u64 {
        let run = RunSeries::one(self.run);
        let k = first.0.saturating_sub(self.start.0);
        let end = k.saturating_add(u64::from(count));
        run.bytes_before(end).saturating_sub(run.bytes_before(k))
    }
}

/// The messages of one queue, by their offsets.
#[derive(Default)]
pub(crate) struct Messages {
    /// The queue that owns the messages. Its id is part of their row keys.
    pub(crate) owner: QueueId,
    /// The offset of a stream's oldest retained message; otherwise 0.
    pub(crate) first_offset: Offset,
    /// Offset that the next message gets.
    pub(crate) next_offset: Offset,
    pub(crate) runs: Runs,
    /// Histories of dead letters.
    pub(crate) deaths: Tracked<Offset, History>,
    /// The priorities that differ from the default.
    pub(crate) priorities: Spans<Priority>,
    /// The keys of the messages that have one.
    pub(crate) keys: OnDemand<Spans<KeyHash>>,
    pub(crate) body_sizes: OnDemand<BodySizes>,
    /// The expiry times of the messages that have one, in any state.
    pub(crate) expiries: Deadlines,
    /// The total bytes of all messages. A `u128`, so that the sum cannot overflow whatever sizes publishes declare.
    pub(crate) bytes: u128,
    /// The total bytes of the queue's results and tracebacks.
    pub(crate) output_bytes: u64,
    /// The byte counter of the owning queue's namespace.
    meter: Option<Meter>,
    /// Extra state, if these are the kept messages of a stream.
    pub(crate) stream: Option<Box<Stream>>,
}

impl Messages {
    pub(crate) fn get(&self, at: Offset) -> Option<Message> {
        let (first, run) = RunReader::new(self)
            .at(at)
            .filter(|_| self.past_gap(at) == at)?;
        let k = at.0.saturating_sub(first.0);
        let bytes = RunSeries::one(run);
        Some(Message {
            id: run.id_at(k),
            body: run.body_at(k),
            published_at: run.published_at,
            bytes: bytes.bytes_before(k.saturating_add(1)) - bytes.bytes_before(k),
            shared: run.shared,
        })
    }

    /// Bytes of neighbouring messages.
    pub(crate) fn bytes_of(&self, first: Offset, count: u32) -> u128 {
        let end = first.plus(u64::from(count));
        let mut bytes = 0;
        self.each_run_in(first, end, |start, run| {
            let count = run.count;
            let part = RunPart { start, run, count };
            let from = first.max(start);
            let to = end.min(start.plus(u64::from(count)));
            let count = saturating_u32(to.0.saturating_sub(from.0));
            bytes += u128::from(part.bytes(from, count));
            true
        });
        bytes
    }

    /// A message's history, which is empty except for dead letters.
    pub(crate) fn history(&self, at: Offset) -> History {
        self.deaths.get(&at).cloned().unwrap_or_default()
    }

    pub(crate) fn priority(&self, at: Offset) -> Priority {
        self.priorities.get(at).unwrap_or(Priority::DEFAULT)
    }

    /// Sets the priority by which the queue orders its messages from `first` on.
    pub(crate) fn set_level_from(&mut self, mut first: Offset, level: u8) {
        while first < self.next_offset {
            let (before, end) = self.priorities.alike(first, self.next_offset);
            let published = before.unwrap_or(Priority::DEFAULT).published;
            self.priorities.remove(first, end);
            (self.priorities).insert(first, end.0 - first.0, Priority { level, published });
            first = end;
        }
    }

    /// Splits `count` messages from `first` into ranges of equal priority, and calls `each(priority, first offset, count)`.
    pub(crate) fn each_priority(
        &self,
        first: Offset,
        count: u64,
        mut each: impl FnMut(Priority, Offset, u64),
    ) {
        let end = first.plus(count);
        let mut at = first;
        while at < end {
            let (priority, stop) = self.priorities.alike(at, end);
            let priority = priority.unwrap_or(Priority::DEFAULT);
            each(priority, at, stop.0.saturating_sub(at.0));
            at = stop;
        }
    }

    /// Up to `max` consecutive messages from `first` that belong to one run. A dead letter is always returned on its own.
    pub(crate) fn run_part(&self, first: Offset, max: u64) -> Option<RunPart> {
        let (is_gap, end) = self.gap_at(first, first.plus(max));
        let run = RunReader::new(self).at(first).filter(|_| !is_gap)?;
        self.part_of(run, first, end.0 - first.0)
    }

    /// Like `run_part`, for a caller that already knows the run and its start.
    pub(crate) fn part_of(
        &self,
        (start, run): (Offset, Run),
        first: Offset,
        max: u64,
    ) -> Option<RunPart> {
        let mut end = start.plus(u64::from(run.count)).min(first.plus(max));
        if let Some((dead, _)) = self.deaths.first_in(first..) {
            end = end.min((*dead).max(first.plus(1)));
        }
        let count = saturating_u32(end.0.saturating_sub(first.0));
        (count > 0).then_some(RunPart { start, run, count })
    }

    fn kept_by(&self) -> KeptBy {
        match self.stream {
            Some(_) => KeptBy::Stream,
            None => KeptBy::Queue,
        }
    }

    fn append(&mut self, run: Run, priority: Priority, keeps_sizes: bool) -> Offset {
        let first = self.next_offset;
        let count = u64::from(run.count);
        if priority != Priority::DEFAULT {
            self.priorities.insert(first, count, priority);
        }
        self.next_offset = first.plus(count);
        self.bytes = self.bytes.saturating_add(u128::from(run.bytes));
        self.runs.append(first, run, keeps_sizes);
        first
    }

    fn forget(
        &mut self,
        first: Offset,
        end: Offset,
        live: &mut LiveCounts,
        times: &mut QueueTimes,
    ) -> Result<(), &'static str> {
        self.forget_body_sizes(first, end);
        let (mut bytes, by) = (0_u128, self.kept_by());
        self.runs.forget(first, end, |part| {
            bytes = bytes.saturating_add(u128::from(part.bytes));
            live.sub(&part, by);
        })?;
        self.bytes = self.bytes.saturating_sub(bytes);
        while let Some(dead) = self.deaths.first_in(first..end).map(|(dead, _)| *dead) {
            self.deaths.remove(&dead);
        }
        if self.priorities.len() > 0 {
            self.priorities.remove(first, end);
        }
        if self.keys.len() > 0 {
            self.keys.remove(first, end);
        }
        match &mut self.stream {
            Some(stream) => {
                stream.expiries.remove(first, end);
                if let Some(keys) = stream.batch_keys.existing_mut() {
                    keys.unloaded.remove(first, end);
                    keys.loaded.remove(first, end);
                }
            }
            None => self.expiries.remove(first, end, self.owner, times),
        }
        Ok(())
    }

    fn revive(&mut self, first: Offset, end: Offset, live: &mut LiveCounts) -> bool {
        let (by, bytes) = (self.kept_by(), &mut self.bytes);
        self.runs.revive(first, end, |part| {
            *bytes = bytes.saturating_add(u128::from(part.bytes));
            live.add(&part, by);
        })
    }
}
