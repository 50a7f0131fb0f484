//! What a group of a stream loses unread: what retention has cut, and messages whose own time to live is over.
//!
//! `tail` subtracts what was cut of the tail. Exceptions are *swept* here, in bounded steps. A lease outlasts the cut: the stream *holds*
//! its message until it ends.

use crate::context::ApplyContext;
use crate::data::id::{Offset, QueueId, WallTime, saturating_u32};
use crate::data::limits::{EXPIRIES_PER_ENTRY_MAX, HANDED_OUT_PER_ENTRY_MAX};
use crate::queue::Queue;

impl Queue {
    /// Sweeps exceptions that are cut, as far as the entry has work left.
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

    /// Counts neighbours in one state as cut, and returns how far it got.
    fn drop_exceptions(
        &mut self,
        first: Offset,
        end: Offset,
        context: &mut ApplyContext,
    ) -> Offset {
        let end = self.afford(first, end, context);
        let ready = self.group.ready.at_or_after(first);
        // Nothing was granted while they were first.
        self.group.became_ready |= ready.is_some_and(|(found, _)| found == first);
        let count = end.0 - first.0;
        if self.take_out(first, count, context) != count {
            context.halt("a message is not where it was seen");
        }
        self.drop_cut(first, count, context);
        end
    }

    /// Counts the cut messages among these, and returns their number. They are the first ones, and in no state now.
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

    /// The leases of `first..end` have ended: the stream need not hold those of them that are cut.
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

    /// Its leases on messages that the stream holds for it, each as first offset and end.
    pub(crate) fn leases_of_cut(&self) -> impl Iterator<Item = (Offset, Offset)> {
        let below = self.group.cursor_row();
        let below = below.map_or(Offset(0), |cursor| cursor.cut_below);
        let leases = self.group.leases.range(..below);
        leases.map(move |(first, lease)| (*first, first.plus(lease.count.into()).min(below)))
    }

    /// Since when the stream of a group is overdue, and its id: see `timers/retention.rs`. None for another queue.
    #[inline]
    pub(crate) fn overdue_stream(&self, context: &ApplyContext) -> Option<(WallTime, QueueId)> {
        self.group.cursor.as_ref()?;
        context.messages.overdue(self.source, context.wall_now)
    }

    /// Whether a group must grant nothing until later entries have done their part of a seek or a sweep.
    pub(crate) fn waits_for_sweep(&self, context: &ApplyContext) -> bool {
        let Some(cursor) = self.group.cursor.as_deref() else {
            return false;
        };
        let cut = cursor.row.position;
        let cut = cut.min(context.messages[self.source].first_offset);
        let first_ready = self.group.ready.at_or_after(Offset(0));
        cursor.row.seeking.is_some() || first_ready.is_some_and(|(first, _)| first < cut)
    }

    /// How many neighbours of a group's stream, from `first` on, have expired at one time. 0 if that one has not.
    pub(crate) fn expired_at(&self, first: Offset, context: &ApplyContext) -> u64 {
        let found = context.messages[self.source]
            .stream_expiries()
            .at_or_after(first);
        let found = found.filter(|(at, span)| *at == first && span.value <= context.wall_now);
        found.map_or(0, |(_, span)| span.count)
    }

    /// How many of `max` neighbours of a group's stream come before the first one that has expired.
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

    /// The first ready neighbours of a group at or after an offset that begin with an unexpired one. Also `None` if they are too far.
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

    /// Lets a group pass over the next messages, of both kinds, that have expired or whose keys are busy. False if there are none.
    pub(crate) fn pass_over_all(&mut self, context: &mut ApplyContext) -> bool {
        self.is_group() && self.pass_over(true, context) | self.pass_over(false, context)
    }

    /// Whether a `Receive` can be granted a ready message, after a group has skipped expired messages and busy keys.
    pub(crate) fn has_grantable(&mut self, context: &mut ApplyContext) -> bool {
        let has_passed = self.pass_over_all(context);
        !has_passed
            || self.group.ready.len() > self.group.ready.aside_len() && context.sweep_left > 0
    }

    /// Like `pass_over_all`, for one kind of message. If the entry has no work left, the group hands out again in the next one.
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
                continue;
            }
            let first = next.first;
            let end = self.afford(first, first.plus(expired), context);
            let count = end.0 - first.0;
            self.group.ready.take_next(count, alone);
            self.forget(first, count, context);
            self.group.pass(end);
            self.counters.expired = self.counters.expired.saturating_add(count);
        }
        // A caller of `Receive` may try again.
        self.group.became_ready |= has_found && context.sweep_left == 0;
        has_found
    }
}
