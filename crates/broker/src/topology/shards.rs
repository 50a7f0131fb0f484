//! The calls that list and remove shards, and place namespaces.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use ticketrail_core::command::{ChangeCatalog, PlaceNamespace, Placed};
use ticketrail_core::shard::{MAIN, Shard, ShardId, ShardNode};
use ticketrail_core::{Labels, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::access::Resource;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::done;
use crate::input::check;
use crate::input::names::Namespace;
use crate::input::valid::Valid;
use crate::shards::{change, no_shard};

const CHANGES_AT_A_TIME: usize = 64;

impl AuthorizedBroker {
    /// Removes a shard. One that `is_lost` gives up its namespaces.
    ///
    /// # Errors
    /// No such shard; it is `main`; it owns a namespace and is not lost; no leader in time.
    pub async fn remove_shard(
        &self,
        name: &str,
        is_lost: bool,
        deadline: Instant,
    ) -> Result<(), Problem> {
        self.require_admin_at_main().await?;
        let shard = self.shard_named(name, deadline).await?;
        let shard = shard.ok_or_else(|| no_shard(name))?;
        if shard.id == ShardId::MAIN {
            let message = "`main` has the users and the namespace `default`, and cannot be removed";
            return Err(refused(message.to_owned()));
        }
        if is_lost && (self.broker().access().shards.is_alive(&shard, deadline)).await {
            return Err(refused(format!(
                "shard `{name}` answers, so it is not lost: delete its namespaces, and remove it without --lost"
            )));
        }
        let owned = self.replica().with_state(|state| {
            let owned = state.placements().filter(|(_, it)| it.shard == shard.id);
            Vec::from_iter(owned.map(|(name, placement)| Placed {
                namespace: name.to_owned(),
                placement,
            }))
        });
        let detail = match owned.first() {
            None => String::new(),
            Some(_) if is_lost => format!("as lost, with {} namespaces", owned.len()),
            Some(first) => {
                return Err(refused(format!(
                    "shard `{name}` owns the namespace `{}` ({} in all): delete them first with `ticketrail namespace delete`, or if it is gone for good, give them up with --lost",
                    first.namespace,
                    owned.len()
                )));
            }
        };
        if !owned.is_empty() {
            // Shut the group out first, so that it stops if it comes back after some of its names are free.
            let nobody = Shard {
                hash_seed: 0,
                nodes: Vec::new(),
                ..shard.clone()
            };
            self.change_all([ChangeCatalog::Attach(nobody)], deadline)
                .await?;
        }
        let released = owned.into_iter().map(ChangeCatalog::Release);
        self.change_all(released, deadline).await?;
        let act = self.caller().act_in_cluster("RemoveShard", name, detail);
        let remove = change(ChangeCatalog::Remove(shard.id));
        self.write_audited(act, remove, deadline, done)
            .await
            .map(drop)
    }

    /// All shards as this node knows them, the oldest first, with the namespaces in which the caller has any right.
    pub async fn shards(&self, deadline: Instant) -> Vec<v1::Shard> {
        if self.broker().has_shards() {
            // This list is needed most while a shard is away.
            let _ = self.broker().access().catch_up_within(deadline).await;
        }
        let visibility = self.visibility();
        let mut owned = BTreeMap::<_, Vec<_>>::new();
        let mut shards = self.replica().with_state(|state| {
            let seen = state.placements();
            for (name, it) in seen.filter(|(name, _)| visibility.sees_namespace(name)) {
                owned.entry(it.shard).or_default().push(name.to_owned());
            }
            state.catalog().map_or(Vec::new(), |it| it.shards.clone())
        });
        // The catalog learns of new members only when shards ask each other.
        let own = self.only_shard();
        match shards.iter_mut().find(|it| it.id == own.id) {
            Some(_) if own.nodes.is_empty() => {}
            Some(known) => known.nodes.clone_from(&own.nodes),
            None => shards.push(own.clone()),
        }
        let node = |it: ShardNode| v1::ShardNode {
            node_id: it.id.0,
            client_address: it.client,
            peer_address: it.peer,
        };
        let public = shards.into_iter().map(|it| v1::Shard {
            name: it.name,
            nodes: it.nodes.into_iter().map(node).collect(),
            namespaces: owned.remove(&it.id).unwrap_or_default(),
            is_own: it.id == own.id,
        });
        public.collect()
    }

    /// Creates a namespace in a shard. Returns whether it is new.
    ///
    /// # Errors
    /// No such shard; another one has the namespace; too many; no leader in time.
    pub async fn place_namespace(
        &self,
        namespace: Namespace<'_>,
        shard: &str,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        self.require_admin_at_main().await?;
        let found = self.shard_named(shard, deadline).await?;
        let (id, name) = (found.ok_or_else(|| no_shard(shard))?.id, namespace.0);
        let placement = |state: &State| state.placement(name);
        let owner = self.replica().with_state(placement).map(|it| it.shard);
        let owner = owner.filter(|it| *it != ShardId::MAIN);
        // It may have deleted the namespace, and not yet have freed the name.
        if let Some(owner) = owner.and_then(|it| self.broker().shard(it)) {
            let shards = &self.broker().access().shards;
            shards
                .ask(&owner, Question::CatchUp(true), deadline)
                .await?;
        }
        match self.broker().read(deadline, placement).await? {
            Some(there) if there.shard == id => return Ok(false),
            Some(there) => {
                let owner = self.broker().shard(there.shard).unwrap_or_default().name;
                let message = format!(
                    "namespace `{name}` exists in shard `{owner}`, and cannot move; delete it first, or choose another name"
                );
                return Err(refused(message));
            }
            None if id == ShardId::MAIN => {
                let created = self.create_namespace(namespace, Valid(Labels::default()), deadline);
                return Ok(created.await?.value.1);
            }
            None => {}
        }
        let detail = format!("in shard `{shard}`");
        let act = self
            .caller()
            .act("CreateNamespace", Resource::name(name, ""), detail);
        let place = change(ChangeCatalog::Place(PlaceNamespace {
            namespace: name.to_owned(),
            shard: id,
        }));
        self.write_audited(act, place, deadline, done).await?;
        Ok(true)
    }

    /// Calls through the admin socket are not relayed to `main`.
    pub(super) async fn require_admin_at_main(&self) -> Result<(), Problem> {
        self.caller().require_admin().await?;
        match self.broker().access().shards.follows_main() {
            true => Err(refused(
                "only `main` changes shards: use one of its nodes".to_owned(),
            )),
            false => Ok(()),
        }
    }

    /// Commits independent changes, several at a time.
    pub(super) async fn change_all(
        &self,
        changes: impl IntoIterator<Item = ChangeCatalog>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let commands = Vec::from_iter(changes.into_iter().map(change));
        for some in commands.chunks(CHANGES_AT_A_TIME) {
            try_join_all(some.iter().map(|it| self.log().submit(it, deadline))).await?;
        }
        Ok(())
    }

    pub(super) async fn shard_named(
        &self,
        name: &str,
        deadline: Instant,
    ) -> Result<Option<Shard>, Problem> {
        check::name(name, "shard")?;
        let read = |state: &State| state.catalog()?.named(name).cloned();
        let found = self.broker().read(deadline, read).await?;
        Ok(found.or_else(|| (name == MAIN).then(|| self.only_shard())))
    }

    fn only_shard(&self) -> Shard {
        Shard {
            name: MAIN.to_owned(),
            ..self.broker().access().shards.own()
        }
    }
}

pub(super) fn refused(message: String) -> Problem {
    Problem::new(Reason::ShardNotReady, message)
}
