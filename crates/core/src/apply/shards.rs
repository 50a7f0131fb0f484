//! `ChangeCatalog`. Its tests are in `stories/shards.rs`.

use alloc::vec;

use super::{Answer, check, check_cap, check_name};
use crate::command::{ChangeCatalog, CopyCatalog, PlaceNamespace, Placed, SetNodes};
use crate::data::id::{ExchangeId, JobId, MessageId, QueueId, UserId};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::shard::{CatalogRow, MAIN, Placement, Shard, ShardId};
use crate::state::State;

impl State {
    pub(super) fn change_catalog(&mut self, command: &ChangeCatalog) -> Answer {
        if !matches!(command, ChangeCatalog::Copy(_)) {
            self.check_main()?;
        }
        let has_changed = match command {
            ChangeCatalog::Add(shard) => self.add_shard(shard)?,
            ChangeCatalog::Remove(shard) => self.remove_shard(*shard)?,
            ChangeCatalog::SetNodes(command) => self.set_nodes(command),
            ChangeCatalog::Place(command) => self.place(command)?,
            ChangeCatalog::Release(placed) => self.release(placed),
            ChangeCatalog::Copy(copy) => self.copy_catalog(copy).map(|()| false)?,
            ChangeCatalog::Attach(shard) => self.attach_shard(shard)?,
        };
        if has_changed {
            self.catalog.note_change();
        }
        Ok(Outcome::Done)
    }

    pub(super) fn check_main(&self) -> Result<(), Rejection> {
        let must = "be `main` for this change: use one of its nodes";
        check(self.own_shard() == ShardId::MAIN, "shard", must)
    }

    /// On `main`: checks that the cluster may get another namespace.
    pub(super) fn check_namespace_cap(&self) -> Result<(), Rejection> {
        let count = self.namespaces.len() + self.catalog.placements.len();
        check_cap("namespaces", count, limits::NAMESPACES_MAX)
    }

    pub(super) fn note_deleted_namespace(&mut self, name: &str) {
        let row = self.catalog.row.get_mut(&());
        match row.filter(|it| it.own != ShardId::MAIN) {
            Some(row) => row.deleted.push(name.into()),
            None => self.catalog.note_change(),
        }
    }

    fn catalog_or_first(&self) -> CatalogRow {
        self.catalog().cloned().unwrap_or_else(|| CatalogRow {
            shards: vec![Shard {
                name: MAIN.into(),
                cluster_id: self.cluster_id().unwrap_or_default(),
                hash_seed: self.hash_seed(),
                ..Shard::default()
            }],
            ..CatalogRow::default()
        })
    }

    fn add_shard(&mut self, new: &Shard) -> Result<bool, Rejection> {
        check_name("shard", &new.name)?;
        let mut row = self.catalog_or_first();
        let clashes = |it: &&Shard| it.name == new.name || it.cluster_id == new.cluster_id;
        if let Some(there) = row.shards.iter().find(clashes) {
            let is_same = there.name == new.name && there.is_same_group(new);
            check(is_same, "shard", "have a name and nodes of its own")?;
            return Ok(false);
        }
        let (count, max) = (row.last_shard.0 as usize + 1, ShardId::LAST.0 as usize + 1);
        check_cap("shards", count, max)?;
        row.last_shard.0 += 1;
        row.shards.push(Shard {
            id: row.last_shard,
            ..new.clone()
        });
        self.catalog.row.insert((), row);
        Ok(true)
    }

    fn attach_shard(&mut self, back: &Shard) -> Result<bool, Rejection> {
        check_name("shard", &back.name)?;
        let mut row = self.catalog_or_first();
        let fits = |it: &Shard| match it.id == back.id {
            true => it.name == back.name,
            false => it.name != back.name && it.cluster_id != back.cluster_id,
        };
        let has_number = back.id != ShardId::MAIN && back.id <= ShardId::LAST;
        let must = "have a name, a number and nodes that no other shard has";
        check(has_number && row.shards.iter().all(fits), "shard", must)?;
        let is_known = |it: &Shard| it.is_same_group(back) && it.nodes_index >= back.nodes_index;
        if row.shard(back.id).is_some_and(is_known) {
            return Ok(false);
        }
        row.shards.retain(|it| it.id != back.id);
        row.shards.push(back.clone());
        row.shards.sort_by_key(|it| it.id);
        row.last_shard = row.last_shard.max(back.id);
        self.catalog.row.insert((), row);
        Ok(true)
    }

