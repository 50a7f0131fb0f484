//! The cluster: its caps, its leadership and, where the console can, starting and stopping nodes.

use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_views::json::node;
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

async fn caps(shared: UserState) -> Answer {
    let fetch = async {
        let caps = shared.client.caps().await?.caps;
        let caps: Vec<_> = caps.iter().map(node::cap).collect();
        Ok(Json(json!({ "caps": caps })))
    };
    shared.cache.answer("caps".to_owned(), fetch).await
}

#[derive(Deserialize)]
struct NodeId {
    node: u64,
}

async fn lead(shared: UserState, Json(wanted): Json<NodeId>) -> Answer {
    let moved = shared.client.transfer_leadership(wanted.node).await?;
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
