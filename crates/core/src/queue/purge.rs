//! Removes the messages of a queue that are not in flight, a bounded number at a time.

use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::data::id::Offset;
use crate::data::limits;
use crate::data::version::WITHDRAWN_IDS;
use crate::group::ConsumerGroup;
use crate::queue::Queue;

/// What is removed besides ready messages.
#[derive(Clone, Copy)]
pub(crate) struct PurgeScope {
    pub(crate) delayed: bool,
    pub(crate) parked: bool,
    /// The deduplication ids of the messages. A queue that is deleted loses all at once.
    pub(crate) ids: bool,
}

impl Queue {
    /// Removes messages that are not in flight, up to one command's limit. Returns how many, and whether that was all.
    pub(crate) fn purge_all(&mut self, context: &mut ApplyContext) -> (u64, bool) {
        let wanted = PurgeScope {
            delayed: true,
            parked: true,
            ids: false,
        };
        let (messages, all) =
            self.purge(context.messages[self.source].next_offset, wanted, context);
        self.counters.purged = self.counters.purged.saturating_add(messages);
        (messages, all)
    }

    /// Removes messages below an offset, up to one command's limit. Returns how many, and whether that was all.
    pub(crate) fn purge(
        &mut self,
        below: Offset,
        wanted: PurgeScope,
        context: &mut ApplyContext,
    ) -> (u64, bool) {
        let mut messages: u64 = 0;
        for _ in 0..limits::PURGE_SPANS_MAX {
            let max = limits::PURGE_MESSAGES_MAX.saturating_sub(messages);
            let Some((first, count)) = self.group.purgeable(below, wanted) else {
                return (messages, true);
            };
            let count = count.min(max);
            // Each line that changes is as much work as a span.
            let keyed = context.messages[self.source].key_part(first, first.plus(count));
            let count = keyed.map_or(count, |part| part.end.0 - first.0);
            if count == 0 {
                break;
            }
            if self.take_out(first, count, context) != count {
                context.halt("a message is not where it was seen");
                break;
            }
            if wanted.ids {
                self.withdraw_ids(first, first.plus(count), context);
            }
            self.forget(first, count, context);
            messages = messages.saturating_add(count);
        }
        let rest = self.group.purgeable(below, wanted);
        (messages, rest.is_none())
    }

    /// Frees the deduplication ids of messages that somebody is about to remove. Otherwise a message that is published in the place of one
    /// would be dropped as its duplicate.
    pub(crate) fn withdraw_ids(&self, first: Offset, end: Offset, context: &mut ApplyContext) {
        if !context.has(WITHDRAWN_IDS) || context.deduplication.count_of(self.id) == 0 {
            return;
        }
        let mut messages = Vec::new();
        context.messages[self.source]
            .runs
            .each_run_in(first, end, |start, run| {
                let id = |at: Offset| run.id_at(at.0 - start.0);
                messages.push(id(start.max(first))..id(start.plus(run.count.into()).min(end)));
                true
            });
        // Messages that moved here keep their ids, which may lie in the range of others.
        messages.sort_unstable_by_key(|range| range.start);
        messages.dedup_by(|next, range| {
            let joins = next.start <= range.end;
            if joins {
                range.end = range.end.max(next.end);
            }
            joins
        });
        context.deduplication.end_windows(self.id, &messages);
    }
}

impl ConsumerGroup {
    /// The first neighbours below an offset that a purge removes.
    fn purgeable(&self, below: Offset, wanted: PurgeScope) -> Option<(Offset, u64)> {
        let cut = |(first, count): (Offset, u64)| {
            let there = below.0.checked_sub(first.0)?;
            (there > 0).then_some((first, count.min(there)))
        };
        let ready = self.ready.at_or_after(Offset(0));
        let retries = || {
            let retries = self.delayed.first().filter(|_| wanted.delayed);
            retries.map(|(first, span)| (first, span.count))
        };
        let scheduled = || {
            let scheduled = self.scheduled.at_or_after(Offset(0));
            let scheduled = scheduled.filter(|_| wanted.delayed);
            scheduled.map(|(first, count, _)| (first, count))
        };
        let parked = || {
            let parked = self.parked.first_in(..).filter(|_| wanted.parked);
            parked.map(|(first, _)| (first, 1))
        };
        ready
            .and_then(cut)
            .or_else(|| retries().and_then(cut))
            .or_else(|| scheduled().and_then(cut))
            .or_else(|| parked().and_then(cut))
    }
}
