//! What pages read and do, as JSON. Each answer comes from the cluster; nothing is known here that a program could not ask for.

mod bindings;
mod cluster;
mod consumers;
mod exchanges;
mod headers;
mod keys;
mod labels;
mod letters;
mod messages;
mod needs;
mod publish;
mod queues;
mod route;
mod search;
mod settings;
mod streams;
mod topology;

use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Query, State};
use axum::http::StatusCode;
use axum::response::sse::{KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::{Client, Code, ConsumerGroup, Error};

use crate::{Shared, playground};

/// A message of the largest size that there can be, as base64.
const BODY_BYTES_MAX: usize = 24 << 20;

/// So many exchanges, and so many bindings, are on a page: more would be no picture.
const DRAWN_MAX: usize = 500;

/// How far back a history goes unless the page says otherwise.
const HISTORY_SPAN_MS: u64 = 3_600_000;

pub(crate) type Answer = Result<Json<Value>, Refused>;

/// Whether a path is one of these, and no page.
pub(crate) fn is_one(path: &str) -> bool {
    path.starts_with("/api/")
}

pub(crate) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/live", get(live))
        .route("/api/history", get(history))
        .merge(queues::routes())
        .merge(streams::routes())
        .merge(exchanges::routes())
        .merge(messages::routes())
        .merge(letters::routes())
        .merge(keys::routes())
        .merge(bindings::routes())
        .merge(labels::routes())
        .merge(route::routes())
        .merge(publish::routes())
        .merge(topology::routes())
        .merge(search::routes())
        .merge(needs::routes())
        .merge(consumers::routes())
        .merge(cluster::routes())
        .merge(playground::routes())
        .route("/api/{*rest}", get(unknown).post(unknown))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
}

/// Names a queue; each page that has one says so.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct QueueName {
    pub(crate) namespace: String,
    pub(crate) queue: String,
    /// A consumer group of that stream, in calls that take one. Empty means the queue itself.
    #[serde(default)]
    pub(crate) group: String,
}

/// Names a namespace.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct NamespaceName {
    pub(crate) namespace: String,
}

impl Shared {
    /// The client, in a namespace.
    pub(crate) fn of(&self, namespace: &str) -> Client {
        self.client.with_namespace(namespace)
    }

    /// The group that a page names, or else its work queue.
    pub(crate) fn group(&self, of: &QueueName) -> ConsumerGroup {
        self.of(&of.namespace).group(&of.queue, &of.group)
    }

    /// The answer of `fetch`, or the one that another page just got for the same key. The key names the path and all of its parameters.
    pub(crate) async fn cached(&self, key: String, fetch: impl Future<Output = Answer>) -> Answer {
        self.cache.answer(key, fetch).await
    }
}

async fn live(State(shared): State<Arc<Shared>>) -> impl IntoResponse {
    Sse::new(shared.live.events()).keep_alive(KeepAlive::default())
}

#[derive(Deserialize)]
struct HistoryOf {
    /// The queue's incarnation; absent: all queues together.
    id: Option<u64>,
    /// How far back; absent: an hour.
    span_ms: Option<u64>,
}

async fn history(State(shared): State<Arc<Shared>>, Query(of): Query<HistoryOf>) -> Json<Value> {
    let span_ms = of.span_ms.unwrap_or(HISTORY_SPAN_MS);
    Json(shared.live.history(of.id, span_ms))
}

async fn unknown() -> Refused {
    Refused::new(
        StatusCode::NOT_FOUND,
        "UNKNOWN_PATH",
        "there is no such path",
    )
}

/// Why something was not done, for whoever asked.
#[derive(Debug, Clone)]
pub(crate) struct Refused {
    code: StatusCode,
    told: Value,
}

impl Refused {
    pub(crate) fn new(code: StatusCode, reason: &str, message: &str) -> Self {
        let told = json!({ "reason": reason, "message": message });
        Self { code, told }
    }

    /// A field of the request is wrong.
    pub(crate) fn field(field: &str, message: &str) -> Self {
        let mut refused = Self::new(StatusCode::BAD_REQUEST, "INVALID_FIELD", message);
        refused.told["field"] = field.into();
        refused
    }
}

impl From<Error> for Refused {
    fn from(error: Error) -> Self {
        let code = match error.code() {
            Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted => StatusCode::CONFLICT,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        let told = json!({
            "reason": error.reason(),
            "message": error.message(),
            "field": error.field(),
            "violations": error.violations(),
            "outcome_unknown": error.is_outcome_unknown(),
        });
        Self { code, told }
    }
}

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        (self.code, Json(self.told)).into_response()
    }
}

/// An answer that says nothing but that it is done.
fn done() -> Answer {
    Ok(Json(json!({})))
}
