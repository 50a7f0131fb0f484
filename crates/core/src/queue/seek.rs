//! Seeks: moving a consumer group to another position in its stream. [`crate::command::SeekGroup`] has the rules.
//!
//! A seek takes effect at once: the old leases are void, and deliveries pause. A group may track a million unfinished messages, so they are
//! cleared in bounded steps, each of which leaves the counters consistent. `delivery/readers.rs` ends the leases first.

use crate::context::ApplyContext;
use crate::data::id::Offset;
use crate::data::limits::{PRIORITY_DEFAULT, SPAN_CHUNK};
use crate::data::outcome::{Outcome, Rejection};
use crate::data::version::SEEKS_KEEP_PENDING;
use crate::queue::Queue;

impl Queue {
    /// The offset below which a seek to `to` with `keeps_pending` leaves the group's messages; `None` if it is an ordinary seek.
    pub(crate) fn kept_by_seek(
        &self,
        to: Offset,
        context: &ApplyContext,
    ) -> Result<Option<Offset>, Rejection> {
        let cursor = self.group.cursor_row();
        let Some(cursor) = cursor.filter(|_| context.has(SEEKS_KEEP_PENDING)) else {
            return Ok(None);
        };
        let end = to.min(
            cursor
                .seeking
                .map_or(cursor.position, |_| cursor.kept_below),
        );
        // A seek rebuilds the order of all keys, which no message can outlast.
        match self.group.keys.is_empty() {
            true => Ok(Some(end)),
            false if self.group.pending_below(end) == 0 => Ok(None),
            false => Err(Rejection::InvalidField {
                field: "name",
                must: "have no earlier pending entries while its stream has ordering keys; acknowledge them first",
            }),
        }
    }

    /// Predicts the outcome of a seek to `to`, which must be a retained offset or the stream's end.
    pub(crate) fn preview_seek(
        &self,
        to: Offset,
        kept_below: Option<Offset>,
        context: &ApplyContext,
    ) -> Option<Outcome> {
        let (cursor, view) = (self.group.cursor_row()?, self.group_view(context)?);
        let (group, stream) = (&self.group, &context.messages[self.source]);
        // Count the pending messages below `end`, including those published since the group last caught up with its stream.
        let below =
            |end: Offset| group.pending_below(end) + end.0.saturating_sub(cursor.seen_end.0);
        let before = below(to);
        let end = stream.readable_end();
        let all = group.messages() + (end.0 - cursor.seen_end.0);
        let not_done = all - before - group.parked.len_below(to);
        let kept = stream.first_offset.max(kept_below.unwrap_or_default());
        Some(Outcome::PositionMoved {
            offset: to,
            previous: view.oldest_pending_offset,
            replayed: (end.0 - to.0 - not_done).saturating_sub(stream.gaps_in(to, cursor.position)),
            skipped: (before - below(kept))
                .saturating_sub(stream.gaps_in(cursor.position.max(kept), to)),
        })
    }

    /// Begins a seek, or changes the target of the seek in progress.
    pub(crate) fn begin_seek(&mut self, to: Offset, kept_below: Option<Offset>) {
        if let Some(cursor) = &mut self.group.cursor {
            cursor.row.seeking = Some(to);
            cursor.row.kept_below = kept_below.unwrap_or_default();
            if kept_below.is_none() {
                cursor.row.first_fence = self.group.next_fence;
            }
        }
        if let Some(keys) = self.group.keys.existing_mut() {
            keys.free_all();
        }
    }

    /// Marks messages as ready after a seek ended their lease, delay or parking; later steps skip or replay them. Trimmed ones are dropped.
    pub(crate) fn put_back_for_seek(
        &mut self,
        first: Offset,
        count: u64,
        context: &mut ApplyContext,
    ) {
        let cut = self.drop_cut(first, count, context);
        if cut < count {
            let ready = &mut self.group.ready;
            ready.put(first.plus(cut), count - cut, PRIORITY_DEFAULT, false);
        }
    }

    /// Continues the seek of a group that has no leases left to end, within the entry's sweep budget.
    pub(crate) fn go_on_seeking(&mut self, context: &mut ApplyContext) {
        while context.sweep_left > 0
            && context.broken.is_none()
            && let Some(goal) = self.group.seeking()
        {
            let to = self.uncut(&context.messages, goal);
            let has_worked = self.end_a_delay(context)
                || self.skip_some(to, context)
                || self.ready_an_exception(to, context)
                || self.replay_some(to, context)
                || self.forget_some_deliveries(to, context)
                || self.forget_some_places(context);
            if !has_worked {
                self.end_seek(to, context);
            }
        }
    }

