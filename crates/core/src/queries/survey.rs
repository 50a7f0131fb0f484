//! Finds the message bodies that are still needed, for the code that stores them. This is not part of the state: nothing here
//! is in rows or digests, and no answer depends on it.
//!
//! A survey reports every live message of a state that keeps changing between its calls. A dead body stays
//! dead, so the survey reports at least what is live at its end. The exceptions are messages that move
//! between queues meanwhile: those are noted while it runs, see
//! [`State::end_survey`].

use core::ops::Range;

use crate::data::id::{BodyRef, Offset, QueueId, saturating_u32};
use crate::data::pages::PageKey;
use crate::data::row::{Run, share};
use crate::data::view::LiveBodies;
use crate::messages::Messages;
use crate::messages::live_counts::Surveyor;
use crate::state::State;

/// Skipping this many chunks of runs takes about as long as reporting one run.
const SKIPS_PER_LOOK: usize = 8;

/// Consecutive live messages of one publish, starting at item `body.item`, that are all in the same number of queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LiveRun {
    /// Where the body of the first message is.
    pub body: BodyRef,
    /// The number of messages, at least 1.
    pub count: u32,
    /// The total bytes of the messages.
    pub bytes: u64,
    /// How many queues have them. The survey reports them once for each queue.
    pub copies: u32,
    /// Whether this is a result, a traceback or a page, and no message of a queue.
    pub is_output: bool,
    /// The queue or stream that has them.
    pub queue: QueueId,
    /// The first one's offset there; 0 for an output.
    pub offset: Offset,
    /// Whether that is a stream that has appended them.
    pub is_in_stream: bool,
}

impl LiveRun {
    /// A body that is no message.
    #[must_use]
    pub fn of_output(body: BodyRef, bytes: u32, queue: QueueId) -> Self {
        Self {
            body,
            count: 1,
            bytes: bytes.into(),
            copies: 1,
            is_output: true,
            queue,
            offset: Offset(0),
            is_in_stream: false,
        }
    }
}

/// The position at which a survey (a scan for live message bodies) resumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SurveyCursor {
    /// The log entries whose bodies are reported: the first one, and the one after the last.
    indexes: (u64, u64),
    /// The messages of streams are reported only from this entry on.
    streams_from: u64,
    /// Whether the messages of pages are reported.
    reads_pages: bool,
    queue: QueueId,
    /// The first page of a stream whose own body is still to be reported.
    page: PageKey,
    /// Whether `offset` refers to what a queue keeps beside its waiting messages: a stream's retained messages, or a work queue's outputs.
    is_in_kept: bool,
    offset: Offset,
}

impl Default for SurveyCursor {
    fn default() -> Self {
        Self::within(0..u64::MAX)
    }
}

impl SurveyCursor {
    /// The beginning of a survey of the bodies in these log entries.
    #[must_use]
    pub fn within(indexes: Range<u64>) -> Self {
        Self {
            indexes: (indexes.start, indexes.end),
            streams_from: 0,
            reads_pages: true,
            page: PageKey::default(),
            queue: QueueId::default(),
            is_in_kept: false,
            offset: Offset(0),
        }
    }

    /// Leaves out the messages that streams keep in entries before `index`.
    #[must_use]
    pub fn with_streams_from(self, index: u64) -> Self {
        Self {
            streams_from: index,
            ..self
        }
    }

    /// Leaves out the messages whose runs are in pages. The survey then reads no page.
    #[must_use]
    pub fn without_paged_messages(self) -> Self {
        Self {
            reads_pages: false,
            ..self
        }
    }

    fn indexes(&self) -> Range<u64> {
        self.indexes.0..self.indexes.1
    }
}

impl State {
    /// Begins to note the messages that move, for a survey. Any unfinished earlier one of the same surveyor is abandoned.
    pub fn begin_survey(&mut self, surveyor: Surveyor) {
        self.context.messages.live.watch_moves(surveyor);
    }

