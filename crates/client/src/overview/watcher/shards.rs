//! A poll of a cluster with several shards. They are asked side by side, and one that does not answer leaves the others current.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{FutureExt, StreamExt, stream};
use ticketrail_api::Reason;
use ticketrail_api::v1::{ListConsumersRequest, ListConsumersResponse};
use tokio::time::Instant;
use tonic::Code;

use super::{Found, NODE_TIMEOUT, Watcher};
use crate::client::Client;
use crate::error::{Error, Result};
use crate::overview::shard::{KnownShard, ShardRow, find_among};
use crate::overview::{NodeRow, NodeState};

/// How often a cluster with one shard is asked whether it has got another.
const LIST_EVERY: Duration = Duration::from_secs(3);
/// How many nodes beside the given ones are asked for the list of shards.
const LISTERS_MAX: usize = 3;
/// How many namespaces of one shard are asked for their consumers at a time.
const LISTS_AT_ONCE: usize = 8;

/// The watched namespaces of one shard. They are asked one after the other, and fail together.
struct Lane {
    namespaces: Vec<String>,
    /// An error if their shard is known to have no leader, so that nobody waits for it.
    client: Result<Client>,
}

impl Watcher {
    /// Brings `shards` up to date. Without an answer they stay as they are.
    pub(super) async fn list_shards(&mut self) {
        if self
            .had_one_shard
            .is_some_and(|at| at.elapsed() < LIST_EVERY)
        {
            return;
        }
        let Ok(listed) = find_among(&self.nodes, &self.queues).await else {
            return;
        };
        self.had_one_shard = listed.is_empty().then(Instant::now);
        if listed.is_empty() {
            self.last.shards.clear();
        }
        let mut before = std::mem::take(&mut self.shards);
        for shard in listed {
            let is_same = |(known, _): &(KnownShard, _)| {
                known.name() == shard.name() && known.listed.nodes == shard.listed.nodes
            };
            let watcher = match before.iter().position(is_same) {
                Some(place) => Ok(before.swap_remove(place).1),
                None => Self::of_nodes(&shard),
            };
            self.shards.extend(watcher.map(|it| (shard, it)));
        }
    }

    /// It begins with the listed members, so that a shard has its rows even if it never answers.
    fn of_nodes(shard: &KnownShard) -> Result<Self> {
        let mut watcher = Self::new(&shard.direct(), 0)?;
        let rows = shard.listed.nodes.iter().map(|node| NodeRow {
            node_id: node.node_id,
            client_address: node.client_address.clone(),
            state: NodeState::Silent,
            ..NodeRow::default()
        });
        watcher.last.nodes = rows.collect();
        Ok(watcher)
    }

    pub(super) async fn look_at_shards(&mut self) {
        let shards = self.shards.iter_mut();
        let clients = join_all(shards.map(|(shard, watcher)| watcher.look_at_nodes(shard))).await;
        self.join_nodes();
        let (found, workers) = self.ask_lanes(self.lanes(clients)).await;
        self.note_queues(found, Instant::now(), workers);
    }

    /// Polls the nodes of one shard. Returns the client that has reached it, if it has a leader.
    async fn look_at_nodes(&mut self, shard: &KnownShard) -> Result<Client> {
        let client = match tokio::join!(self.nodes.ask(), shard.ask_relayed(NODE_TIMEOUT)) {
            (direct, Some(relayed)) if direct.newest().is_none() => {
                self.note_nodes(&relayed);
                shard.relayed().clone()
            }
            (direct, _) => {
                self.note_and_discover(&direct).await;
                self.queues.clone()
            }
        };
        self.last.leader_node_id.map(|_| client).ok_or_else(|| {
            let message = format!("no leader of shard `{}` can be reached", shard.name());
            Error::new(Code::Unavailable, Reason::NoLeader.as_str(), message)
        })
    }