    fn end_seek(&mut self, to: Offset, context: &ApplyContext) {
        let Some(cursor) = &mut self.group.cursor else {
            return;
        };
        let row = &mut cursor.row;
        (row.position, row.seeking, row.kept_below) = (to, None, Offset(0));
        // Gaps that were cut before the position during the seek have passed for messages.
        let gaps = context.messages[self.source].gaps_in(to, row.seen_end);
        let miscounted = core::mem::replace(&mut row.gaps, gaps);
        self.counters.cut = (self.counters.cut + gaps).saturating_sub(miscounted);
        self.group.became_ready = true;
        self.skip_gap(&context.messages);
    }

    fn end_a_delay(&mut self, context: &mut ApplyContext) -> bool {
        let Some((first, span)) = self.group.delayed.at_or_after(self.group.kept_below()) else {
            return false;
        };
        let end = first.plus(span.count);
        let end = self.group.charge_sweep(first, end, &mut context.sweep_left);
        let count = self.group.take_out(first, end.0 - first.0, context);
        self.put_back_for_seek(first, count, context);
        true
    }

    /// Skips the first range of ready messages before the seek target `to`. Returns false if there is none.
    fn skip_some(&mut self, to: Offset, context: &mut ApplyContext) -> bool {
        let ready = self.group.ready.at_or_after(self.group.kept_below());
        let Some((first, count)) = ready.filter(|(first, _)| *first < to) else {
            return false;
        };
        let end = first.plus(count).min(to);
        let end = self.group.charge_sweep(first, end, &mut context.sweep_left);
        self.group.ready.remove(first, end);
        self.group.pass(end);
        let count = end.0 - first.0;
        let cut = self.drop_cut(first, count, context);
        self.forget(first, count, context);
        let gaps = context.messages[self.source].gaps_in(first, end);
        let gaps = gaps.min(self.ready_gaps());
        if let Some(cursor) = &mut self.group.cursor {
            cursor.row.gaps -= gaps;
        }
        self.counters.skipped = self.counters.skipped.saturating_add(count - cut - gaps);
        true
    }

    /// Makes one range of parked, isolated or key-blocked messages at or after `to` plainly ready. Returns false if there is none.
    fn ready_an_exception(&mut self, to: Offset, context: &mut ApplyContext) -> bool {
        let parked = self.group.parked.first_in(to..).map(|(at, _)| (at, 1));
        let alone = || {
            self.group
                .ready
                .next(true)
                .map(|next| (next.first, next.count))
        };
        let aside = || self.group.ready.aside().next();
        let Some((first, count)) = parked.or_else(alone).or_else(aside) else {
            return false;
        };
        context.sweep_left -= 1;
        let count = self.group.take_out(first, count, context);
        self.put_back_for_seek(first, count, context);
        true
    }

    /// Makes the first range of finished messages at or after the seek's target ready again.
    fn replay_some(&mut self, to: Offset, context: &mut ApplyContext) -> bool {
        let ready = &mut self.group.ready;
        let first = match ready.at_or_after(to) {
            Some((first, count)) if first == to => to.plus(count),
            _ => to,
        };
        let stream = &context.messages[self.source];
        let end = ready.at_or_after(first);
        let end = end.map_or(stream.readable_end(), |(end, _)| end);
        if first >= end {
            return false;
        }
        context.sweep_left -= 1;
        ready.put(first, end.0 - first.0, PRIORITY_DEFAULT, false);
        let gaps = stream.gaps_in(first, end);
        self.counters.replayed = (self.counters.replayed).saturating_add(end.0 - first.0 - gaps);
        self.add_gaps(gaps, &context.messages);
        true
    }

    /// Clears the delivery records of one range of messages at or after the seek target `to`. Returns false if there are none.
    fn forget_some_deliveries(&mut self, to: Offset, context: &mut ApplyContext) -> bool {
        let Some(first) = self.group.first_known(to) else {
            return false;
        };
        // Limit the range, so that messages without any record do not use up the entry's budget.
        let stream_end = context.messages[self.source].readable_end();
        let end = first.plus(SPAN_CHUNK).min(stream_end);
        let end = self.group.charge_sweep(first, end, &mut context.sweep_left);
        self.forget(first, end.0 - first.0, context);
        true
    }

    /// Clears one piece of the state of ordering keys: the recorded order of a range of prefetched messages, or a parked message's hold on
    /// its key. Returns false if there was nothing to clear.
    fn forget_some_places(&mut self, context: &mut ApplyContext) -> bool {
        let group = &mut self.group;
        if let Some((first, span)) = group.keys.places.first() {
            group.keys.places.remove(first, first.plus(span.count));
        } else if let Some(at) = group.parked.held.first().map(|(at, _)| *at) {
            group.parked.unhold(at);
        } else {
            return false;
        }
        context.sweep_left -= 1;
        true
    }
}
