//! The rows of the archive, and their lookups.

use alloc::vec::Vec;

use super::State;
use crate::collections::tracked::Tracked;
use crate::data::archive::{ArchiveMode, ArchiveRow, ObjectKey, PackRow, PointRow, RetiredRow};
use crate::data::row::{Row, RowKey};

#[derive(Default)]
pub(crate) struct Archive {
    /// Empty until an archive is enabled.
    pub(crate) row: Tracked<(), ArchiveRow>,
    /// By first index. They do not overlap.
    pub(crate) packs: Tracked<u64, PackRow>,
    /// The total size of `packs`.
    pub(crate) pack_bytes: u64,
    pub(crate) points: Tracked<u64, PointRow>,
    pub(crate) retired: Tracked<ObjectKey, RetiredRow>,
}

impl Archive {
    pub(crate) fn rows(&self, rows: &mut Vec<(RowKey, Row)>) {
        let row = self.row.values().map(|it| Row::Archive(it.clone().into()));
        rows.extend(row.map(|it| (RowKey::Archive, it)));
        let packs = self.packs.iter();
        rows.extend(packs.map(|(at, it)| (RowKey::Pack(*at), Row::Pack(*it))));
        let points = self.points.iter();
        rows.extend(points.map(|(at, it)| (RowKey::Point(*at), Row::Point(*it))));
        let retired = self.retired.iter();
        rows.extend(retired.map(|(key, it)| (RowKey::Retired(*key), Row::Retired(*it))));
    }

    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.row.drain_dirty(rows_left, |(), it| {
            tell(
                RowKey::Archive,
                it.map(|it| Row::Archive(it.clone().into())),
            );
        });
        self.packs.drain_dirty(rows_left, |at, it| {
            tell(RowKey::Pack(*at), it.copied().map(Row::Pack));
        });
        self.points.drain_dirty(rows_left, |at, it| {
            tell(RowKey::Point(*at), it.copied().map(Row::Point));
        });
        self.retired.drain_dirty(rows_left, |key, it| {
            tell(RowKey::Retired(*key), it.copied().map(Row::Retired));
        });
    }

    /// Returns false for a duplicate.
    pub(crate) fn load_pack(&mut self, first: u64, pack: PackRow) -> bool {
        self.pack_bytes = self.pack_bytes.wrapping_add(pack.object.bytes);
        self.packs.load(first, pack)
    }

    /// Forgets the restore points and the retired objects, without deleting them.
    pub(crate) fn forget_history(&mut self) {
        self.points.clear();
        self.retired.clear();
    }
}

impl State {
    /// The archive, also one that is off again.
    #[must_use]
    pub fn last_archive(&self) -> Option<&ArchiveRow> {
        self.archive.row.get(&())
    }

    /// The archive, unless it is off.
    #[must_use]
    pub fn archive(&self) -> Option<&ArchiveRow> {
        self.last_archive().filter(|it| it.mode != ArchiveMode::Off)
    }

    /// Each live body of an entry before this index is in a pack. It is 0 without an archive.
    #[must_use]
    pub fn packed_end(&self) -> u64 {
        self.last_archive().map_or(0, |it| it.packed_end)
    }

    /// The packs that end after entry `index`, in order, each with its first index.
    pub fn packs_from(&self, index: u64) -> impl Iterator<Item = (u64, PackRow)> {
        let packs = &self.archive.packs;
        let around = packs.last_in(..=index).filter(|(_, it)| index < it.end);
        let first = around.map_or(index, |(first, _)| *first);
        packs.range(first..).map(|(first, it)| (*first, *it))
    }

    /// The number of packs, and their total size.
    #[must_use]
    pub fn pack_totals(&self) -> (u64, u64) {
        (self.archive.packs.len() as u64, self.archive.pack_bytes)
    }

    /// The restore points whose last entry is `index` or a later one, oldest first, each with that entry's index.
    pub fn points_from(&self, index: u64) -> impl Iterator<Item = (u64, PointRow)> {
        let points = self.archive.points.range(index..);
        points.map(|(index, it)| (*index, *it))
    }

    /// The newest restore point.
    #[must_use]
    pub fn newest_point(&self) -> Option<PointRow> {
        self.archive.points.last_in(..).map(|(_, it)| *it)
    }

    /// The retired objects, from this key on.
    pub fn retired_from(&self, key: ObjectKey) -> impl Iterator<Item = (ObjectKey, RetiredRow)> {
        self.archive
            .retired
            .range(key..)
            .map(|(key, it)| (*key, *it))
    }
}
