//! The catalog, as `main` keeps it.

use std::collections::BTreeMap;

use ticketrail_core::State;
use ticketrail_core::command::ChangeCatalog;
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::shard::{CatalogRow, MAIN, Placement, Shard, ShardId};

use super::Answer;
use super::normal::invalid;
use super::queues::check_name;
use super::state::Model;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Catalog {
    pub(super) row: Option<CatalogRow>,
    pub(super) placed: BTreeMap<String, Placement>,
}

impl Catalog {
    pub(super) fn of(core: &State) -> Self {
        let elsewhere = core
            .placements()
            .filter(|(_, it)| it.shard != ShardId::MAIN);
        Self {
            row: core.catalog().cloned(),
            placed: elsewhere.map(|(name, it)| (name.to_owned(), it)).collect(),
        }
    }

    pub(super) fn changes(&mut self) {
        self.row.iter_mut().for_each(|it| it.revision += 1);
    }

    fn shards(&mut self) -> impl Iterator<Item = &mut Shard> {
        self.row.iter_mut().flat_map(|it| &mut it.shards)
    }
}

impl Model {
    pub(super) fn change_catalog(&mut self, c: &ChangeCatalog) -> Answer {
        let need = |holds: bool| holds.then_some(()).ok_or(invalid("shard"));
        let mut new = self.catalog.clone();
        let (cluster_id, hash_seed) = self.bootstrapped.unwrap_or_default();
        let main = Shard {
            name: MAIN.to_owned(),
            cluster_id,
            hash_seed,
            ..Shard::default()
        };
        let first = CatalogRow {
            shards: vec![main],
            ..CatalogRow::default()
        };
        match c {
            ChangeCatalog::Attach(back) => {
                check_name("shard", &back.name)?;
                need((1..=ShardId::LAST.0).contains(&back.id.0))?;
                let row = new.row.get_or_insert(first);
                let mut all = BTreeMap::from_iter(row.shards.drain(..).map(|it| (it.id, it)));
                let old = all.remove(&back.id);
                need(old.iter().all(|it| it.name == back.name))?;
                need(all.values().all(|it| it.name != back.name))?;
                need(all.values().all(|it| it.cluster_id != back.cluster_id))?;
                let newer = old.filter(|it| {
                    (it.cluster_id, it.hash_seed) == (back.cluster_id, back.hash_seed)
                        && it.nodes_index >= back.nodes_index
                });
                all.insert(back.id, newer.unwrap_or(back.clone()));
                row.shards = all.into_values().collect();
                row.last_shard = row.last_shard.max(back.id);
            }
            ChangeCatalog::Add(shard) => {
                check_name("shard", &shard.name)?;
                let row = new.row.get_or_insert(first);
                let identity = |it: &Shard| (it.name.clone(), it.cluster_id, it.hash_seed);
                if row.shards.iter().any(|it| identity(it) == identity(shard)) {
                    return Ok(Outcome::Done);
                }
                need(row.shards.iter().all(|it| it.name != shard.name))?;
                need(
                    row.shards
                        .iter()
                        .all(|it| it.cluster_id != shard.cluster_id),
                )?;
                if row.last_shard == ShardId::LAST {
                    let (what, limit) = ("shards", 32);
                    return Err(Rejection::TooMany { what, limit });
                }
                row.last_shard.0 += 1;
                let id = row.last_shard;
                row.shards.push(Shard {
                    id,
                    ..shard.clone()
                });
            }
            ChangeCatalog::Remove(id) => {
                need(*id != ShardId::MAIN && new.placed.values().all(|it| it.shard != *id))?;
                new.row
                    .iter_mut()
                    .for_each(|row| row.shards.retain(|it| it.id != *id));
            }
            ChangeCatalog::SetNodes(set) => {
                for shard in new
                    .shards()
                    .filter(|it| it.id == set.shard && it.nodes_index < set.index)
                {
                    (shard.nodes, shard.nodes_index) = (set.nodes.clone(), set.index);
                }
            }
            ChangeCatalog::Place(place) => {
                check_name("namespace", &place.namespace)?;
                need(place.shard != ShardId::MAIN && new.shards().any(|it| it.id == place.shard))?;
                need(!self.namespaces.contains(&place.namespace))?;
                let placement = Placement {
                    shard: place.shard,
                    revision: new.row.as_ref().map_or(0, |it| it.revision + 1),
                };
                let there = new
                    .placed
                    .entry(place.namespace.clone())
                    .or_insert(placement);
                need(there.shard == place.shard)?;
            }
            ChangeCatalog::Release(gone) => {
                (new.placed).retain(|name, it| (name, &*it) != (&gone.namespace, &gone.placement));
                if new != self.catalog {
                    self.reached("a namespace that its shard has deleted");
                }
            }
            ChangeCatalog::Copy(copy) => {
                assert!(copy.own > ShardId::LAST, "the model is always `main`");
                need(false)?;
            }
        }
        if new != self.catalog {
            new.changes();
        }
        self.catalog = new;
        Ok(Outcome::Done)
    }
}
