//! Removes messages that a consumer group has not finished: those that its stream has cut by retention, and those that have expired.
//!
//! `tail.rs` handles cut messages that the group has not reached. This file *sweeps* (removes) the cut ones before the group's position, a
//! bounded number per entry. A lease outlasts the cut: the stream *holds* the message until the lease ends.

use crate::context::ApplyContext;
use crate::data::id::{Offset, QueueId, WallTime, saturating_u32};
use crate::data::limits::{EXPIRIES_PER_ENTRY_MAX, HANDED_OUT_PER_ENTRY_MAX};
use crate::queue::Queue;

impl Queue {
    /// Drops unfinished messages below the group's position that the stream has trimmed, within the entry's budget. Leased ones are pinned.
    pub(crate) fn sweep(&mut self, context: &mut ApplyContext) {
        let kept_from = context.messages[self.source].first_offset;
        while context.sweep_left > 0
            && let Some(cursor) = self.group.cursor_row()
            && let Some((first, count)) = self.group.exception_at_or_after(cursor.cut_below)
            && first < kept_from
        {
            let end = first.plus(count).min(kept_from);
            let swept_to = if self.group.lease_of(first).is_some() {
                context.sweep_left -= 1;
                context.messages.hold(self.source, first, end);
                end
            } else {
                self.drop_exceptions(first, end, context)
            };
            if let Some(cursor) = &mut self.group.cursor {
                cursor.row.cut_below = swept_to;
            }
        }
    }

    /// Drops as many of the trimmed messages `first..end`, all in the same state, as the entry's budget allows. Returns where it stopped.
    fn drop_exceptions(
        &mut self,
        first: Offset,
        end: Offset,
        context: &mut ApplyContext,
    ) -> Offset {
        let end = self.charge_sweep(first, end, context);
        let ready = self.group.ready.at_or_after(first);
        // A group delivers nothing while a trimmed message is still marked ready, so wake waiting receivers when one is dropped.
        self.group.became_ready |= ready.is_some_and(|(found, _)| found == first);
        let count = end.0 - first.0;
        if self.take_out(first, count, context) != count {
            context.halt("a message is not where it was seen");
        }
        self.drop_cut(first, count, context);
        end
    }

    /// Forgets and counts the leading messages of a range that the stream has cut, and returns their number. The caller has taken the range
    /// out of its state.
    pub(crate) fn drop_cut(
        &mut self,
        first: Offset,
        count: u64,
        context: &mut ApplyContext,
    ) -> u64 {
        let cut = count.min(self.uncut(&context.messages, first).0 - first.0);
        if cut > 0 {
            self.forget(first, cut, context);
            self.counters.cut = self.counters.cut.saturating_add(cut);
        }
        cut
    }

    /// Called when the leases of `first..end` have ended. Unpins those that the stream has already trimmed, so that they can be freed.
    pub(crate) fn let_go(&self, first: Offset, end: Offset, context: &mut ApplyContext) {
        if let Some(cursor) = self.group.cursor.as_deref()
            && first < cursor.row.cut_below
        {
            let end = end.min(cursor.row.cut_below);
            if let Err(reason) = context.messages.let_go(self.source, first, end) {
                context.halt(reason);
            }
        }
    }

    /// The group's leased ranges that the stream has cut and still holds, each as first offset and end.
    pub(crate) fn leases_of_cut(&self) -> impl Iterator<Item = (Offset, Offset)> {
        let below = self.group.cursor_row();
        let below = below.map_or(Offset(0), |cursor| cursor.cut_below);
        let leases = self.group.leases.range(..below);
        leases.map(move |(first, lease)| (*first, first.plus(lease.count.into()).min(below)))
    }

    /// Returns (deadline, stream id) if age-based retention is overdue in the group's stream. See `timers/retention.rs`.
    #[inline]
    pub(crate) fn overdue_stream(&self, context: &ApplyContext) -> Option<(WallTime, QueueId)> {
        self.group.cursor.as_ref()?;
        context.messages.overdue(self.source, context.wall_now)
    }

