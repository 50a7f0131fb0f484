//! The status records of neighbouring offsets.

use alloc::vec::Vec;

use crate::data::id::{MessageId, Offset, WallTime};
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

    pub(super) fn take(&mut self, at: Offset) -> Option<StatusRecord> {
        let (bit, rank) = self.locate(at);
        let is_present = self.present & bit != 0;
        self.present &= !bit;
        is_present.then(|| self.records.remove(rank))
    }

    /// Adds a record at an offset that has none.
    pub(super) fn put(&mut self, at: Offset, record: StatusRecord) {
        let (bit, rank) = self.locate(at);
        self.present |= bit;
        self.records.insert(rank, record);
    }

    /// A long-lived record must not keep the memory of all its neighbours allocated.
    pub(super) fn shrink(&mut self) {
        if self.records.len() < self.records.capacity() / 4 {
            self.records.shrink_to_fit();
        }
    }

    /// The records with their offsets, if the chunk begins at `start`.
    pub(super) fn iter(&self, start: Offset) -> impl Iterator<Item = (Offset, &StatusRecord)> {
        let slots = (0..STATUS_CHUNK).filter(|slot| self.present >> slot & 1 == 1);
        slots.map(move |slot| start.plus(slot)).zip(&self.records)
    }

    /// The keys under which the chunk should be indexed.
    pub(super) fn current_keys(&self) -> ChunkKeys {
        let first = self.records.iter().find(|record| !record.is_out_of_order());
        let departures = self.records.iter().filter_map(|record| record.departure);
        ChunkKeys {
            first_id: first.map(|record| record.message_id),
            due: departures.map(|departure| departure.until).min(),
        }
    }

    /// Returns (the offset's bit, the number of records before it).
    fn locate(&self, at: Offset) -> (u64, usize) {
        let bit = 1 << (at.0 % STATUS_CHUNK);
        (bit, (self.present & (bit - 1)).count_ones() as usize)
    }
}