    fn remove_shard(&mut self, id: ShardId) -> Result<bool, Rejection> {
        check(id != ShardId::MAIN, "shard", "not be `main`")?;
        let is_empty = self.catalog.placements.values().all(|it| it.shard != id);
        check(is_empty, "shard", "own no namespace")?;
        let Some(row) = self.catalog.row.get_mut(&()) else {
            return Ok(false);
        };
        let is_there = row.shard(id).is_some();
        row.shards.retain(|it| it.id != id);
        Ok(is_there)
    }

    fn set_nodes(&mut self, command: &SetNodes) -> bool {
        let row = self.catalog.row.get_mut(&());
        let mut shards = row.into_iter().flat_map(|it| &mut it.shards);
        let older = shards.find(|it| it.id == command.shard && it.nodes_index < command.index);
        let Some(shard) = older else {
            return false;
        };
        (shard.nodes, shard.nodes_index) = (command.nodes.clone(), command.index);
        true
    }

    fn place(&mut self, command: &PlaceNamespace) -> Result<bool, Rejection> {
        let PlaceNamespace { namespace, shard } = command;
        check_name("namespace", namespace)?;
        let row = self.catalog();
        let row = row.filter(|it| *shard != ShardId::MAIN && it.shard(*shard).is_some());
        check(row.is_some(), "shard", "exist, and not be `main`")?;
        if let Some(there) = self.placement(namespace) {
            let must = "be the one that has this namespace, which cannot move";
            return check(there.shard == *shard, "shard", must).map(|()| false);
        }
        self.check_namespace_cap()?;
        let placement = Placement {
            shard: *shard,
            revision: row.map_or(0, |it| it.revision.saturating_add(1)),
        };
        self.catalog.placements.insert(namespace.clone(), placement);
        Ok(true)
    }

    fn release(&mut self, placed: &Placed) -> bool {
        let placements = &mut self.catalog.placements;
        placements.get(&placed.namespace) == Some(&placed.placement)
            && placements.remove(&placed.namespace).is_some()
    }

    fn copy_catalog(&mut self, copy: &CopyCatalog) -> Result<(), Rejection> {
        let may_be_own = match self.catalog() {
            Some(row) => row.own == copy.own,
            None => copy.own <= ShardId::LAST && self.is_unused(),
        };
        let must = "be a new group that has served nobody";
        check(copy.own != ShardId::MAIN && may_be_own, "shard", must)?;
        let mut row = self.catalog().cloned().unwrap_or_default();
        if copy.copies != row.copies {
            return Ok(());
        }
        if row.copies == 0 {
            self.become_shard(copy.own);
        }
        (row.own, row.copies) = (copy.own, row.copies.saturating_add(1));
        row.revision = copy.revision.unwrap_or(row.revision);
        row.shards.clone_from(&copy.shards);
        for id in copy
            .removed_users
            .iter()
            .filter(|it| **it != UserId::ANONYMOUS)
        {
            self.users.remove(*id);
        }
        for user in &copy.users {
            self.users.displace_with(user);
        }
        for name in &copy.released {
            self.catalog.placements.remove(name);
            row.deleted.retain(|it| it != name);
        }
        for Placed {
            namespace,
            placement,
        } in &copy.placed
        {
            if self
                .catalog
                .placements
                .insert(namespace.clone(), *placement)
                == Some(*placement)
            {
                continue;
            }
            row.deleted.retain(|it| it != namespace);
            if placement.shard == copy.own && !self.has_namespace(namespace) {
                self.insert_namespace(namespace);
            }
        }
        self.catalog.row.insert((), row);
        self.meta_dirty = true;
        Ok(())
    }

    /// Whether this group could become a shard: see [`CopyCatalog`].
    #[must_use]
    pub fn is_unused(&self) -> bool {
        (self.next_queue, self.next_exchange) == (QueueId(1), ExchangeId(1))
            && self.users.last_id == UserId::ANONYMOUS
            && self.catalog().is_none()
            && self.namespaces.len() == 1
            && self.schedules.rows.is_empty()
            && self.producers.is_empty()
    }

    fn become_shard(&mut self, own: ShardId) {
        self.remove_namespace(limits::DEFAULT_NAMESPACE);
        let first = own.first_id();
        (self.next_queue, self.next_exchange) = (QueueId(first), ExchangeId(first));
        (self.next_message_id, self.next_job) = (MessageId(first), JobId(first));
    }
}
