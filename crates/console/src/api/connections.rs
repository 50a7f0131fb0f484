//! Lists the client connections of all nodes, and closes one on request. The nodes refuse callers who are not admins.

use std::time::Duration;

use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::future::join_all;
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::Client;
use ticketrail_client::proto::ListClientsResponse;
use ticketrail_views::json::client;
use ticketrail_views::json::node::{in_shard, with_silent};
use ticketrail_views::overview::{KnownNode, KnownShard, ask_members, client_of, find_shards};

use super::cluster::require_shard;
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

/// How long a node may take to say what it knows: one that hangs must not hold up the list.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node may take to close a connection. It commits an audit entry first.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/connections", get(show))
        .route("/api/connections/close", post(close))
}

async fn show(shared: UserState) -> Answer {
    let fetch = async {
        // Otherwise the nodes' refusals would look like their silence.
        shared.require_admin("list connections")?;
        let shards = find_shards(&shared.client, NODE_TIMEOUT).await?;
        let parts = match shards.is_empty() {
            true => vec![of_shard(&shared.client, "").await?],
            false => join_all(shards.iter().map(of_one_of_several)).await,
        };
        let mut all = Listed::default();
        for part in parts {
            all.connections.extend(part.connections);
            all.count += part.count;
            all.silent.extend(part.silent);
        }
        let answer = json!({ "connections": all.connections, "connection_count": all.count });
        Ok(Json(with_silent(answer, &all.silent)))
    };
    shared.cache.answer("connections".to_owned(), fetch).await
}

#[derive(Default)]
struct Listed {
    connections: Vec<Value>,
    count: u64,
    /// The nodes that did not answer, as (shard, id).
    silent: Vec<(String, u64)>,
}

async fn of_one_of_several(shard: &KnownShard) -> Listed {
    let nodes = shard.listed.nodes.iter();
    let silent = Vec::from_iter(nodes.map(|it| (shard.name().to_owned(), it.node_id)));
    let listed = of_shard(&shard.reach(NODE_TIMEOUT).await, shard.name()).await;
    listed.unwrap_or(Listed {
        silent,
        ..Listed::default()
    })
}

/// `shard` is empty if the cluster has only one.
async fn of_shard(client: &Client, shard: &str) -> Result<Listed, Refused> {
    let answers = ask_members(client, NODE_TIMEOUT).await;
    if let (None, Some(error)) = (answers.newest(), answers.first_error()) {
        return Err(Refused::from(error.clone()));
    }
    let nodes = answers.nodes();
    let lists = join_all(nodes.iter().map(|node| list(client, shard, node))).await;
    let mut all = Listed::default();
    for (node, listed) in nodes.iter().zip(lists) {
        let Ok(listed) = listed else {
            all.silent.push((shard.to_owned(), node.node_id));
            continue;
        };
        all.count += u64::from(listed.client_count);
        let objects = listed
            .clients
            .iter()
            .map(|it| client::json(node.node_id, it));
        all.connections
            .extend(objects.map(|it| in_shard(it, shard)));
    }
    Ok(all)
}

async fn list(
    like: &Client,
    shard: &str,
    node: &KnownNode<'_>,
) -> Result<ListClientsResponse, Refused> {
    let client = reach(like, Some(node), NODE_TIMEOUT)?.with_shard(shard);
    Ok(client.clients().await?)
}

#[derive(Deserialize)]
struct Connection {
    node: u64,
    #[serde(default)]
    shard: String,
    address: String,
}

async fn close(shared: UserState, Json(wanted): Json<Connection>) -> Answer {
    require_shard(&shared.client, &wanted.shard).await?;
    let shards = find_shards(&shared.client, NODE_TIMEOUT).await?;
    let shard = shards.iter().find(|it| it.name() == wanted.shard);
    let there = match shard {
        Some(shard) => shard.reach(NODE_TIMEOUT).await,
        None => shared.client.with_shard(&wanted.shard),
    };
    let answers = ask_members(&there, NODE_TIMEOUT).await;
    let nodes = answers.nodes();
    let node = nodes.iter().find(|node| node.node_id == wanted.node);
    let client = reach(&there, node, CLOSE_TIMEOUT)?.with_shard(wanted.shard);
    let answer = client.close_connection(wanted.address).await?;
    Ok(Json(json!({ "closed": answer.closed.len() })))
}

/// A client of this node alone, if the node has just answered.
fn reach(
    like: &Client,
    node: Option<&KnownNode<'_>>,
    timeout: Duration,
) -> Result<Client, Refused> {
    let Some(endpoint) = node.and_then(|node| node.own.and(node.endpoint)) else {
        let (code, message) = (StatusCode::SERVICE_UNAVAILABLE, "that node does not answer");
        return Err(Refused::new(code, "NODE_UNREACHABLE", message));
    };
    Ok(client_of(like, endpoint, timeout)?)
}
