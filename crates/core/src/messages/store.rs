//! The messages of all queues, stored separately from their readers.
//!
//! A queue owns no messages. It has a [`Source`], by which it finds them here. So several readers can have the same source, as the
//! groups of a stream do, and each reads it by the same code as a work queue.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

use super::Messages;
use super::live_counts::{KeptBy, LiveCounts};
use super::meters::Meters;
use super::pages::PageSource;
use super::runs::EntryPart;
use crate::collections::deadlines::QueueTimes;
use crate::data::id::{Offset, QueueId, WallTime, saturating_u32};
use crate::data::row::{Run, StoredSpan};
use crate::data::status::Output;
use crate::messages::priority::Priority;

/// A handle to one [`Messages`] in the store, valid from [`MessageStore::open`] until [`MessageStore::close`]. Its value differs between
/// nodes, so it is never stored and never affects a decision.
#[derive(Clone, Copy)]
pub(crate) struct Source(u32);

impl Source {
    pub(super) fn slot(self) -> usize {
        self.0 as usize
    }
}

/// Owns the messages of all queues, indexed by `Source`.
#[derive(Default)]
pub(crate) struct MessageStore {
    /// The messages of each source. Never shrinks, so every `Source` that was handed out stays in bounds.
    #[expect(
        clippy::vec_box,
        reason = "growing must not copy the messages of a million queues"
    )]
    pub(super) slots: Vec<Box<Messages>>,
    /// Slots that were closed, and are empty.
    free: Vec<Source>,
    /// The bodies that messages refer to.
    pub(crate) live: LiveCounts,
    /// The bytes of each namespace.
    pub(crate) meters: Meters,
    /// For each queue, the earliest time at which one of its messages may expire.
    pub(crate) expiries: QueueTimes,
    /// Streams that have cut messages to free.
    pub(crate) freeing: BTreeSet<QueueId>,
    /// Streams whose rows the present entry has changed through a group or a page.
    pub(crate) changed: BTreeSet<QueueId>,
    pub(super) page_source: Option<Arc<dyn PageSource>>,
    /// Streams that have had batches with keys since the state was loaded. It differs between nodes, and no outcome depends on it.
    pub(crate) with_batch_keys: BTreeSet<QueueId>,
    /// The streams that have `compact` or `max_partition_bytes`.
    pub(crate) cleaned: BTreeSet<QueueId>,
    /// The exact time at which each stream's oldest message reaches the maximum age.
    pub(crate) aging: BTreeSet<(WallTime, QueueId)>,
}

