//! A consumer group accounts lazily for what its stream has added and cut: it *catches up* when it next changes. `group/cursor.rs` defines
//! the terms.
//!
//! So publishes and cuts do no work for an idle group. Views and searches add the outstanding difference, so the delay cannot be observed.

use crate::context::ApplyContext;
use crate::data::id::Offset;
use crate::data::limits::PRIORITY_DEFAULT;
use crate::data::partitions::KeyWait;
use crate::data::row::{Counters, CursorRow};
use crate::data::view::GroupView;
use crate::group::cursor::ReaderIndexEntry;
use crate::messages::Messages;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

/// The effort to remove an empty group, counted in messages.
const EMPTY_GROUP_EFFORT: u64 = 5;

/// What happened in a stream since a group caught up.
#[derive(Clone, Copy, Default)]
struct StreamDelta {
    /// The offsets that have become readable.
    new: u64,
    /// How many of them are those of aborted records. No other gap can be there, since the group catches up before it loses a message.
    aborted: u64,
    /// How many of the group's unread offsets the stream has trimmed, including any new ones.
    cut: u64,
    /// How many of these were gaps.
    cut_gaps: u64,
}

impl StreamDelta {
    #[inline]
    fn of(cursor: &CursorRow, stream: &Messages) -> Self {
        if cursor.has_positions {
            return Self::default();
        }
        let aborted = stream
            .aborted_readable()
            .saturating_sub(cursor.seen_aborted);
        let cut = stream.first_offset.0.saturating_sub(cursor.position.0);
        Self {
            new: stream.readable_end().0.saturating_sub(cursor.seen_end.0),
            aborted,
            cut,
            // After a cut, the group has all gaps that are left ahead of it.
            cut_gaps: match cut {
                0 => 0,
                _ => cut.min((cursor.gaps + aborted).saturating_sub(stream.readable_gaps())),
            },
        }
    }

    fn add_to(self, counters: &mut Counters) {
        let published = self.new.saturating_sub(self.aborted);
        counters.published = counters.published.saturating_add(published);
        counters.cut = counters.cut.saturating_add(self.cut - self.cut_gaps);
    }
}

impl Queue {
    /// Whether this queue is a consumer group of a stream.
    pub(crate) fn is_group(&self) -> bool {
        self.group.cursor.is_some()
    }

    /// Whether this queue is neither a stream nor a consumer group. Only such a queue can remove arbitrary messages.
    pub(crate) fn is_work_queue(&self) -> bool {
        !self.is_stream() && !self.is_group()
    }

    /// Updates a group's ready messages and counters for what its stream has added and cut. Does nothing for other queues.
    #[inline]
    pub(crate) fn catch_up(&mut self, store: &MessageStore) {
        let Some(cursor) = self.group.cursor.as_deref_mut() else {
            return;
        };
        let (row, stream) = (&mut cursor.row, &store[self.source]);
        let (unbooked, ready) = (StreamDelta::of(row, stream), &mut self.group.ready);
        if unbooked.new > 0 {
            ready.put(row.seen_end, unbooked.new, PRIORITY_DEFAULT, false);
            row.seen_end = row.seen_end.plus(unbooked.new);
            row.seen_aborted += unbooked.aborted;
            row.gaps += unbooked.aborted;
        }
        if unbooked.cut > 0 {
            ready.remove(row.position, stream.first_offset);
            row.position = stream.first_offset;
            row.gaps -= unbooked.cut_gaps;
        }
        unbooked.add_to(&mut self.counters);
        self.skip_gap(store);
    }

    fn unbooked(&self, store: &MessageStore) -> StreamDelta {
        let cursor = self.group.cursor.as_deref();
        cursor.map_or_else(StreamDelta::default, |cursor| {
            StreamDelta::of(&cursor.row, &store[self.source])
        })
    }

    /// The queue's counters, including what `catch_up` would add.
    pub(crate) fn counters_now(&self, store: &MessageStore) -> Counters {
        let mut counters = self.counters;
        self.unbooked(store).add_to(&mut counters);
        counters
    }

