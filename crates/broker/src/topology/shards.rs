//! The calls that add, list and remove shards, and place namespaces. Only administrators may use them.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use ticketrail_core::command::{ChangeCatalog, CopyCatalog, PlaceNamespace};
use ticketrail_core::shard::{MAIN, Shard, ShardId, ShardNode};
use ticketrail_core::{Labels, Row, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::stored::decode_row;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::done;
use crate::input::check;
use crate::input::names::Namespace;
use crate::input::valid::Valid;
use crate::runtime::half_way;
use crate::shards::change;

impl AuthorizedBroker {
    /// Adds the group of the node at `peer_address` as a shard. Returns whether that is news. A repetition tells it the current addresses of `main`.
    ///
    /// # Errors
    /// That is no new group of this name; the cluster has an archive; no leader of either in time.
    pub async fn create_shard(
        &self,
        name: &str,
        peer_address: &str,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        self.caller().require_admin().await?;
        check::new_name(name, "name")?;
        let (shards, log) = (&self.broker().access().shards, self.log());
        log.await_version(&change(ChangeCatalog::Remove(ShardId::MAIN)), deadline)
            .await?;
        let (new, copies) = self.describe(name, peer_address, deadline).await?;
        let own = shards.own();
        if let Some(node) = own
            .nodes
            .iter()
            .chain(&new.nodes)
            .find(|it| is_wildcard(&it.peer))
        {
            return Err(refused(format!(
                "other shards cannot reach node {} at `{}`; set its `peer_advertise`, or correct its `bootstrap`",
                node.id, node.peer
            )));
        }
        let there = self.shard_named(name, deadline).await?;
        let identity = |it: &Shard| (it.cluster_id, it.hash_seed);
        match there.map(|it| identity(&it) == identity(&new)) {
            Some(false) => {
                return Err(refused(format!(
                    "shard `{name}` exists, with other nodes or other disks; choose another name"
                )));
            }
            None if new.id != ShardId::MAIN => {
                return Err(refused(format!(
                    "the node at `{peer_address}` has belonged to a cluster before; empty the data directories of its shard"
                )));
            }
            Some(true) | None => {}
        }
        let detail = format!("with the node at {peer_address}");
        let act = self.caller().act_in_cluster("CreateShard", name, detail);
        if copies == 0 {
            let add = change(ChangeCatalog::Add(new.clone()));
            self.write_audited(act, add, deadline, done).await?;
        }
        if let Some(news) = shards.new_members() {
            log.submit(&change(news), deadline).await?;
        }
        let catalog = self.replica().with_state(|state| state.catalog().cloned());
        let catalog = catalog.unwrap_or_default();
        if catalog.shards.iter().any(|it| it.nodes.is_empty()) {
            let message = "the members are changing; try again";
            return Err(Problem::new(Reason::NoLeader, message));
        }
        let first = CopyCatalog {
            copies,
            own: catalog.named(name).ok_or_else(|| no_shard(name))?.id,
            shards: catalog.shards,
            ..CopyCatalog::default()
        };
        let first = change(ChangeCatalog::Copy(first));
        shards.propose(&new, None, first, deadline).await?;
        Ok(copies == 0)
    }

    /// Removes a shard.
    ///
    /// # Errors
    /// No such shard; it is `main`, or owns a namespace; no leader in time.
    pub async fn remove_shard(&self, name: &str, deadline: Instant) -> Result<(), Problem> {
        self.caller().require_admin().await?;
        let shard = self.shard_named(name, deadline).await?;
        let id = shard.ok_or_else(|| no_shard(name))?.id;
        let owned = self
            .replica()
            .with_state(|state| namespaces_by_shard(state).remove(&id));
        if let Some(owned) = owned {
            return Err(refused(format!(
                "shard `{name}` owns the namespace `{}` ({} in all), and only an empty shard can be removed",
                owned[0],
                owned.len()
            )));
        }
        let act = (self.caller()).act_in_cluster("RemoveShard", name, String::new());
        let remove = change(ChangeCatalog::Remove(id));
        self.write_audited(act, remove, deadline, done)
            .await
            .map(drop)
    }

    /// All shards, the oldest first.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn shards(&self, deadline: Instant) -> Result<Vec<v1::Shard>, Problem> {
        self.caller().require_admin().await?;
        self.broker().access().catch_up(deadline).await?;
        let (mut shards, mut owned) = self.replica().with_state(|state| {
            let shards = state.catalog().map(|it| it.shards.clone());
            (shards.unwrap_or_default(), namespaces_by_shard(state))
        });
        // Only the questions of other shards keep the members of `main` current there.
        if shards.len() < 2 {
            shards = vec![self.only_shard()];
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
        });
        Ok(public.collect())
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
        self.caller().require_admin().await?;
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
                return Err(refused(format!(
                    "namespace `{name}` exists in shard `{owner}`, and cannot move; choose another name"
                )));
            }
            None if id == ShardId::MAIN => {
                let created = self.create_namespace(namespace, Valid(Labels::default()), deadline);
                return Ok(created.await?.value.1);
            }
            None => {}
        }
        let detail = format!("in shard `{shard}`");
        let act = self.caller().act_in_cluster("PlaceNamespace", name, detail);
        let place = change(ChangeCatalog::Place(PlaceNamespace {
            namespace: name.to_owned(),
            shard: id,
        }));
        self.write_audited(act, place, deadline, done).await?;
        Ok(true)
    }

    /// The group at a peer address, and how many copies of a catalog it has applied.
    async fn describe(
        &self,
        name: &str,
        peer: &str,
        deadline: Instant,
    ) -> Result<(Shard, u64), Problem> {
        let asked = Shard {
            name: name.to_owned(),
            nodes: vec![ShardNode {
                peer: peer.to_owned(),
                ..ShardNode::default()
            }],
            ..Shard::default()
        };
        let (shards, question) = (
            &self.broker().access().shards,
            Question::Describe(name.to_owned()),
        );
        let answer = shards.ask(&asked, question, half_way(deadline)).await;
        let answer = answer.map_err(|problem| match problem.reason() {
            Reason::NotYet => refused(format!(
                "`{peer}` is not the address for other nodes (`peer_listen`) of a node of release 0.5.0 or later"
            )),
            _ => problem,
        })?;
        match decode_row(&answer.description) {
            Ok(Row::Catalog(row)) => row.shards.into_iter().next().zip(Some(row.copies)),
            _ => None,
        }
        .ok_or_else(|| Problem::not_yet("a shard of another release"))
    }

    async fn shard_named(&self, name: &str, deadline: Instant) -> Result<Option<Shard>, Problem> {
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

fn namespaces_by_shard(state: &State) -> BTreeMap<ShardId, Vec<String>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for (name, placement) in state.placements() {
        all.entry(placement.shard)
            .or_default()
            .push(name.to_owned());
    }
    all
}

fn is_wildcard(address: &str) -> bool {
    (address.parse::<SocketAddr>()).is_ok_and(|it| it.ip().is_unspecified())
}

fn no_shard(name: &str) -> Problem {
    refused(format!(
        "shard `{name}` not found; `ticketrail shard list` shows all"
    ))
}

fn refused(message: String) -> Problem {
    Problem::new(Reason::InvalidField, message)
}
