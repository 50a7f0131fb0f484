//! A consumer group's read position in its stream.
//!
//! All messages from the position to the stream's end are ready by definition: they are the group's *tail*. Below the position, the group
//! tracks only its *exceptions*: messages that are leased, waiting for a retry or for their key, ready again, or parked. The rest are done.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use crate::collections::tracked::Tracked;
use crate::data::history::History;
use crate::data::id::{Fence, Offset, SessionId};
use crate::data::row::{CursorRow, Run};
use crate::group::ConsumerGroup;

/// The state that only a group of a stream has, such as its position.
pub(crate) struct Cursor {
    pub(crate) row: CursorRow,
    /// The dead-letter histories of messages that were redriven to this group. They override the stream's histories of the same messages.
    pub(crate) histories: Tracked<Offset, History>,
    /// Replacement messages that only this group sees, by the offset they replace; each is a run of length 1. See `queue/corrections.rs`.
    pub(crate) corrections: Tracked<Offset, Run>,
    /// The sessions of the named consumers. Derived from their rows.
    pub(crate) named: BTreeMap<Arc<str>, SessionId>,
    /// The keys under which the stream's indexes list this group.
    pub(crate) listed: ReaderIndexEntry,
    /// The lowest position from which the group has advanced in the present entry.
    pub(crate) passed_from: Option<Offset>,
}

/// The conditions under which a stream must wake or update one of its groups. Derived from the rows, and not stored.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ReaderIndexEntry {
    /// Set if a consumer can take messages: the group is woken when the stream grows beyond this offset.
    pub(crate) waits_at: Option<Offset>,
    /// The first retained message that the group has passed but not finished. The group must be updated when retention removes it.
    pub(crate) exception: Option<Offset>,
    /// Whether the group has a seek in progress.
    pub(crate) seeks: bool,
}

impl Cursor {
    pub(crate) fn new(row: CursorRow) -> Self {
        Self {
            row,
            histories: Tracked::new(),
            corrections: Tracked::new(),
            named: BTreeMap::new(),
            listed: ReaderIndexEntry::default(),
            passed_from: None,
        }
    }
}

impl ConsumerGroup {
    /// The group's cursor; `None` for the group of a work queue.
    pub(crate) fn cursor_row(&self) -> Option<CursorRow> {
        self.cursor.as_ref().map(|cursor| cursor.row)
    }

    /// The messages that were corrected for this group, by offset.
    pub(crate) fn corrections(&self) -> impl Iterator<Item = (&Offset, &Run)> {
        let cursor = self.cursor.iter();
        cursor.flat_map(|cursor| cursor.corrections.iter())
    }

    /// The target of an unfinished seek.
    pub(crate) fn seeking(&self) -> Option<Offset> {
        self.cursor.as_ref()?.row.seeking
    }

    /// The offset from which an unfinished seek clears the group's messages.
    pub(crate) fn kept_below(&self) -> Offset {
        let cursor = self.cursor.as_ref();
        cursor.map_or(Offset(0), |cursor| cursor.row.kept_below)
    }

    /// The lowest valid fence. Leases with lower fences were granted before the last seek, and are void.
    pub(crate) fn first_fence(&self) -> Fence {
        let cursor = self.cursor.as_ref();
        cursor.map_or(Fence(0), |cursor| cursor.row.first_fence)
    }

    /// Advances the position of a stream's group to `end`, unless it is further already.
    pub(crate) fn pass(&mut self, end: Offset) {
        if let Some(cursor) = self.cursor.as_mut().filter(|it| it.row.position < end) {
            let from = core::mem::replace(&mut cursor.row.position, end);
            cursor.passed_from = Some(cursor.passed_from.map_or(from, |it| it.min(from)));
        }
    }

    /// The first range of unfinished messages in the same state between `at` and the group's position, as (first offset, count).
    pub(crate) fn exception_at_or_after(&self, at: Offset) -> Option<(Offset, u64)> {
        let position = self.cursor.as_ref()?.row.position;
        let (first, count) = self.state_range(at)?;
        (first < position).then(|| (first, count.min(position.0 - first.0)))
    }

    /// The first message at or after an offset for which the group has a record of earlier deliveries.
    pub(crate) fn first_known(&self, at: Offset) -> Option<Offset> {
        let cursor = self.cursor.as_ref();
        let history = cursor.and_then(|cursor| cursor.histories.first_in(at..));
        let corrected = cursor.and_then(|cursor| cursor.corrections.first_in(at..));
        let found = [
            self.returned.at_or_after(at).map(|(first, _)| first),
            self.left.at_or_after(at).map(|(first, _)| first),
            self.failed.records.at_or_after(at).map(|(first, _)| first),
            history.map(|(first, _)| *first),
            corrected.map(|(first, _)| *first),
        ];
        found.into_iter().flatten().min()
    }

    /// Deducts the cost of forgetting `first..end` from the budget `left`, which must be above 0, and returns the end of the affordable part.
    /// A range of messages that were never delivered costs one step, whatever its length.
    pub(crate) fn charge_sweep(&self, first: Offset, end: Offset, left: &mut u64) -> Offset {
        let known = self.first_known(first).filter(|known| *known < end);
        let stop = known.map_or(end, |known| end.min(known.plus(*left)));
        *left = left.saturating_sub(known.map_or(1, |known| stop.0 - known.0));
        stop
    }

    /// How many messages below an offset are ready, leased or wait for a retry. Only an offset before the position needs a scan.
    pub(crate) fn pending_below(&self, end: Offset) -> u64 {
        if let Some(cursor) = self.cursor_row().filter(|cursor| cursor.position <= end) {
            let rest_of_tail = cursor.seen_end.0.saturating_sub(end.0);
            return self.messages() - self.parked.len() - rest_of_tail;
        }
        let leased = self.leases.range(..end);
        let leased = leased.map(|(first, lease)| u64::from(lease.count).min(end.0 - first.0));
        leased.sum::<u64>() + self.ready.len_below(end) + self.delayed.len_below(end)
    }
}