    /// The number of ready messages after a `catch_up`.
    pub(crate) fn ready_count(&self, store: &MessageStore) -> u64 {
        let unbooked = self.unbooked(store);
        let gaps = self.ready_gaps() + unbooked.aborted - unbooked.cut_gaps;
        let ready = self.group.ready.len().saturating_add(unbooked.new);
        ready.saturating_sub(unbooked.cut + gaps)
    }

    /// The number of messages in any state after a `catch_up`.
    pub(crate) fn message_count(&self, store: &MessageStore) -> u64 {
        let not_ready = self.group.messages() - self.group.ready.len();
        not_ready.saturating_add(self.ready_count(store))
    }

    /// For a group, raises `at` to the stream's first retained offset; below that, only leased messages remain. Other queues return `at`.
    pub(crate) fn uncut(&self, store: &MessageStore, at: Offset) -> Offset {
        match self.is_group() {
            true => at.max(store[self.source].first_offset),
            false => at,
        }
    }

    /// The first range of ready messages at or after an offset, as `catch_up` would leave it.
    pub(crate) fn ready_at_or_after(
        &self,
        store: &MessageStore,
        at: Offset,
    ) -> Option<(Offset, u64)> {
        self.without_gaps(store, self.uncut(store, at), |at| {
            let booked = self.group.ready.at_or_after(at);
            booked.or_else(|| self.unbooked_range(store, at))
        })
    }

    /// The offsets from `at` on that `catch_up` would add to a group.
    fn unbooked_range(&self, store: &MessageStore, at: Offset) -> Option<(Offset, u64)> {
        let first = at.max(self.group.cursor_row()?.seen_end);
        let count = store[self.source].readable_end().0.saturating_sub(first.0);
        (count > 0 && !self.has_positions()).then_some((first, count))
    }

    /// The first range of messages in one state at or after an offset, as `catch_up` would leave it.
    pub(crate) fn state_range(&self, store: &MessageStore, at: Offset) -> Option<(Offset, u64)> {
        let uncut = self.uncut(store, at);
        if uncut > at
            && let Some((start, count)) = self.group.leased_at_or_after(at)
            && start < uncut
        {
            let first = start.max(at);
            return Some((first, start.plus(count).0 - first.0));
        }
        self.without_gaps(store, uncut, |at| {
            let booked = self.group.state_range(at);
            booked.or_else(|| self.unbooked_range(store, at))
        })
    }

    /// Whether the queue has a message at `at`, in any state.
    pub(crate) fn has_offset(&self, store: &MessageStore, at: Offset) -> bool {
        let found = self.state_range(store, at);
        found.is_some_and(|(first, _)| first == at)
    }

    /// A group's position and lag; `None` for other queues.
    pub(crate) fn group_view(&self, context: &ApplyContext) -> Option<GroupView> {
        let (cursor, group) = (self.group.cursor_row()?, &self.group);
        let store = &context.messages;
        let next_offset = self.next_stored(store, cursor.seeking.unwrap_or(cursor.position));
        let start = Offset(0);
        let pending = [
            self.ready_at_or_after(store, start).map(|(at, _)| at),
            group.leases.first().map(|(at, _)| *at),
            group.delayed.first().map(|(at, _)| at),
        ];
        let oldest = pending.into_iter().flatten().min();
        let message = oldest.and_then(|at| store[self.source].get(at));
        Some(GroupView {
            stream: cursor.stream,
            has_positions: cursor.has_positions,
            next_offset,
            oldest_pending_offset: oldest.unwrap_or(next_offset),
            lag: self.message_count(store) - group.parked.len(),
            oldest_pending_time: message.map(|message| message.published_at),
        })
    }

