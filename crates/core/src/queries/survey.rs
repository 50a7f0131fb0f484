//! Finds the message bodies that are still needed, for the code that stores them. This is not part of the state: nothing here
//! is in rows or digests, and no answer depends on it.
//!
//! A survey reports every live message of a state that keeps changing between its calls. A dead body stays
//! dead, so the survey reports at least what is live at its end. The exceptions are messages that move
//! between queues meanwhile: those are noted while it runs, see
//! [`State::end_survey`].

use crate::data::id::{BodyRef, Offset, QueueId, saturating_u32};
use crate::data::row::{Run, share};
use crate::data::view::LiveBodies;
use crate::messages::Messages;
use crate::state::State;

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
    /// Whether this is a result or a traceback, and no message of a queue.
    pub is_output: bool,
}

/// The position at which a survey (a scan for live message bodies) resumes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SurveyCursor {
    queue: QueueId,
    /// Whether `offset` refers to what a queue keeps beside its waiting messages: a stream's retained messages, or a work queue's outputs.
    is_in_kept: bool,
    offset: Offset,
}

impl State {
    /// Begins a scan for live message bodies. Any unfinished earlier survey is abandoned.
    pub fn begin_survey(&mut self) -> SurveyCursor {
        self.context.messages.live.watch_moves();
        SurveyCursor::default()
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
        for (id, queue) in self.queues.range(from.queue..) {
            if *id != at.queue {
                at = SurveyCursor {
                    queue: *id,
                    ..SurveyCursor::default()
                };
            }
            // For a consumer group, report only its corrections (replacement messages). The rest are reported with its stream.
            while left > 0
                && let Some((offset, run)) = queue.next_correction(at.offset)
            {
                left -= 1;
                at.offset = offset.plus(1);
                tell(self.live_part(run, offset, offset, at.offset));
            }
            if !at.is_in_kept && !queue.is_group() {
                let messages = &self.context.messages[queue.source];
                let next = |at| queue.group.state_range(at);
                at.offset = self.survey_ranges(messages, next, at.offset, &mut left, tell);
            }
            // Scan a stream's retained messages after its delayed ones, so that a message whose delay ends in between is not missed.
            if let Some(kept) = queue.kept.filter(|_| left > 0) {
                if !at.is_in_kept {
                    (at.is_in_kept, at.offset) = (true, Offset(0));
                }
                let messages = &self.context.messages[kept];
                let next = |at| messages.unfreed_range(at);
                at.offset = self.survey_ranges(messages, next, at.offset, &mut left, tell);
            }
            if let Some(statuses) = self.context.statuses.of(*id).filter(|_| left > 0) {
                if !at.is_in_kept {
                    (at.is_in_kept, at.offset) = (true, Offset(0));
                }
                for (offset, record) in statuses.from(at.offset).take(left) {
                    (at.offset, left) = (offset.plus(1), left - 1);
                    for output in record.outputs() {
                        tell(LiveRun {
                            body: output.body(),
                            count: 1,
                            bytes: output.bytes.get().into(),
                            copies: 1,
                            is_output: true,
                        });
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
        left: &mut usize,
        tell: &mut dyn FnMut(LiveRun),
    ) -> Offset {
        while let Some((first, count)) = next(at) {
            let end = first.plus(count);
            at = first;
            messages.runs.each_run_in(first, end, |begins, run| {
                let to = end.min(begins.plus(u64::from(run.count)));
                at = first.max(begins);
                while *left > 0 && at < to {
                    *left -= 1;
                    let part = self.live_part(&run, begins, at, to);
                    tell(part);
                    at = at.plus(u64::from(part.count));
                }
                at >= to
            });
            if *left == 0 {
                break;
            }
            // Always advance, or a range without a run would loop for ever. Such a broken state stops the node anyway.
            at = at.max(end);
        }
        at
    }

    /// The leading messages of `from..to` that have the same number of copies, in a run that starts at `begins`.
    fn live_part(&self, run: &Run, begins: Offset, from: Offset, to: Offset) -> LiveRun {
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
        }
    }

    /// Ends a survey and returns the messages that moved from one queue to another since it began: they
    /// may be live, too. `None` if the survey must be repeated: too many moved, or the state was
    /// replaced.
    pub fn end_survey(&mut self) -> Option<alloc::vec::Vec<BodyRef>> {
        self.context.messages.live.take_moves()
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
        self.context
            .messages
            .live
            .live_in(first_index, last_index, buckets_max)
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