impl MessageStore {
    /// Opens an empty source for a queue's messages.
    pub(crate) fn open(&mut self, owner: QueueId, next_offset: Offset) -> Source {
        let source = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Box::default());
            // The index fits in a `u32`: slots are reused, and `QUEUES_MAX` bounds how many queues need them at once.
            Source(saturating_u32(self.slots.len() as u64 - 1))
        });
        self[source].owner = owner;
        self[source].next_offset = next_offset;
        source
    }

    /// Closes a source. The caller must have released its bodies, and must not use it again.
    pub(crate) fn close(&mut self, source: Source) {
        let messages = core::mem::take(&mut self[source]);
        messages.expiries.cancel(messages.owner, &mut self.expiries);
        self.meters.change(messages.meter, messages.weight(), 0);
        self.free.push(source);
    }

    /// Appends a run and returns its first offset. With `keeps_sizes`, runs are not merged if that would change their average message size.
    pub(crate) fn append(
        &mut self,
        source: Source,
        run: Run,
        priority: Priority,
        keeps_sizes: bool,
    ) -> Offset {
        let messages = &mut self.slots[source.slot()];
        self.live.add(&EntryPart::of(&run), messages.kept_by());
        self.meters.change(messages.meter, 0, run.bytes.into());
        messages.append(run, priority, keeps_sizes)
    }

    /// Removes the messages `first..end`.
    ///
    /// # Errors
    /// A broken invariant: some of the messages are missing from the store.
    pub(crate) fn forget(
        &mut self,
        source: Source,
        first: Offset,
        end: Offset,
    ) -> Result<(), &'static str> {
        self.page_in(source, first, end);
        let messages = &mut self.slots[source.slot()];
        let before = messages.weight();
        messages.forget(first, end, &mut self.live, &mut self.expiries)?;
        self.meters
            .change(messages.meter, before, messages.weight());
        Ok(())
    }

    /// Releases the source's references to the bodies of `first..end`, before the source is closed.
    pub(crate) fn release_bodies(&mut self, source: Source, first: Offset, end: Offset) {
        let messages = &self.slots[source.slot()];
        let by = messages.kept_by();
        (messages.runs).each_in(first, end, |part| self.live.sub(&part, by));
    }

    /// Keeps the bytes of a result or traceback in the log, and counts them for the source's namespace.
    pub(crate) fn hold_output(&mut self, source: Source, output: Output) {
        let (messages, part) = (&mut self.slots[source.slot()], EntryPart::of_output(output));
        self.live.add(&part, KeptBy::Queue);
        messages.output_bytes += part.bytes;
        self.meters.change(messages.meter, 0, part.bytes.into());
    }

    /// Undoes `hold_output`.
    pub(crate) fn release_output(&mut self, source: Source, output: Output) {
        let (messages, part) = (&mut self.slots[source.slot()], EntryPart::of_output(output));
        self.live.sub(&part, KeptBy::Queue);
        messages.output_bytes -= part.bytes;
        self.meters.change(messages.meter, part.bytes.into(), 0);
    }

    /// Marks the stored messages `first..end` as live after a restore. Returns false if some are not stored.
    pub(crate) fn revive(&mut self, source: Source, first: Offset, end: Offset) -> bool {
        self.slots[source.slot()].revive(first, end, &mut self.live)
    }

    /// Sets the expiry time of `count` messages from `first`, which must not have one yet.
    pub(crate) fn set_expiry(&mut self, source: Source, first: Offset, count: u64, at: WallTime) {
        let messages = &mut *self.slots[source.slot()];
        let (owner, times) = (messages.owner, &mut self.expiries);
        messages.expiries.insert(first, count, at, owner, times);
    }

    pub(crate) fn remove_expiry(&mut self, source: Source, first: Offset, end: Offset) {
        let messages = &mut *self.slots[source.slot()];
        let (owner, times) = (messages.owner, &mut self.expiries);
        messages.expiries.remove(first, end, owner, times);
    }

    /// Loads a stored row of expiry times. Returns false if it is invalid.
    pub(crate) fn load_expiries(&mut self, source: Source, at: Offset, row: &[StoredSpan]) -> bool {
        let messages = &mut *self.slots[source.slot()];
        let (owner, times) = (messages.owner, &mut self.expiries);
        messages.expiries.load(at, row, owner, times)
    }

    /// Rechecks the expiry of `first..end` when they become ready: their time to live may have run out while they were not ready.
    pub(crate) fn recheck_expiry(
        &mut self,
        source: Source,
        first: Offset,
        end: Offset,
        now: WallTime,
    ) {
        let messages = &mut *self.slots[source.slot()];
        let (owner, times) = (messages.owner, &mut self.expiries);
        messages.expiries.look_again(first, end, now, owner, times);
    }

    /// The eligible message that expired first, as (expiry time, offset). `next` returns the first eligible message at or after an offset.
    pub(crate) fn first_expired(
        &mut self,
        source: Source,
        now: WallTime,
        next: impl Fn(Offset) -> Option<Offset>,
    ) -> Option<(WallTime, Offset)> {
        let messages = &mut *self.slots[source.slot()];
        let (owner, times) = (messages.owner, &mut self.expiries);
        messages.expiries.first_due(now, next, owner, times)
    }
}

impl Index<Source> for MessageStore {
    type Output = Messages;

    fn index(&self, source: Source) -> &Messages {
        &self.slots[source.slot()]
    }
}

impl IndexMut<Source> for MessageStore {
    fn index_mut(&mut self, source: Source) -> &mut Messages {
        &mut self.slots[source.slot()]
    }
}