    /// Makes one overview of those of the shards.
    fn join_nodes(&mut self) {
        let (seen, parts) = (&mut self.last, || {
            self.shards.iter().map(|(_, it)| &it.last)
        });
        seen.nodes.clear();
        seen.shards.clear();
        for (shard, Self { last: part, .. }) in &self.shards {
            seen.nodes.extend(part.nodes.iter().map(|node| NodeRow {
                shard: shard.name().to_owned(),
                ..node.clone()
            }));
            seen.shards.push(ShardRow {
                name: shard.name().to_owned(),
                namespaces: shard.listed.namespaces.clone(),
                leader_node_id: part.leader_node_id,
                term: part.term,
                publishes_refused: part.publishes_refused.clone(),
                nodes_error: part.nodes_error.clone(),
            });
        }
        let main = &seen.shards[0];
        (seen.leader_node_id, seen.term) = (main.leader_node_id, main.term);
        let is_silent = parts().all(|it| it.nodes_error.is_some());
        seen.nodes_error = main.nodes_error.clone().filter(|_| is_silent);
        if let Some(first) = parts().find(|it| !it.cluster_id.is_empty()) {
            (seen.cluster_id, seen.clock) = (first.cluster_id.clone(), first.clock);
        }
        seen.publishes_refused = parts().find_map(|it| it.publishes_refused.clone());
        let told = || parts().filter_map(|it| it.openness.as_ref());
        let reachable = told().find(|it| it.reachable_by_others);
        seen.openness = reachable.or(told().next()).cloned();

        let up = seen.nodes.iter().filter(|node| node.state.is_up());
        let listers = up.map(|node| self.queues.endpoint_of(&node.client_address));
        let listers = BTreeSet::from_iter(listers.take(LISTERS_MAX));
        if !listers.is_empty() {
            self.set_discovered(listers);
        }
    }

    /// One lane for each shard that has a watched namespace. `clients` are in the order of the shards.
    fn lanes(&self, clients: Vec<Result<Client>>) -> Vec<Lane> {
        let own = Some(self.queues.namespace()).filter(|it| !it.is_empty());
        let own = own.unwrap_or("default");
        let lanes = self.shards.iter().zip(clients).map(|((shard, _), client)| {
            let mut namespaces = shard.listed.namespaces.clone();
            namespaces.retain(|name| self.everywhere || name == own);
            Lane { namespaces, client }
        });
        let mut lanes = Vec::from_iter(lanes.filter(|lane| !lane.namespaces.is_empty()));
        if lanes.is_empty() && !self.everywhere {
            // Any node says why the namespace is not listed.
            lanes.push(Lane {
                namespaces: vec![own.to_owned()],
                client: Ok(self.queues.clone()),
            });
        }
        lanes
    }

    /// The queues and their consumers. It fails only if all lanes do.
    async fn ask_lanes(&self, lanes: Vec<Lane>) -> (Result<Found>, Option<ListConsumersResponse>) {
        let answers = join_all(lanes.iter().map(|lane| self.ask_lane(lane))).await;
        if answers.iter().all(Result::is_err)
            && let Some(Err(error)) = answers.first()
        {
            return (Err(error.clone()), None);
        }
        let (mut all, mut workers) = (Found::default(), ListConsumersResponse::default());
        for (lane, answer) in lanes.into_iter().zip(answers) {
            let Ok((found, lists)) = answer else {
                all.unavailable.extend(lane.namespaces);
                continue;
            };
            all.queues.extend(found.queues);
            all.groups.extend(found.groups);
            all.more_queues |= found.more_queues;
            all.more_groups |= found.more_groups;
            lists.into_iter().for_each(|it| add(&mut workers, it));
        }
        all.unavailable.sort();
        all.more_queues |= all.queues.len() > self.queues_max;
        all.more_groups |= all.groups.len() > self.queues_max;
        all.queues.truncate(self.queues_max);
        all.groups.truncate(self.queues_max);
        (Ok(all), Some(workers))
    }

    /// Consumers are listed for each namespace, because `all_namespaces` would wait for the other shards.
    async fn ask_lane(&self, lane: &Lane) -> Result<(Found, Vec<Option<ListConsumersResponse>>)> {
        let client = lane.client.clone()?;
        let found = self.ask_namespaces(&client, &lane.namespaces).await?;
        let used = BTreeSet::from_iter(found.queues.iter().map(|(it, _)| it.namespace.clone()));
        let lists = used.into_iter().map(|namespace| {
            let request = ListConsumersRequest {
                namespace,
                ..ListConsumersRequest::default()
            };
            client.list_consumers(request).map(Result::ok).boxed()
        });
        let lists = stream::iter(Vec::from_iter(lists)).buffered(LISTS_AT_ONCE);
        Ok((found, lists.collect().await))
    }
}

fn add(all: &mut ListConsumersResponse, part: Option<ListConsumersResponse>) {
    let Some(part) = part else {
        all.truncated = true;
        return;
    };
    all.queues.extend(part.queues);
    all.truncated |= part.truncated;
    let by_time = |it: &Option<prost_types::Timestamp>| it.map(|it| (it.seconds, it.nanos));
    all.known_since = std::cmp::max_by_key(all.known_since, part.known_since, by_time);
    all.unanswered_node_ids.extend(part.unanswered_node_ids);
    all.unanswered_node_ids.sort_unstable();
    all.unanswered_node_ids.dedup();
}