    /// Reports the live messages from `from` on, examining at most `looks_max` runs or queues.
    /// Returns where to continue, or `None` at the end.
    pub fn survey(
        &self,
        from: SurveyCursor,
        looks_max: usize,
        tell: &mut dyn FnMut(LiveRun),
    ) -> Option<SurveyCursor> {
        let mut at = from;
        let mut left = looks_max.max(1);
        let indexes = from.indexes();
        let of_streams = indexes.start.max(from.streams_from)..indexes.end;
        let of_pages = if from.reads_pages {
            of_streams.clone()
        } else {
            0..0
        };
        let tell = &mut |run: LiveRun| {
            let wanted = if run.is_in_stream {
                &of_streams
            } else {
                &indexes
            };
            if wanted.contains(&run.body.position.index) {
                tell(run);
            }
        };
        for (id, queue) in self.queues.range(from.queue..) {
            if *id != at.queue {
                (at.queue, at.is_in_kept, at.offset) = (*id, false, Offset(0));
                at.page = PageKey::default();
            }
            // For a consumer group, report only its corrections (replacement messages). The rest are reported with its stream.
            while left > 0
                && let Some((offset, run)) = queue.next_correction(at.offset)
            {
                left -= 1;
                at.offset = offset.plus(1);
                tell(self.live_part(*id, run, offset, offset..at.offset));
            }
            if !at.is_in_kept && !queue.is_group() {
                let messages = &self.context.messages[queue.source];
                let next = |at| queue.group.state_range(at);
                at.offset = self.survey_ranges(
                    messages,
                    next,
                    at.offset,
                    (&indexes, &of_pages),
                    &mut left,
                    tell,
                );
            }
            // Scan a stream's retained messages after its delayed ones, so that a message whose delay ends in between is not missed.
            if let Some(kept) = queue.kept.filter(|_| left > 0) {
                if !at.is_in_kept {
                    (at.is_in_kept, at.offset) = (true, Offset(0));
                }
                let messages = &self.context.messages[kept];
                let next = |at| messages.unfreed_range(at);
                at.offset = self.survey_ranges(
                    messages,
                    next,
                    at.offset,
                    (&of_streams, &of_pages),
                    &mut left,
                    tell,
                );
                for (nth, (key, row)) in messages.pages().rows.range(at.page..).enumerate() {
                    at.page = *key;
                    if left == 0 {
                        return Some(at);
                    }
                    at.page.first += 1;
                    left -= usize::from(
                        indexes.contains(&row.stored.index) || nth % SKIPS_PER_LOOK == 0,
                    );
                    tell(LiveRun::of_output(row.stored.body(), row.stored.bytes, *id));
                }
            }
            if let Some(statuses) = self.context.statuses.of(*id).filter(|_| left > 0) {
                if !at.is_in_kept {
                    (at.is_in_kept, at.offset) = (true, Offset(0));
                }
                for (offset, record) in statuses.from(at.offset).take(left) {
                    (at.offset, left) = (offset.plus(1), left - 1);
                    for output in record.outputs() {
                        tell(LiveRun::of_output(output.body(), output.bytes.get(), *id));
                    }
                }
            }
            if left == 0 {
                return Some(at);
            }
            left -= 1;
        }
        None
    }

    /// Reports the ranges of messages that `next` finds from `at` on, until the budget `left` is used up. Returns where to continue.
    fn survey_ranges(
        &self,
        messages: &Messages,
        next: impl Fn(Offset) -> Option<(Offset, u64)>,
        mut at: Offset,
        indexes: (&Range<u64>, &Range<u64>),
        left: &mut usize,
        tell: &mut dyn FnMut(LiveRun),
    ) -> Offset {
        while *left > 0
            && let Some((first, count)) = next(at)
        {
            let skips_max = left.saturating_mul(SKIPS_PER_LOOK);
            let (found, skipped) =
                messages.seek_bodies(first..first.plus(count), indexes, skips_max);
            // Only a range without a body costs a look, so each call makes progress.
            if found.is_empty() {
                *left -= skipped.div_ceil(SKIPS_PER_LOOK).max(1);
            }
            at = found.start;
            messages.each_run_in(found.start, found.end, |begins, run| {
                let to = found.end.min(begins.plus(u64::from(run.count)));
                while *left > 0 && at < to {
                    *left -= 1;
                    let mut part = self.live_part(messages.owner, &run, begins, at..to);
                    part.is_in_stream = messages.stream.is_some();
                    tell(part);
                    at = at.plus(u64::from(part.count));
                }
                at >= to
            });
            if *left > 0 {
                // Always advance, or a range without a run would loop for ever. Such a broken state stops the node anyway.
                at = at.max(found.end);
            }
        }
        at
    }

