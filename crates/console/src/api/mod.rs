//! The JSON API behind the console's pages. All its data comes from the cluster, through calls that any other client could make.

mod bindings;
mod cluster;
mod connections;
mod consumers;
mod exchanges;
mod headers;
mod keys;
mod labels;
mod letters;
mod losses;
mod messages;
mod needs;
mod policies;
mod publish;
mod queues;
mod route;
mod schedules;
mod search;
mod settings;
mod streams;
mod topology;
mod transactions;
mod users;

use axum::extract::{DefaultBodyLimit, Query};
use axum::http::StatusCode;
use axum::response::sse::{KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::{Code, Error};

use crate::http::answer::{Answer, Refused};
use crate::playground::{self, Playgrounds};
use crate::shared::UserState;

/// The limit of a request body: the largest message fits as base64.
const BODY_BYTES_MAX: usize = 24 << 20;

/// The maximum number of exchanges, and of bindings, on a page: a picture of more would be unreadable.
const DRAWN_MAX: usize = 500;

/// How far back a history goes unless the page says otherwise.
const HISTORY_SPAN_MS: u64 = 3_600_000;

/// Whether a path belongs to the API rather than to a page.
pub(crate) fn is_api_path(path: &str) -> bool {
    path.starts_with("/api/")
}

pub(crate) fn routes(playgrounds: Playgrounds) -> Router {
    Router::new()
        .route("/api/live", get(live))
        .route("/api/history", get(history))
        .merge(queues::routes())
        .merge(streams::routes())
        .merge(transactions::routes())
        .merge(exchanges::routes())
        .merge(messages::routes())
        .merge(letters::routes())
        .merge(losses::routes())
        .merge(keys::routes())
        .merge(bindings::routes())
        .merge(labels::routes())
        .merge(route::routes())
        .merge(publish::routes())
        .merge(schedules::routes())
        .merge(policies::routes())
        .merge(topology::routes())
        .merge(search::routes())
        .merge(needs::routes())
        .merge(consumers::routes())
        .merge(cluster::routes())
        .merge(connections::routes())
        .merge(users::routes())
        .merge(playground::routes(playgrounds))
        .route("/api/{*rest}", get(unknown).post(unknown))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
}

#[derive(Debug, Clone, Deserialize)]
pub(crate) struct NamespaceName {
    pub(crate) namespace: String,
}

async fn live(shared: UserState) -> Result<Response, Refused> {
    let events = Sse::new(shared.live()?.events()).keep_alive(KeepAlive::default());
    Ok(events.into_response())
}

#[derive(Deserialize)]
struct HistoryOf {
    /// The queue's unique id (its incarnation). If absent, the history is the sum of all queues.
    id: Option<u64>,
    span_ms: Option<u64>,
}

async fn history(shared: UserState, Query(of): Query<HistoryOf>) -> Answer {
    let span_ms = of.span_ms.unwrap_or(HISTORY_SPAN_MS);
    let (live, record) = (shared.live()?, &shared.console.record);
    Ok(Json(live.history(record, of.id, span_ms).await))
}

async fn unknown() -> Refused {
    Refused::new(
        StatusCode::NOT_FOUND,
        "UNKNOWN_PATH",
        "there is no such path",
    )
}

/// Whether an error means that the user lacks a right. For `anonymous` the cluster reports that as a missing login.
fn lacks_right(error: &Error) -> bool {
    error.code() == Code::PermissionDenied || error.metadata("login") == Some("missing")
}

/// The empty answer of a successful change.
fn done() -> Answer {
    Ok(Json(json!({})))
}
