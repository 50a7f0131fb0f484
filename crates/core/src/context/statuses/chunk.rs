//! The status records of neighbouring offsets.

use alloc::vec::Vec;
use core::mem;

use crate::data::id::{MessageId, Offset, UserId, WallTime};
use crate::data::limits::STATUS_CHUNK;
use crate::data::status::StatusRecord;

const _: () = assert!(STATUS_CHUNK == u64::BITS as u64);

/// The records of up to [`STATUS_CHUNK`] offsets. A bitmap tells their offsets, so a missing record takes no memory.
#[derive(Default)]
pub(super) struct Chunk {
    present: u64,
    records: Vec<StatusRecord>,
    /// The keys under which the chunk is indexed.
    pub(super) keys: ChunkKeys,
}

#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct ChunkKeys {
    /// The id of the first record that is in order.
    pub(super) first_id: Option<MessageId>,
    /// When the first record is to be forgotten.
    pub(super) due: Option<WallTime>,
}

/// The first offset of the chunk that has `at`.
pub(super) fn start_of(at: Offset) -> Offset {
    Offset(at.0 - at.0 % STATUS_CHUNK)
}

impl Chunk {
    pub(super) fn is_empty(&self) -> bool {
        self.present == 0
    }

    pub(super) fn get(&self, at: Offset) -> Option<&StatusRecord> {
        let (bit, rank) = self.locate(at);
        self.records.get(rank).filter(|_| self.present & bit != 0)
    }

    /// Replaces the record at an offset by what `change` makes of it, and keeps [`Self::keys`] current.
    pub(super) fn change(
        &mut self,
        at: Offset,
        change: impl FnOnce(Option<StatusRecord>) -> Option<StatusRecord>,
    ) {
        let (bit, rank) = self.locate(at);
        let is_present = self.present & bit != 0;
        // A placeholder keeps the slot, so that the records behind it need not move twice.
        let placeholder = || StatusRecord::new(MessageId(0), UserId::NOBODY);
        let old = is_present.then(|| mem::replace(&mut self.records[rank], placeholder()));
        let was_due = old.as_ref().and_then(due_of);
        let new = change(old);
        let due = new.as_ref().and_then(due_of);
        match new {
            Some(new) if is_present => self.records[rank] = new,
            Some(new) => {
                self.present |= bit;
                self.records.insert(rank, new);
            }
            None if is_present => {
                self.present &= !bit;
                self.records.remove(rank);
                self.shrink();
            }
            None => {}
        }
        let first = self.records.iter().find(|record| !record.is_out_of_order());
        self.keys.first_id = first.map(|record| record.message_id);
        self.keys.due = match was_due.is_some() && was_due == self.keys.due {
            true => self.records.iter().filter_map(due_of).min(),
            false => self.keys.due.into_iter().chain(due).min(),
        };
    }

    /// A long-lived record must not keep the memory of all its neighbours allocated.
    fn shrink(&mut self) {
        if self.records.len() < self.records.capacity() / 4 {
            self.records.shrink_to_fit();
        }
    }

    /// The records with their offsets, if the chunk begins at `start`.
    pub(super) fn iter(&self, start: Offset) -> impl Iterator<Item = (Offset, &StatusRecord)> {
        let slots = (0..STATUS_CHUNK).filter(|slot| self.present >> slot & 1 == 1);
        slots.map(move |slot| start.plus(slot)).zip(&self.records)
    }

    /// Returns (the offset's bit, the number of records before it).
    fn locate(&self, at: Offset) -> (u64, usize) {
        let bit = 1 << (at.0 % STATUS_CHUNK);
        (bit, (self.present & (bit - 1)).count_ones() as usize)
    }
}

fn due_of(record: &StatusRecord) -> Option<WallTime> {
    record.departure.map(|departure| departure.until)
}
