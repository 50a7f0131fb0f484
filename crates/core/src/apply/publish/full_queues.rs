//! Leaves out the full queues of messages that may skip them. [`crate::command::RunOptions::skips_full_queues`] has the rules.

use alloc::vec::Vec;
use core::ops::Range;

use super::judge::Judge;
use super::router::Queues;
use crate::command::PublishRun;
use crate::data::limits::ROUTE_HOPS_MAX;
use crate::data::outcome::{RefusedItem, Rejection};

impl Judge<'_> {
    /// The queues for the rest of a run, after `refusal` has ended a part of it. `skipped` keeps the refusal of the first full queue.
    pub(super) fn skip_after(
        &mut self,
        refusal: Rejection,
        run: &PublishRun,
        queues: &Queues,
        skipped: &mut Option<Rejection>,
    ) -> Result<Queues, Rejection> {
        if !run.options.skips_full_queues || !matches!(refusal, Rejection::QueueFull { .. }) {
            return Err(refusal);
        }
        // The size is rounded up, so that the queue which refused is full for it, too.
        let bytes = run.bytes.div_ceil(run.count.into());
        let (open, first_full) = self.without_full(run, queues, bytes);
        let first_full = skipped.take().or(first_full);
        if open == Queues::None || open.len() == queues.len() {
            return Err(first_full.unwrap_or(refusal));
        }
        let limit = ROUTE_HOPS_MAX as u64;
        let copies_left = self.copies_left.checked_sub(open.len());
        self.copies_left = copies_left.ok_or(Rejection::TooManyCopies { limit })?;
        *skipped = first_full;
        Ok(open)
    }

    /// The queues of one message of a marked run, and the refusal of the first one that it skips.
    pub(super) fn skip_for_one(
        &self,
        run: &PublishRun,
        queues: Queues,
    ) -> (Queues, Option<Rejection>) {
        if !run.options.skips_full_queues || queues.len() < 2 || self.is_stopped(run) {
            return (queues, None);
        }
        match self.without_full(run, &queues, run.bytes.div_ceil(run.count.into())) {
            (Queues::None, _) => (queues, None),
            divided => divided,
        }
    }

    pub(super) fn note_skipped(&mut self, items: Range<u32>, refusal: Option<&Rejection>) {
        if let Some(refusal) = refusal {
            self.skipped.extend(items.map(|item| RefusedItem {
                item,
                rejection: refusal.clone(),
            }));
        }
    }

    /// The queues that have capacity for one more message of this size, and the refusal of the first other one.
    fn without_full(
        &self,
        run: &PublishRun,
        queues: &Queues,
        bytes: u64,
    ) -> (Queues, Option<Rejection>) {
        let (readiness, together) = (self.readiness(run), self.must_fit(run));
        let (mut open, mut first_full) = (Vec::new(), None);
        let size = (bytes, run.options.body_bytes);
        for id in queues.ids() {
            match (self.incoming).judge(self.state, &[*id], 1, size, readiness, together) {
                (_, None) => open.push(*id),
                (_, refusal) => first_full = first_full.or(refusal),
            }
        }
        (open.into(), first_full)
    }
}