    /// The conditions under which the stream must wake or update this consumer group; `None` for other queues.
    pub(crate) fn needs(&self) -> Option<ReaderIndexEntry> {
        let (cursor, group) = (self.group.cursor_row()?, &self.group);
        let waits = !group.line.is_empty() && !self.settings.paused;
        let exception = group.exception_at_or_after(cursor.cut_below);
        let position_if = |wait| (cursor.key_wait == wait).then_some(cursor.position);
        Some(ReaderIndexEntry {
            waits_at: waits.then(|| position_if(KeyWait::Loaded).unwrap_or(cursor.seen_end)),
            // A cut of the message whose key is missing ends the wait, too.
            exception: exception
                .map(|(first, _)| first)
                .or(position_if(KeyWait::Waiting)),
            seeks: cursor.seeking.is_some(),
        })
    }

    /// At the end of an entry: brings back the pages in which the group has passed messages that it has not finished.
    #[inline]
    pub(crate) fn page_in_passed(&mut self, store: &mut MessageStore) {
        let passed = self
            .group
            .cursor
            .as_mut()
            .and_then(|it| it.passed_from.take());
        let Some(mut at) = passed.filter(|_| !store[self.source].pages().rows.is_empty()) else {
            return;
        };
        while let Some((first, count)) = self.next_begun(at) {
            at = first.plus(count);
            store.page_in(self.source, first, at);
        }
    }

    /// Like `exception_at_or_after`. During a seek it leaves out the ready messages, since those may be the whole stream, and are not read.
    pub(crate) fn next_begun(&self, mut at: Offset) -> Option<(Offset, u64)> {
        loop {
            let (first, count) = self.group.exception_at_or_after(at)?;
            let is_ready = || {
                self.group
                    .ready
                    .at_or_after(first)
                    .is_some_and(|(at, _)| at == first)
            };
            if self.group.seeking().is_none() || !is_ready() {
                return Some((first, count));
            }
            if first < self.group.kept_below() {
                return Some((first, count.min(self.group.kept_below().0 - first.0)));
            }
            at = first.plus(count);
        }
    }

    /// Checks a restored group: no page may have a message that it has begun.
    pub(super) fn has_begun_no_page(&self, store: &MessageStore) -> bool {
        let stream = &store[self.source];
        let mut begun = core::iter::successors(self.next_begun(Offset(0)), |(first, count)| {
            self.next_begun(first.plus(*count))
        });
        stream.pages().rows.is_empty()
            || begun.all(|(first, count)| !stream.is_paged(first, first.plus(count)))
    }

    /// Checks a restored group: all messages from its position to `seen_end` must be ready, and within the stream.
    pub(crate) fn tail_is_ready(&self, store: &MessageStore) -> bool {
        self.group.cursor_row().is_some_and(|cursor| {
            let count = cursor.seen_end.0.checked_sub(cursor.position.0);
            let ready = self.group.ready.at_or_after(cursor.position);
            cursor.seen_end <= store[self.source].readable_end()
                && count == Some(ready.map_or(0, |(_, count)| count))
        })
    }

    /// Estimates the work to delete or seek a group. Messages that the group has not reached are removed in one step.
    pub(crate) fn effort_to_remove(&self, context: &ApplyContext) -> u64 {
        let group = &self.group;
        let others = (group.sessions.len()
            + group.attempts.len()
            + context.positions.of(self.id).count()) as u64;
        let keyed = group.keys.len() + group.ready.aside_len();
        EMPTY_GROUP_EFFORT
            + group.in_flight
            + group.left.len()
            + group.parked.len()
            + others
            + keyed
    }

    /// Conservation in a group: every message that it got is still in it, or a counter says how it left.
    pub(crate) fn is_conserved_as_group(&self) -> bool {
        let sum = |counts: &[u64]| counts.iter().copied().map(u128::from).sum::<u128>();
        let c = &self.counters;
        let accounted_for = [
            c.acknowledged,
            c.dead_lettered_out,
            c.expired,
            c.dropped,
            c.purged,
            c.moved,
            c.cut,
            c.skipped,
            c.compacted,
            self.group.messages(),
        ];
        sum(&[c.published, c.redriven_in, c.replayed, self.ready_gaps()]) == sum(&accounted_for)
    }
}
