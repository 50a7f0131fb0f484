//! Frees the messages that a stream has cut (trimmed), a bounded number at a time. A leased one is *held*, and freed when its last lease ends.

use alloc::vec::Vec;

use super::Messages;
use super::store::{MessageStore, Source};
use crate::data::id::Offset;
use crate::data::limits;
use crate::data::row::RowKey;

/// How much more one entry may free.
pub(crate) struct FreeBudget {
    messages: u64,
    runs: usize,
}

impl FreeBudget {
    pub(crate) const ENTRY: Self = Self {
        messages: limits::FREED_MESSAGES_MAX,
        runs: limits::FREED_RUNS_MAX,
    };

    pub(crate) fn is_spent(&self) -> bool {
        self.messages == 0 || self.runs == 0
    }

    /// Charges the budget for as many of the messages `first..end` as it can afford. Returns the end of that prefix.
    fn take(&mut self, messages: &Messages, first: Offset, end: Offset) -> Offset {
        let (end, mut stop) = (end.min(first.plus(self.messages)), first);
        // Each range of consecutive messages with the same key is charged as one extra run.
        let too_many = messages.key_parts(first, end).nth(self.runs);
        let end = too_many.map_or(end, |part| part.first);
        messages.each_run_in(first, end, |start, run| {
            stop = end.min(start.plus(run.count.into()));
            self.runs = self.runs.saturating_sub(1);
            self.runs > 0
        });
        let keyed = messages.key_parts(first, stop).count();
        self.runs = self.runs.saturating_sub(keyed);
        self.messages -= stop.0 - first.0;
        stop
    }
}

impl Messages {
    /// The stream's first range at or after `at` whose bodies are still needed (leased, or not yet freed), as (first offset, count).
    pub(crate) fn unfreed_range(&self, at: Offset) -> Option<(Offset, u64)> {
        let stream = self.stream.as_deref()?;
        let held = stream.held.at_or_after(at);
        let (first, end) = match held.filter(|(first, _)| *first < stream.freed_below) {
            Some((first, span)) => (first, first.plus(span.count).min(stream.freed_below)),
            None => {
                let stored = self.stored_range(at.max(stream.freed_below), self.next_offset)?;
                (stored.start, stored.end)
            }
        };
        (first < end).then(|| (first, end.0 - first.0))
    }

    /// Whether one entry's budget is enough to free all messages that a stream could cut, apart from those pinned by leases.
    pub(crate) fn is_freed_at_once(&self) -> bool {
        let stream = self.stream.as_deref();
        let mut at = stream.map_or(self.next_offset, |stream| stream.freed_below);
        let mut budget = FreeBudget::ENTRY;
        while let Some(stored) = self.stored_range(at, self.readable_end()) {
            if budget.is_spent() || budget.take(self, stored.start, stored.end) < stored.end {
                return false;
            }
            at = stored.end;
        }
        true
    }
}

impl MessageStore {
    /// Pins the messages `first..end`, which the stream has trimmed but not yet freed, because a group still has them leased.
    pub(crate) fn hold(&mut self, source: Source, first: Offset, end: Offset) {
        let Some(stream) = self[source].stream.as_deref_mut() else {
            return;
        };
        let mut at = first;
        while at < end {
            let (holders, stop) = stream.held.alike(at, end);
            stream.held.remove(at, stop);
            let more = holders.unwrap_or(0).saturating_add(1);
            stream.held.insert(at, stop.0 - at.0, more);
            at = stop;
        }
    }

