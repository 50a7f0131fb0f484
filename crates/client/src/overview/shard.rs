//! Finds the shards of a cluster, and the ways to the nodes of each.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use ticketrail_api::Reason;
use ticketrail_api::v1::{PublishesRefused, Shard};
use tokio::time::timeout;

use super::answers::{Answer, Answers};
use super::ask::{NodeClients, ask_all};
use crate::client::{Client, ClientOptions};
use crate::error::{Error, Result};
use crate::transport::endpoints::address_of;

/// How long to wait for each further endpoint, once one has listed the shards.
const FURTHER_WAIT: Duration = Duration::from_millis(500);

/// One of several shards, as of one poll.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct ShardRow {
    /// Its name.
    pub name: String,
    /// Its namespaces in which the user has any permission.
    pub namespaces: Vec<String>,
    /// Its leader; none where no node knows of one.
    pub leader_node_id: Option<u64>,
    /// Its Raft term.
    pub term: u64,
    /// Why it refuses publishes; `None` while it accepts them.
    pub publishes_refused: Option<PublishesRefused>,
    /// The error, if none of its nodes answered.
    pub nodes_error: Option<Error>,
}

/// One of several shards, with clients whose calls about nodes concern that shard.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct KnownShard {
    /// The shard as the cluster lists it.
    pub listed: Shard,
    /// The given endpoints that lead to it. If none of them has answered, also the addresses that its nodes advertise.
    endpoints: Vec<String>,
    relayed: Client,
}

/// The shards of the client's cluster, `main` first. Empty if it has only one.
///
/// # Errors
///
/// That of an endpoint, if none answers within `timeout`.
pub async fn find_shards(client: &Client, timeout: Duration) -> Result<Vec<KnownShard>> {
    let mut nodes = NodeClients::new(client, timeout);
    nodes.set(&Vec::from_iter(client.endpoints().map(str::to_owned)));
    find_among(&nodes, client).await
}

/// Asks each node, since only the node itself knows its shard if it is reached by another name than the one that it advertises.
pub(super) async fn find_among(nodes: &NodeClients, like: &Client) -> Result<Vec<KnownShard>> {
    let mut asked = FuturesUnordered::new();
    for (endpoint, client) in nodes.iter() {
        asked.push(async move { (endpoint, client.with_shard("").shards().await) });
    }
    let (mut listed, mut owners, mut failure) = (Vec::new(), Vec::new(), None);
    loop {
        let next = match listed.is_empty() {
            true => asked.next().await,
            false => timeout(FURTHER_WAIT, asked.next()).await.ok().flatten(),
        };
        match next {
            Some((endpoint, Ok(shards))) if shards.len() > 1 => {
                let own = shards.iter().find(|it| it.is_own);
                owners.extend(own.map(|it| (endpoint, it.name.clone())));
                listed = shards;
            }
            Some((_, Err(error))) if !error.is(Reason::NotYet) => failure = Some(error),
            Some(_) if listed.is_empty() => return Ok(Vec::new()),
            Some(_) => {}
            None => break,
        }
    }
    if let Some(error) = failure.filter(|_| listed.is_empty()) {
        return Err(error);
    }
    let known = listed.into_iter().map(|shard| {
        let is_heard = |endpoint| owners.contains(&(endpoint, shard.name.clone()));
        let advertised = || shard.nodes.iter().map(|it| it.client_address.as_str());
        let is_its = |it| is_heard(it) || advertised().any(|address| address == address_of(it));
        let mut endpoints = Vec::from_iter(nodes.endpoints().filter(|&it| is_its(it)).cloned());
        // The user of a Unix socket would be `anonymous` at those addresses.
        if !nodes.endpoints().any(is_heard) && !like.shared.pool.is_socket() {
            let others = advertised().map(|address| like.endpoint_of(address));
            let others = Vec::from_iter(others.filter(|it| !endpoints.contains(it)));
            endpoints.extend(others);
        }
        KnownShard {
            relayed: like.with_shard(&shard.name),
            listed: shard,
            endpoints,
        }
    });
    Ok(known.collect())
}

impl KnownShard {
    /// Its name.
    pub fn name(&self) -> &str {
        &self.listed.name
    }

    /// A new client of the shard's own nodes. If their addresses cannot be used, it is [`relayed`](Self::relayed).
    pub fn direct(&self) -> Client {
        let like = &self.relayed;
        let options = ClientOptions::new().tls_of(like).login_of(like);
        let options = options.namespace(like.namespace()).timeout(like.timeout);
        let options = options.unreachable_max(like.unreachable_max);
        match options.connect_lazy(&self.endpoints) {
            Ok(client) => client.with_shard(self.name()),
            Err(_) => like.clone(),
        }
    }

    /// A client of the given endpoints, which relay its calls to some node of the shard.
    pub fn relayed(&self) -> &Client {
        &self.relayed
    }

    /// [`direct`](Self::direct) if the shard's own nodes answer within `wait`, and else [`relayed`](Self::relayed).
    pub async fn reach(&self, wait: Duration) -> Client {
        let direct = self.direct();
        let answers = ask_all(&direct, wait).await;
        let mut is_reached = answers.newest().is_some();
        // From here, as through a tunnel, an advertised address may lead to another cluster.
        if is_reached && let Ok(Ok(own)) = timeout(wait, self.relayed.cluster()).await {
            is_reached = answers.seen().all(|it| it.cluster_id == own.cluster_id);
        }
        match is_reached {
            true => direct,
            false => self.relayed.clone(),
        }
    }

    /// As [`ask_all`], for the shard's nodes. If none of them answers, it has the answer of one that a relay reaches.
    pub async fn ask(&self, timeout: Duration) -> Answers {
        let direct = self.direct();
        let both = tokio::join!(ask_all(&direct, timeout), self.ask_relayed(timeout));
        match both {
            (direct, Some(relayed)) if direct.newest().is_none() => relayed,
            (direct, _) => direct,
        }
    }

    pub(super) async fn ask_relayed(&self, wait: Duration) -> Option<Answers> {
        let seen = timeout(wait, self.relayed.cluster()).await.ok()?.ok()?;
        let mut nodes = seen.nodes.iter();
        let own = nodes.find(|it| it.node_id == seen.answering_node_id)?;
        Some(Answers(vec![Answer {
            endpoint: self.relayed.endpoint_of(&own.client_address),
            answer: Ok(seen),
        }]))
    }
}
