//! Adds a group of nodes as a shard: a new one, or one that a restore has parted from `main`.
//!
//! The last step tells the group where `main` is. Until then it serves nobody, and the call can be repeated.

use std::net::SocketAddr;
use std::slice;

use ticketrail_core::command::{ChangeCatalog, CopyCatalog, PlaceNamespace};
use ticketrail_core::shard::{MAIN, SHARD_NAME, Shard, ShardId, ShardNode, is_shard_name};
use ticketrail_core::{Row, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::stored::decode_row;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::shards::refused;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::done;
use crate::runtime::half_way;
use crate::shards::{change, no_shard};

/// What a group says of itself.
struct Described {
    group: Shard,
    /// The `main` that it has followed; `None` for a new group.
    main: Option<Shard>,
    copies: u64,
    namespaces: Vec<String>,
}

impl AuthorizedBroker {
    /// Adds the group of the node at `peer_address` as a shard. A repetition tells it the current addresses of `main`.
    ///
    /// # Errors
    /// That is no group of this name; it would replace one that answers; no leader of either in time.
    pub async fn create_shard(
        &self,
        name: &str,
        peer_address: &str,
        deadline: Instant,
    ) -> Result<v1::CreateShardResponse, Problem> {
        self.require_admin_at_main().await?;
        if !is_shard_name(name) {
            return Err(Problem::invalid_field("name", SHARD_NAME));
        }
        if name == MAIN {
            let why = "`main` always exists, and needs no attaching after a restore: create only the other shards";
            return Err(refused(why.to_owned()));
        }
        let (shards, log) = (&self.broker().access().shards, self.log());
        log.await_version(&change(ChangeCatalog::Remove(ShardId::MAIN)), deadline)
            .await?;
        let described = self.describe(name, peer_address, deadline).await?;
        let (own, group) = (shards.own(), &described.group);
        let mut nodes = own.nodes.iter().chain(&group.nodes);
        if let Some(node) = nodes.find(|it| is_wildcard(&it.peer)) {
            return Err(refused(format!(
                "other shards cannot reach node {} at `{}`; set its `peer_advertise`, or correct its `bootstrap`",
                node.id, node.peer
            )));
        }
        let there = self.shard_named(name, deadline).await?;
        let is_there = there.as_ref().map(|it| it.is_same_group(group));
        let follows_this = |main: &Shard| main.is_same_group(&own) && !main.nodes.is_empty();
        let answer = v1::CreateShardResponse {
            already_existed: described.main.as_ref().is_some_and(follows_this),
            attached_again: described.main.as_ref().is_some_and(|it| !follows_this(it)),
        };
        if answer.attached_again {
            self.check_return(&described, there, deadline).await?;
        } else if is_there == Some(false) {
            return Err(refused(format!(
                "shard `{name}` exists, with other nodes or other disks; choose another name, or restore those nodes from a backup"
            )));
        } else if is_there.is_none() && answer.already_existed {
            return Err(refused(format!(
                "the node at `{peer_address}` has belonged to this cluster before; empty the data directories of its shard"
            )));
        }
        if let Some(rule) = self.broker().read_tls_rule(deadline).await? {
            let group = slice::from_ref(group);
            (shards.check_tls_policy(group, rule.policy, deadline)).await?;
            (shards.share_tls_policy(group, rule.policy, deadline)).await?;
        }
        let detail = format!("with the node at {peer_address}");
        let act = self.caller().act_in_cluster("CreateShard", name, detail);
        if answer.attached_again {
            let attach = change(ChangeCatalog::Attach(group.clone()));
            self.write_audited(act, attach, deadline, done).await?;
            // The backup of `main` may be older than these namespaces, or they were deleted since the shard's.
            let shard = group.id;
            let place = |namespace| ChangeCatalog::Place(PlaceNamespace { namespace, shard });
            let places = Vec::from_iter(described.namespaces.iter().cloned().map(place));
            self.change_all(places, deadline).await?;
        } else if !answer.already_existed {
            let add = change(ChangeCatalog::Add(group.clone()));
            self.write_audited(act, add, deadline, done).await?;
        }
        self.introduce(&described, deadline).await?;
        // The group ignores that step if it has copied another catalog since it described itself.
        let now = self.describe(name, peer_address, deadline).await?;
        match now.main.as_ref().is_some_and(follows_this) {
            true => Ok(answer),
            false => Err(Problem::new(
                Reason::NoLeader,
                "the shard has just changed; try again",
            )),
        }
    }

    /// Checks that no namespace gets a second owner, and that no running cluster loses a shard.
    async fn check_return(
        &self,
        back: &Described,
        there: Option<Shard>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (shards, name) = (&self.broker().access().shards, &back.group.name);
        if let Some(old) = there.filter(|it| !it.is_same_group(&back.group))
            && shards.is_alive(&old, deadline).await
        {
            return Err(refused(format!(
                "the old nodes of shard `{name}` still answer; stop them before a restored shard takes their place"
            )));
        }
        if let Some(main) = &back.main
            && shards.is_alive(main, deadline).await
        {
            return Err(refused(format!(
                "those nodes are a shard of cluster {:032x}, which still answers; stop its `main` first, or restore the shard, too",
                main.cluster_id
            )));
        }
        let taken = self.replica().with_state(|state: &State| {
            let is_taken =
                |it: &&String| (state.placement(it)).is_some_and(|it| it.shard != back.group.id);
            back.namespaces.iter().find(is_taken)
        });
        taken.map_or(Ok(()), |namespace| {
            Err(refused(format!(
                "shard `{name}` has the namespace `{namespace}`, which was created in another shard since; delete it there first"
            )))
        })
    }

    /// Gives the group the list of shards, and makes it compare its whole copy of the catalog.
    async fn introduce(&self, described: &Described, deadline: Instant) -> Result<(), Problem> {
        let (shards, name) = (&self.broker().access().shards, &described.group.name);
        if let Some(news) = shards.new_members() {
            self.log().submit(&change(news), deadline).await?;
        }
        let catalog = self.replica().with_state(|state| state.catalog().cloned());
        let catalog = catalog.unwrap_or_default();
        if (catalog.shard(ShardId::MAIN)).is_none_or(|it| it.nodes.is_empty()) {
            let message = "the members are changing; try again";
            return Err(Problem::new(Reason::NoLeader, message));
        }
        let first = CopyCatalog {
            copies: described.copies,
            own: catalog.named(name).ok_or_else(|| no_shard(name))?.id,
            revision: Some(0),
            shards: catalog.shards,
            ..CopyCatalog::default()
        };
        let first = change(ChangeCatalog::Copy(first));
        (shards.propose(&described.group, None, first, deadline)).await
    }

    async fn describe(
        &self,
        name: &str,
        peer: &str,
        deadline: Instant,
    ) -> Result<Described, Problem> {
        let asked = Shard {
            name: name.to_owned(),
            nodes: vec![ShardNode {
                peer: peer.to_owned(),
                ..ShardNode::default()
            }],
            ..Shard::default()
        };
        let shards = &self.broker().access().shards;
        let question = Question::Describe(name.to_owned());
        let answer = shards.ask(&asked, question, half_way(deadline)).await;
        let answer = answer.map_err(|problem| match problem.reason() {
            Reason::NotYet => refused(format!(
                "`{peer}` is not the address for other nodes (`peer_listen`) of a node of release 0.5.0 or later"
            )),
            _ => problem,
        })?;
        if let Ok(Row::Catalog(mut row)) = decode_row(&answer.description)
            && let Some(group) = row.shards.pop()
        {
            return Ok(Described {
                group,
                main: row.shards.pop(),
                copies: row.copies,
                namespaces: answer.namespaces,
            });
        }
        Err(Problem::not_yet("a shard of another release"))
    }
}

fn is_wildcard(address: &str) -> bool {
    (address.parse::<SocketAddr>()).is_ok_and(|it| it.ip().is_unspecified())
}
