//! The positions of all groups that have them. [`crate::command::CommitPositions`] has the rules.

use crate::collections::tracked::Tracked;
use crate::data::id::QueueId;
use crate::data::limits::POSITION_OVERHEAD_BYTES;
use crate::data::partitions::PositionRow;

#[derive(Default)]
pub(crate) struct Positions {
    /// By group and partition.
    pub(crate) rows: Tracked<(QueueId, u32), PositionRow>,
    /// The sum of their [`position_bytes`].
    pub(crate) bytes: usize,
}

/// The size with which a position counts against the limit.
pub(crate) fn position_bytes(metadata: &str) -> usize {
    POSITION_OVERHEAD_BYTES + metadata.len()
}

impl Positions {
    pub(crate) fn of(&self, group: QueueId) -> impl Iterator<Item = (u32, &PositionRow)> {
        self.rows
            .range((group, 0)..=(group, u32::MAX))
            .map(|((_, partition), row)| (*partition, row))
    }

    /// Sets or removes a position, and returns the old one.
    pub(crate) fn set(
        &mut self,
        key: (QueueId, u32),
        row: Option<PositionRow>,
    ) -> Option<PositionRow> {
        let bytes =
            |row: &Option<PositionRow>| row.as_ref().map_or(0, |row| position_bytes(&row.metadata));
        self.bytes += bytes(&row);
        let old = match row {
            Some(row) => self.rows.insert(key, row),
            None => self.rows.remove(&key),
        };
        self.bytes -= bytes(&old);
        old
    }

    pub(crate) fn remove_group(&mut self, group: QueueId) {
        while let Some((&key, _)) = self.rows.first_in((group, 0)..=(group, u32::MAX)) {
            self.set(key, None);
        }
    }

    pub(crate) fn load(&mut self, key: (QueueId, u32), row: PositionRow) -> bool {
        self.bytes += position_bytes(&row.metadata);
        self.rows.load(key, row)
    }
}
