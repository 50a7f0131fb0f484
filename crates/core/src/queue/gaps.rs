//! The gaps of a stream, as a group that leases meets them. [`crate::command::RemoveRecords`] has the rules.
//!
//! A group's tail stays one range of ready offsets, and its cursor counts the gaps among them. So a group needs no memory for each gap. The tail
//! never begins with one, except during a seek, and no message before the position is ever removed.

use alloc::vec::Vec;

use super::Queue;
use crate::data::id::Offset;
use crate::messages::gaps::PiecePart;
use crate::messages::store::MessageStore;

impl Queue {
    /// How many of the ready offsets are gaps.
    pub(super) fn ready_gaps(&self) -> u64 {
        let cursor = self.group.cursor.as_deref();
        cursor.map_or(0, |cursor| cursor.row.gaps)
    }

    /// Notes that so many offsets of the tail have become gaps. The caller counts their messages.
    pub(crate) fn add_gaps(&mut self, count: u64, store: &MessageStore) {
        if let Some(cursor) = self.group.cursor.as_deref_mut() {
            cursor.row.gaps += count;
        }
        self.skip_gap(store);
    }

    /// Leaves out the gaps that a new group finds in its stream.
    pub(crate) fn leave_out_gaps(&mut self, from: Offset, store: &MessageStore) {
        let stream = &store[self.source];
        let count = stream.gaps_in(from, stream.readable_end());
        if count > 0 {
            self.catch_up(store);
            self.counters.published -= count;
            self.add_gaps(count, store);
        }
    }

    /// Moves the position past a gap that begins there.
    #[inline]
    pub(super) fn skip_gap(&mut self, store: &MessageStore) {
        if let Some(cursor) = self.group.cursor.as_deref_mut()
            && cursor.row.gaps > 0
            && cursor.row.seeking.is_none()
        {
            let row = &mut cursor.row;
            let end = store[self.source].past_gap(row.position).min(row.seen_end);
            self.group.ready.remove(row.position, end);
            row.gaps = row.gaps.saturating_sub(end.0 - row.position.0);
            row.position = end;
        }
    }

    /// The first message that a group would get from `at` on, or else the readable end of its stream.
    #[inline]
    pub(super) fn next_stored(&self, store: &MessageStore, at: Offset) -> Offset {
        let stream = &store[self.source];
        stream
            .past_gap(self.uncut(store, at))
            .min(stream.readable_end())
    }

    /// The first range that `find` returns from `at` on, without any gap.
    #[inline]
    pub(super) fn without_gaps(
        &self,
        store: &MessageStore,
        mut at: Offset,
        find: impl Fn(Offset) -> Option<(Offset, u64)>,
    ) -> Option<(Offset, u64)> {
        loop {
            let (first, count) = find(at)?;
            match store[self.source].gap_at(first, first.plus(count)) {
                (true, end) => at = end,
                (false, end) => return Some((first, end.0 - first.0)),
            }
        }
    }

    /// Takes the messages that the group has reached and not finished out of `parts`, which ascend.
    pub(crate) fn keep_unfinished(&self, parts: &mut Vec<PiecePart>) {
        let unfinished = |at| self.group.exception_at_or_after(at);
        let Some(mut next) = parts.first().map(|part| unfinished(part.first)) else {
            return;
        };
        if next.is_none_or(|(first, _)| parts.last().is_none_or(|last| last.end() <= first)) {
            return;
        }
        for part in core::mem::take(parts) {
            let mut at = part.first;
            while at < part.end() {
                if next.is_some_and(|(first, count)| first.plus(count) <= at) {
                    next = unfinished(at);
                }
                let (first, count) = next.unwrap_or((part.end(), 0));
                parts.extend(part.within(at..first));
                at = first.plus(count);
            }
        }
    }
}
