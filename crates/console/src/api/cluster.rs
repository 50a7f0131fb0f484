//! The cluster: its caps, its leadership and, where the console can, starting and stopping nodes.

use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::Client;
use ticketrail_views::json::node;
use ticketrail_views::overview::several_shards;
use tokio::sync::oneshot;

use super::done;
use crate::http::answer::{Answer, Refused};
use crate::shared::{NodeOrder, UserState};

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/console", get(console))
        .route("/api/caps", get(caps))
        .route("/api/leader", post(lead))
        .route("/api/node", post(order))
}

/// Returns the console's version, whether it can start nodes, and the namespace to show first.
async fn console(shared: UserState) -> Answer {
    Ok(Json(json!({
        "namespace": shared.first_namespace().await,
        "starts_nodes": shared.console.nodes.is_some(),
        "version": env!("CARGO_PKG_VERSION"),
    })))
}

#[derive(Deserialize)]
struct Shard {
    #[serde(default)]
    shard: String,
}

/// Each shard has caps of its own.
async fn caps(shared: UserState, Query(of): Query<Shard>) -> Answer {
    let fetch = async {
        let caps = shared.client.with_shard(&of.shard).caps().await?.caps;
        let caps: Vec<_> = caps.iter().map(node::cap).collect();
        Ok(Json(json!({ "caps": caps })))
    };
    shared
        .cache
        .answer(format!("caps {}", of.shard), fetch)
        .await
}

#[derive(Deserialize)]
struct NodeId {
    node: u64,
    #[serde(default)]
    shard: String,
}

/// Refuses a request that names a node but no shard, if there are several: ids count within each.
pub(super) async fn require_shard(client: &Client, shard: &str) -> Result<(), Refused> {
    if shard.is_empty() && !several_shards(client).await?.is_empty() {
        let message = "the cluster has several shards: name that of the node";
        return Err(Refused::field("shard", message));
    }
    Ok(())
}

async fn lead(shared: UserState, Json(wanted): Json<NodeId>) -> Answer {
    require_shard(&shared.client, &wanted.shard).await?;
    let client = shared.client.with_shard(wanted.shard);
    let moved = client.transfer_leadership(wanted.node).await?;
    Ok(Json(json!({ "leader": moved.leader_node_id })))
}

#[derive(Deserialize)]
struct Order {
    node: u64,
    /// True starts the node; false kills it.
    start: bool,
}

async fn order(shared: UserState, Json(wanted): Json<Order>) -> Answer {
    let cannot = |message: &str| Refused::new(StatusCode::CONFLICT, "NO_SUCH_POWER", message);
    let Some(nodes) = &shared.console.nodes else {
        return Err(cannot(
            "only the console of `ticketrail dev` stops and starts nodes",
        ));
    };
    shared.require_admin("stop and start nodes")?;
    let (done_sender, outcome) = oneshot::channel();
    let order = NodeOrder {
        node_id: wanted.node,
        start: wanted.start,
        done: done_sender,
    };
    let stops = || cannot("the cluster is stopping");
    nodes.send(order).await.map_err(|_| stops())?;
    let outcome = outcome.await.map_err(|_| stops())?;
    outcome.map_err(|why| cannot(&why))?;
    done()
}
