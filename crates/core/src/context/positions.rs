//! The positions of all groups that have them. [`crate::command::CommitPositions`] has the rules.

use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::data::id::QueueId;
use crate::data::limits::POSITION_OVERHEAD_BYTES;
use crate::data::partitions::PositionRow;
use crate::data::partitions::position_cost;

#[derive(Default)]
pub(crate) struct Positions {
    /// By group and partition.
    pub(crate) rows: Tracked<(QueueId, u32), PositionRow>,
    /// The sum of their [`position_bytes`].
    pub(crate) bytes: usize,
    /// The sum of their [`position_cost`], by stream.
    pub(crate) costs: Tally<QueueId>,
}

/// The size with which a position counts against the limit before version 5.
pub(crate) fn position_bytes(metadata: &str) -> usize {
    POSITION_OVERHEAD_BYTES + metadata.len()
}

impl Positions {
    pub(crate) fn of(&self, group: QueueId) -> impl Iterator<Item = (u32, &PositionRow)> {
        self.rows
            .range((group, 0)..=(group, u32::MAX))
            .map(|((_, partition), row)| (*partition, row))
    }

    /// Sets or removes a position of a group of `stream`, and returns the old one.
    pub(crate) fn set(
        &mut self,
        stream: QueueId,
        key: (QueueId, u32),
        row: Option<PositionRow>,
    ) -> Option<PositionRow> {
        let sizes = |row: &Option<PositionRow>| match row {
            Some(row) => (position_bytes(&row.metadata), position_cost(&row.metadata)),
            None => (0, 0),
        };
        let (bytes, cost) = sizes(&row);
        let old = match row {
            Some(row) => self.rows.insert(key, row),
            None => self.rows.remove(&key),
        };
        let (old_bytes, old_cost) = sizes(&old);
        self.bytes = self.bytes + bytes - old_bytes;
        self.costs.change(&stream, old_cost, cost);
        old
    }

    pub(crate) fn remove_group(&mut self, stream: QueueId, group: QueueId) {
        while let Some((&key, _)) = self.rows.first_in((group, 0)..=(group, u32::MAX)) {
            self.set(stream, key, None);
        }
    }

    pub(crate) fn load(&mut self, stream: QueueId, key: (QueueId, u32), row: PositionRow) -> bool {
        self.bytes += position_bytes(&row.metadata);
        self.costs.add(&stream, position_cost(&row.metadata));
        self.rows.load(key, row)
    }
}
