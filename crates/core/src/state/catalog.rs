//! The rows of the catalog, and their lookups.

use alloc::string::String;
use alloc::vec::Vec;

use super::State;
use crate::collections::tracked::Tracked;
use crate::data::row::{Row, RowKey};
use crate::data::shard::{CatalogRow, Placement, ShardId};

#[derive(Default)]
pub(crate) struct Catalog {
    /// Empty until the cluster gets its second shard.
    pub(crate) row: Tracked<(), CatalogRow>,
    /// `main` has no rows for its own namespaces.
    pub(crate) placements: Tracked<String, Placement>,
}

impl Catalog {
    pub(crate) fn rows(&self, rows: &mut Vec<(RowKey, Row)>) {
        let row = self.row.values().map(|it| Row::Catalog(it.clone().into()));
        rows.extend(row.map(|it| (RowKey::Catalog, it)));
        let placements = self.placements.iter();
        rows.extend(
            placements.map(|(name, it)| (RowKey::Placement(name.clone()), Row::Placement(*it))),
        );
    }

    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.row.drain_dirty(rows_left, |(), it| {
            tell(
                RowKey::Catalog,
                it.map(|it| Row::Catalog(it.clone().into())),
            );
        });
        self.placements.drain_dirty(rows_left, |name, it| {
            tell(
                RowKey::Placement(name.clone()),
                it.copied().map(Row::Placement),
            );
        });
    }

    /// Call it with each change that the other shards must copy.
    pub(crate) fn note_change(&mut self) {
        if let Some(row) = self.row.get_mut(&()).filter(|it| it.own == ShardId::MAIN) {
            row.revision = row.revision.saturating_add(1);
        }
    }
}

impl State {
    /// The catalog, if the cluster has or had a second shard.
    #[must_use]
    pub fn catalog(&self) -> Option<&CatalogRow> {
        self.catalog.row.get(&())
    }

    /// The shard that has this state.
    #[must_use]
    pub fn own_shard(&self) -> ShardId {
        self.catalog().map_or(ShardId::MAIN, |it| it.own)
    }

    /// Whether the cluster has more than one shard.
    #[must_use]
    pub fn has_shards(&self) -> bool {
        self.catalog().is_some_and(|it| it.shards.len() > 1)
    }

    /// Where a namespace is, as far as this shard knows.
    #[must_use]
    pub fn placement(&self, namespace: &str) -> Option<Placement> {
        let is_on_main = || self.own_shard() == ShardId::MAIN && self.has_namespace(namespace);
        let placed = self.catalog.placements.get(namespace).copied();
        placed.or_else(|| is_on_main().then(Placement::default))
    }

    /// All namespaces of the cluster, as far as this shard knows, in no order.
    pub fn placements(&self) -> impl Iterator<Item = (&str, Placement)> {
        let on_main = (self.own_shard() == ShardId::MAIN).then(|| self.namespaces.keys());
        let on_main = on_main.into_iter().flatten();
        let placed = self.catalog.placements.iter();
        (on_main.map(|name| (name.as_str(), Placement::default())))
            .chain(placed.map(|(name, it)| (name.as_str(), *it)))
    }

    /// The seed with which this group was bootstrapped.
    #[must_use]
    pub fn hash_seed(&self) -> u64 {
        self.context.hash_seed
    }
}