    /// The leading messages of `from..to` that have the same number of copies, in a run that starts at `begins`.
    fn live_part(
        &self,
        queue: QueueId,
        run: &Run,
        begins: Offset,
        Range {
            start: from,
            end: to,
        }: Range<Offset>,
    ) -> LiveRun {
        let k = from.0.saturating_sub(begins.0);
        let count = saturating_u32(to.0.saturating_sub(from.0)).max(1);
        let (copies, count) = match run.shared {
            true => self.context.messages.live.copies(run.id_at(k), count),
            false => (1, count),
        };
        LiveRun {
            body: run.body_at(k),
            count,
            bytes: share(run.bytes, count, run.count),
            copies,
            is_output: false,
            queue,
            offset: from,
            is_in_stream: false,
        }
    }

    /// Ends a survey and returns the messages that moved from one queue to another since it began: they
    /// may be live, too. `None` if the survey must be repeated: too many moved, or the state was
    /// replaced.
    pub fn end_survey(&mut self, surveyor: Surveyor) -> Option<alloc::vec::Vec<BodyRef>> {
        self.context.messages.live.take_moves(surveyor)
    }

    /// How much is live in the log entries `first_index..=last_index`, to whole buckets of
    /// [`crate::data::limits::BODY_BUCKET_INDEXES`]. Counts at most `buckets_max` buckets, to keep the call
    /// short, and also returns the first index that was not counted.
    #[must_use]
    pub fn live_in(
        &self,
        first_index: u64,
        last_index: u64,
        buckets_max: usize,
    ) -> (LiveBodies, Option<u64>) {
        self.local_in(first_index, last_index, buckets_max, 0)
    }

    /// Like [`Self::live_in`], but without the messages that only streams keep in buckets before the entry `streams_from`.
    #[must_use]
    pub fn local_in(
        &self,
        first_index: u64,
        last_index: u64,
        buckets_max: usize,
        streams_from: u64,
    ) -> (LiveBodies, Option<u64>) {
        let live = &self.context.messages.live;
        live.live_in(first_index, last_index, buckets_max, streams_from)
    }

    /// Like [`Self::body_is_live`], with the same exception as [`Self::local_in`].
    #[must_use]
    pub fn body_is_local(&self, first_index: u64, last_index: u64, streams_from: u64) -> bool {
        let live = &self.context.messages.live;
        live.any_live(first_index, last_index, streams_from)
    }

    /// Like [`Self::live_bodies`], with the same exception as [`Self::local_in`].
    #[must_use]
    pub fn local_bodies(&self, streams_from: u64) -> alloc::vec::Vec<(u64, u64)> {
        self.context.messages.live.live_runs(streams_from)
    }

    /// Whether the message at an offset of a queue is still in it.
    #[must_use]
    pub fn is_live(&self, queue: QueueId, offset: Offset) -> bool {
        let queue = self.queues.get(&queue);
        if let Some(kept) = queue.and_then(|queue| queue.kept) {
            let kept = &self.context.messages[kept];
            return (kept.first_offset..kept.next_offset).contains(&offset)
                && kept.past_gap(offset) == offset;
        }
        queue.is_some_and(|queue| queue.has_offset(&self.context.messages, offset))
    }
}
