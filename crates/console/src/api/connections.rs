//! Lists the client connections of all nodes, and closes one on request. The nodes refuse callers who are not admins.

use std::time::Duration;

use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::future::join_all;
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::Client;
use ticketrail_client::proto::ListClientsResponse;
use ticketrail_views::json::client;
use ticketrail_views::overview::{KnownNode, ask_members, client_of};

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
        let answers = ask_members(&shared.client, NODE_TIMEOUT).await;
        if let (None, Some(error)) = (answers.newest(), answers.first_error()) {
            return Err(Refused::from(error.clone()));
        }
        let nodes = answers.nodes();
        let lists = join_all(nodes.iter().map(|node| list(&shared.client, node))).await;
        let (mut connections, mut count, mut silent) = (Vec::new(), 0_u64, Vec::new());
        for (node, listed) in nodes.iter().zip(lists) {
            let Ok(listed) = listed else {
                silent.push(node.node_id);
                continue;
            };
            count += u64::from(listed.client_count);
            let clients = listed.clients.iter();
            connections.extend(clients.map(|one| client::json(node.node_id, one)));
        }
        Ok(Json(json!({
            "connections": connections,
            "connection_count": count,
            "silent_node_ids": silent,
        })))
    };
    shared.cache.answer("connections".to_owned(), fetch).await
}

async fn list(like: &Client, node: &KnownNode<'_>) -> Result<ListClientsResponse, Refused> {
    let client = reach(like, Some(node), NODE_TIMEOUT)?;
    Ok(client.clients().await?)
}

#[derive(Deserialize)]
struct Connection {
    node: u64,
    address: String,
}

async fn close(shared: UserState, Json(wanted): Json<Connection>) -> Answer {
    let answers = ask_members(&shared.client, NODE_TIMEOUT).await;
    let nodes = answers.nodes();
    let node = nodes.iter().find(|node| node.node_id == wanted.node);
    let client = reach(&shared.client, node, CLOSE_TIMEOUT)?;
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
