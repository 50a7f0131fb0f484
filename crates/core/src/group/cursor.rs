//! Where a consumer group of a stream stands.
//!
//! All messages from its position to the stream's end are ready by definition: they are its *tail*. Behind the position it knows only
//! its *exceptions*: messages that are leased, wait for a retry, are ready again, wait for their keys, or are parked. It is done with all others.

use crate::collections::tracked::Tracked;
use crate::data::history::History;
use crate::data::id::{Fence, Offset};
use crate::data::row::{CursorRow, Run};
use crate::group::ConsumerGroup;

/// The state that only a group of a stream has, such as its position.
pub(crate) struct Cursor {
    pub(crate) row: CursorRow,
    /// The histories of messages that were sent back to this group. They hide those that the stream has of them.
    pub(crate) histories: Tracked<Offset, History>,
    /// The messages that were corrected for this group, each a run of one: see `queue/corrections.rs`.
    pub(crate) corrections: Tracked<Offset, Run>,
    /// The keys under which the stream's indexes list this group.
    pub(crate) listed: ReaderIndexEntry,
}

/// When a stream must wake or sweep a group. It is derived from the rows, and not stored.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ReaderIndexEntry {
    /// A consumer has credit: wake the group when the stream's end is beyond this offset.
    pub(crate) waits_at: Option<Offset>,
    /// The group's first exception that is not cut yet: sweep the group when this offset is cut.
    pub(crate) exception: Option<Offset>,
    /// A seek is not finished.
    pub(crate) seeks: bool,
}

impl Cursor {
    pub(crate) fn new(row: CursorRow) -> Self {
        Self {
            row,
            histories: Tracked::new(),
            corrections: Tracked::new(),
            listed: ReaderIndexEntry::default(),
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

    /// Leases under lower fences were granted before the last seek, and count for nothing.
    pub(crate) fn first_fence(&self) -> Fence {
        let cursor = self.cursor.as_ref();
        cursor.map_or(Fence(0), |cursor| cursor.row.first_fence)
    }

    /// Advances the position of a stream's group to `end`, unless it is further already.
    pub(crate) fn pass(&mut self, end: Offset) {
        if let Some(cursor) = &mut self.cursor {
            cursor.row.position = cursor.row.position.max(end);
        }
    }

    /// The first range of unfinished messages in one state from `at` up to the group's position.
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

    /// Charges the budget `left`, which must be above 0, for forgetting `first..end`. Returns the end of the part that it covers. Any
    /// number of messages that were never delivered cost one step.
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
