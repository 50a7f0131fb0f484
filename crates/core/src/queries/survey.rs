//! Which message bodies are still wanted: for those who store them. No part of the state: nothing here
//! is in rows or digests, and no answer depends on it.
//!
//! A survey tells every live message of a state that goes on changing between its calls. Messages only
//! ever leave (a body once dead stays dead), so what it tells is at least what is live at its end, but
//! for messages that move between queues behind its back: those are noted while it runs, see
//! [`State::end_survey`].

use crate::data::id::{BodyRef, MessageId, Offset, QueueId, saturating_u32};
use crate::data::row::{Run, share};
use crate::data::view::LiveBodies;
use crate::state::State;

/// Neighbouring messages of one publish that are all live, in equally many queues: items `body.item` and on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LiveRun {
    /// Bytes of the first.
    pub body: BodyRef,
    /// How many, at least 1.
    pub count: u32,
    /// Their bytes together.
    pub bytes: u64,
    /// How many queues have them. Each of these tells them.
    pub copies: u32,
}

/// Where a survey goes on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SurveyCursor {
    queue: QueueId,
    offset: Offset,
}

impl State {
    /// Begins a survey; the one before, if it has not ended, is cut off.
    pub fn begin_survey(&mut self) -> SurveyCursor {
        self.context.messages.live.watch_moves();
        SurveyCursor::default()
    }

    /// Tells the live messages from `from` on, with at most `looks_max` looks (at a run or a queue each).
    /// Answers where to go on, or none when that was all.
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
                    offset: Offset(0),
                };
            }
            while let Some((first, count)) = queue.group.state_range(at.offset) {
                let end = first.plus(count);
                at.offset = first;
                let runs = &self.context.messages[queue.source].runs;
                runs.each_run_in(first, end, |begins, run| {
                    let to = end.min(begins.plus(u64::from(run.count)));
                    at.offset = first.max(begins);
                    while left > 0 && at.offset < to {
                        left -= 1;
                        let part = self.live_part(&run, begins, at.offset, to);
                        tell(part);
                        at.offset = at.offset.plus(u64::from(part.count));
                    }
                    at.offset >= to
                });
                if left == 0 {
                    return Some(at);
                }
                // Without a run the messages would be told again and again; a broken state ends the node.
                at.offset = at.offset.max(end);
            }
            if left == 0 {
                return Some(at);
            }
            left -= 1;
        }
        None
    }

    /// The first of the messages `from..to` of a run that begins at `begins`, as many as equally many queues have.
    fn live_part(&self, run: &Run, begins: Offset, from: Offset, to: Offset) -> LiveRun {
        let k = from.0.saturating_sub(begins.0);
        let count = saturating_u32(to.0.saturating_sub(from.0)).max(1);
        let (copies, count) = match run.shared {
            true => {
                let first = MessageId(run.first_message_id.0.saturating_add(k));
                self.context.messages.live.copies(first, count)
            }
            false => (1, count),
        };
        LiveRun {
            body: BodyRef {
                position: run.body.position,
                item: run.body.item.saturating_add(saturating_u32(k)),
            },
            count,
            bytes: share(run.bytes, count, run.count),
            copies,
        }
    }

    /// Ends a survey and tells the messages that moved from one queue to another since it began: they
    /// may be live, too. None if the survey must be made anew: too many moved, or the state was
    /// replaced.
    pub fn end_survey(&mut self) -> Option<alloc::vec::Vec<BodyRef>> {
        self.context.messages.live.take_moves()
    }

    /// How much is live in the log entries `first_index..=last_index`, to whole buckets of
    /// [`crate::data::limits::BODY_BUCKET_INDEXES`]; in at most `buckets_max` of them, so that nobody waits
    /// long, and the first index that is left.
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
        queue.is_some_and(|queue| queue.group.contains(offset))
    }
}