    /// Undoes `hold` when a group's lease ends. The messages may be freed, so the group must not read them again.
    ///
    /// # Errors
    /// A broken invariant: `hold` was not called for these messages.
    pub(crate) fn let_go(
        &mut self,
        source: Source,
        first: Offset,
        end: Offset,
    ) -> Result<(), &'static str> {
        let mut at = first;
        while at < end {
            let stream = self[source].stream.as_deref_mut();
            let stream = stream.ok_or("a message is let go without its stream")?;
            let (holders, stop) = stream.held.alike(at, end);
            let fewer = holders.unwrap_or(0).checked_sub(1);
            let fewer = fewer.ok_or("a message is let go that nobody held")?;
            stream.held.remove(at, stop);
            let passed = stop.min(stream.freed_below);
            if fewer > 0 {
                stream.held.insert(at, stop.0 - at.0, fewer);
            } else if at < passed {
                self.forget(source, at, passed)?;
                self.changed.insert(self[source].owner);
            }
            at = stop;
        }
        Ok(())
    }

    /// Frees a stream's trimmed messages below `needed_from`, as far as the budget allows. Returns true if none is left to free.
    ///
    /// # Errors
    /// A broken invariant: the messages are missing from the store.
    pub(crate) fn free(
        &mut self,
        source: Source,
        needed_from: Option<Offset>,
        budget: &mut FreeBudget,
    ) -> Result<bool, &'static str> {
        let first_kept = self[source].first_offset;
        let end = needed_from.map_or(first_kept, |needed| needed.min(first_kept));
        loop {
            let messages = &self[source];
            let stream = messages.stream.as_deref();
            let stream = stream.ok_or("a message is freed without its stream")?;
            let at = stream.freed_below;
            if at >= end || budget.is_spent() {
                return Ok(at == first_kept);
            }
            // The start of a partition is asked for all the time, so the pieces around it belong in the memory.
            let reach = end.min(at.plus(limits::FREED_MESSAGES_MAX));
            if let Some(key) = stream.partitions.paged_before(reach) {
                self.page_in_pieces(source, key);
                budget.runs = budget.runs.saturating_sub(limits::PAGE_ITEMS / 4);
                continue;
            }
            let (is_gap, mut stop) = messages.gap_at(at, end);
            if !is_gap {
                let (holders, end) = stream.held.alike(at, stop);
                stop = budget.take(messages, at, end);
                if stop == at {
                    return Err("a cut message has no run");
                }
                if holders.is_none() {
                    self.forget(source, at, stop)?;
                }
            }
            if let Some(stream) = self[source].stream.as_deref_mut() {
                stream.freed_below = stop;
                if is_gap {
                    stream.gaps.spans.remove(at, stop);
                }
                if let Some(partitions) = stream.partitions.existing_mut() {
                    partitions.free_below(stop);
                }
            }
        }
    }

    /// Marks a stream's stored messages as live after a restore; its groups must call `hold` first. Returns false if the rows are inconsistent.
    pub(crate) fn revive_stream(&mut self, source: Source) -> bool {
        let Some(row) = self[source].stream_row() else {
            return false;
        };
        if row.freed_below > row.first_offset
            || row.first_offset > row.end_offset
            || !self[source].derive_gaps()
            || !self.revive_pages(source)
        {
            return false;
        }
        if row.freed_below < row.first_offset {
            self.freeing.insert(self[source].owner);
        }
        let mut at = Offset(0);
        while let Some(range) = self[source].unpaged_range(at) {
            at = range.end;
            if !self.revive(source, range.start, at) {
                return false;
            }
        }
        let partitions = self[source]
            .stream
            .as_deref_mut()
            .and_then(|stream| stream.partitions.existing_mut());
        partitions.is_none_or(|partitions| partitions.derive(row.end_offset))
            && self[source].runs.all_live()
            && self[source].weigh()
    }

    /// Releases all messages of a stream whose groups are already deleted, and adds the keys of their stored rows to `gone`.
    pub(crate) fn close_stream(&mut self, source: Source, gone: &mut Vec<RowKey>) {
        let mut at = Offset(0);
        while let Some(range) = self[source].unpaged_range(at) {
            at = range.end;
            self.release_bodies(source, range.start, at);
        }
        for row in self.slots[source.slot()].pages().rows.values() {
            self.live.sub_page(row);
        }
        self.watch_age(source, None);
        let owner = self[source].owner;
        self.freeing.remove(&owner);
        self.with_batch_keys.remove(&owner);
        self.cleaned.remove(&owner);
        self[source].stored_keys(gone);
        self.close(source);
    }
}