    /// Whether a group must pause deliveries until later entries have finished its seek, or dropped the ready messages that its stream trimmed.
    pub(crate) fn waits_for_sweep(&self, context: &ApplyContext) -> bool {
        let Some(cursor) = self.group.cursor.as_deref() else {
            return false;
        };
        let cut = cursor.row.position;
        let cut = cut.min(context.messages[self.source].first_offset);
        let first_ready = self.group.ready.at_or_after(Offset(0));
        cursor.row.seeking.is_some() || first_ready.is_some_and(|(first, _)| first < cut)
    }

    /// If the stream's message at `first` has expired: how many consecutive messages from there share its expiry time. Otherwise 0.
    pub(crate) fn expired_at(&self, first: Offset, context: &ApplyContext) -> u64 {
        let found = context.messages[self.source]
            .stream_expiries()
            .at_or_after(first);
        let found = found.filter(|(at, span)| *at == first && span.value <= context.wall_now);
        found.map_or(0, |(_, span)| span.count)
    }

    /// How many consecutive stream messages from `first`, up to `max`, have not expired.
    pub(crate) fn unexpired(&self, first: Offset, max: u32, context: &ApplyContext) -> u32 {
        let expiries = context.messages[self.source].stream_expiries();
        let (mut at, end) = (first, first.plus(max.into()));
        while let Some((found, span)) = expiries.at_or_after(at).filter(|(at, _)| *at < end) {
            if span.value <= context.wall_now {
                return saturating_u32(found.0 - first.0);
            }
            at = found.plus(span.count);
        }
        max
    }

    /// The group's first ready range at or after `from` that begins with an unexpired message. The search gives up after a bounded number
    /// of expired ranges.
    pub(crate) fn first_unexpired(
        &self,
        from: Offset,
        context: &ApplyContext,
    ) -> Option<(Offset, u64)> {
        let mut at = from;
        for _ in 0..EXPIRIES_PER_ENTRY_MAX {
            let (first, count) = self.ready_at_or_after(&context.messages, at)?;
            match self.expired_at(first, context) {
                0 => return Some((first, count)),
                expired => at = first.plus(expired),
            }
        }
        None
    }

    /// Advances a group past its next messages that have expired or must wait for their key. Returns whether there were any.
    pub(crate) fn pass_over_all(&mut self, context: &mut ApplyContext) -> bool {
        self.is_group() && self.pass_over(true, context) | self.pass_over(false, context)
    }

    /// Whether a `Receive` can be granted a ready message, after a group has skipped expired messages and busy keys.
    pub(crate) fn has_grantable(&mut self, context: &mut ApplyContext) -> bool {
        let has_passed = self.pass_over_all(context);
        !has_passed
            || self.group.ready.len() > self.group.ready.aside_len()
                && context.sweep_left > 0
                && !self.waits_for_keys(&context.messages)
    }

    /// Like `pass_over_all`, but only for ordinary messages or only for those granted `alone`. If the sweep budget runs out, the next entry
    /// continues.
    pub(crate) fn pass_over(&mut self, alone: bool, context: &mut ApplyContext) -> bool {
        let mut has_found = false;
        while let Some(next) = self.group.ready.next(alone) {
            let expired = self.expired_at(next.first, context).min(next.count);
            let busy = self.busy_in_tail(next, context);
            if expired == 0 && busy.is_none() {
                break;
            }
            has_found = true;
            if context.sweep_left == 0 {
                self.group.handed_out = HANDED_OUT_PER_ENTRY_MAX;
                break;
            }
            if let Some(part) = busy {
                context.sweep_left -= 1;
                self.pass_busy(part, context);
                self.skip_gap(&context.messages);
                continue;
            }
            let first = next.first;
            let end = self.charge_sweep(first, first.plus(expired), context);
            let count = end.0 - first.0;
            self.group.ready.take_next(count, alone);
            self.forget(first, count, context);
            self.group.pass(end);
            self.skip_gap(&context.messages);
            self.counters.expired = self.counters.expired.saturating_add(count);
        }
        // The budget ran out while skipping, so wake waiting `Receive` calls to retry in a later entry.
        self.group.became_ready |= has_found && context.sweep_left == 0;
        has_found
    }
}
