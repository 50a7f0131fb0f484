//! Removes the messages of a queue that are not in flight, a bounded number at a time.

use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::data::id::Offset;
use crate::data::limits;
use crate::data::status::Exit;
use crate::data::version::WITHDRAWN_IDS;
use crate::group::ConsumerGroup;
use crate::queue::Queue;

/// What is removed besides ready messages.
#[derive(Clone, Copy)]
pub(crate) struct PurgeScope {
    pub(crate) delayed: bool,
    pub(crate) parked: bool,
    /// Whether to forget the messages' deduplication ids. Not needed when deleting a queue, which drops all its ids at once.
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
            if max == 0 || context.broken.is_some() {
                break;
            }
            let count = self.purge_part(first, first.plus(count.min(max)), wanted.ids, context);
            messages = messages.saturating_add(count);
        }
        let rest = self.group.purgeable(below, wanted);
        (messages, rest.is_none())
    }

    /// Removes the first of the messages `first..end`, none of which is in flight, and with `ids` their deduplication ids. Returns how many.
    pub(crate) fn purge_part(
        &mut self,
        first: Offset,
        end: Offset,
        ids: bool,
        context: &mut ApplyContext,
    ) -> u64 {
        // End this step after the first range that has a key: updating a key's order costs as much as removing a span.
        let keyed = context.messages[self.source].key_part(first, end);
        let count = self.take_out(
            first,
            keyed.map_or(end, |part| part.end).0 - first.0,
            context,
        );
        if count == 0 {
            context.halt("a message is not where it was seen");
        }
        if ids {
            self.withdraw_ids(first, first.plus(count), context);
        }
        self.depart(first, count, Exit::Deleted, context);
        count
    }

    /// Frees the deduplication ids of messages that are about to be removed on request. Otherwise a replacement that is published with the
    /// same id would be dropped as a duplicate.
    pub(crate) fn withdraw_ids(&self, first: Offset, end: Offset, context: &mut ApplyContext) {
        if !context.has(WITHDRAWN_IDS) || context.deduplication.count_of(self.id) == 0 {
            return;
        }
        let mut messages = Vec::new();
        context.messages[self.source].each_run_in(first, end, |start, run| {
            let id = |at: Offset| run.id_at(at.0 - start.0);
            messages.push(id(start.max(first))..id(start.plus(run.count.into()).min(end)));
            true
        });
        // Sort and merge the id ranges: messages moved from other queues keep their ids, so the ranges may be unordered or overlap.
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
    /// The next range before `below` that a purge removes, as (first offset, count).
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
