//! Messages that were given up and stay in their queue, granted to nobody.

use core::ops::RangeBounds;

use crate::collections::on_demand::Empty;
use crate::collections::tracked::Tracked;
use crate::data::id::Offset;
use crate::data::row::ParkedRow;

/// See the top of the file.
#[derive(Default)]
pub(crate) struct Parked {
    pub(crate) rows: Tracked<Offset, ParkedMessage>,
    /// Of all of them.
    pub(crate) bytes: u128,
}

/// A parked message: its row, and its size.
#[derive(Clone, Copy)]
pub(crate) struct ParkedMessage {
    pub(crate) row: ParkedRow,
    bytes: u128,
}

impl Empty for Parked {
    const EMPTY: &'static Self = &Self {
        rows: Tracked::new(),
        bytes: 0,
    };
}

impl Parked {
    pub(crate) fn len(&self) -> u64 {
        self.rows.len() as u64
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(crate) fn get(&self, at: Offset) -> Option<ParkedRow> {
        self.rows.get(&at).map(|parked| parked.row)
    }

    /// The first one in a range of offsets.
    pub(crate) fn first_in(&self, range: impl RangeBounds<Offset>) -> Option<(Offset, ParkedRow)> {
        let (at, parked) = self.rows.first_in(range)?;
        Some((*at, parked.row))
    }

    /// All of their offsets.
    pub(crate) fn offsets(&self) -> impl Iterator<Item = Offset> {
        self.rows.keys().copied()
    }

    pub(crate) fn insert(&mut self, at: Offset, row: ParkedRow, bytes: u128) {
        self.bytes = self.bytes.saturating_add(bytes);
        self.rows.insert(at, ParkedMessage { row, bytes });
    }

    pub(crate) fn remove(&mut self, at: Offset) -> Option<ParkedRow> {
        let parked = self.rows.remove(&at)?;
        self.bytes = self.bytes.saturating_sub(parked.bytes);
        Some(parked.row)
    }

    /// Puts in a stored row. False if the offset was taken.
    pub(crate) fn load(&mut self, at: Offset, row: ParkedRow) -> bool {
        self.rows.load(at, ParkedMessage { row, bytes: 0 })
    }

    /// Counts the bytes of what was loaded.
    pub(crate) fn weigh(&mut self, bytes_of: impl Fn(Offset) -> u128) {
        let mut at = Offset(0);
        while let Some((offset, _)) = self.first_in(at..) {
            let bytes = bytes_of(offset);
            if let Some(parked) = self.rows.get_unmarked(&offset) {
                parked.bytes = bytes;
            }
            self.bytes = self.bytes.saturating_add(bytes);
            at = offset.plus(1);
        }
    }
}
