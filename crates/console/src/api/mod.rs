//! What pages read and do, as JSON. Each answer comes from the cluster; nothing is known here that a program could not ask for.

mod bindings;
mod cluster;
mod consumers;
mod exchanges;
mod headers;
mod keys;
mod labels;
mod letters;
mod losses;
mod messages;
mod needs;
mod publish;
mod queues;
mod route;
mod search;
mod settings;
mod streams;
mod topology;
pub(crate) mod users;

use std::fmt;
use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Query};
use axum::http::StatusCode;
use axum::response::sse::{KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::{Code, Error};

use crate::{Shared, playground};

/// A message of the largest size that there can be, as base64.
const BODY_BYTES_MAX: usize = 24 << 20;

/// The maximum number of exchanges, and of bindings, on a page: a picture of more would be unreadable.
const DRAWN_MAX: usize = 500;

/// How far back a history goes unless the page says otherwise.
const HISTORY_SPAN_MS: u64 = 3_600_000;

pub(crate) type Answer = Result<Json<Value>, Refused>;

/// Whether a path belongs to the API rather than to a page.
pub(crate) fn is_one(path: &str) -> bool {
    path.starts_with("/api/")
}

pub(crate) fn routes() -> Router {
    Router::new()
        .route("/api/live", get(live))
        .route("/api/history", get(history))
        .merge(queues::routes())
        .merge(streams::routes())
        .merge(exchanges::routes())
        .merge(messages::routes())
        .merge(letters::routes())
        .merge(losses::routes())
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
        .merge(users::routes())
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

impl fmt::Display for QueueName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.group.is_empty() {
            write!(f, "group `{}` of ", self.group)?;
        }
        write!(f, "`{}`", self.queue)
    }
}

/// Names a namespace.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct NamespaceName {
    pub(crate) namespace: String,
}

async fn live(Extension(shared): Extension<Arc<Shared>>) -> Result<Response, Refused> {
    let events = Sse::new(shared.live()?.events()).keep_alive(KeepAlive::default());
    Ok(events.into_response())
}

#[derive(Deserialize)]
struct HistoryOf {
    /// The queue's incarnation; absent: all queues together.
    id: Option<u64>,
    /// How far back; absent: an hour.
    span_ms: Option<u64>,
}

async fn history(Extension(shared): Extension<Arc<Shared>>, Query(of): Query<HistoryOf>) -> Answer {
    let span_ms = of.span_ms.unwrap_or(HISTORY_SPAN_MS);
    let (live, record) = (shared.live()?, &shared.house.record);
    Ok(Json(live.history(record, of.id, span_ms).await))
}

async fn unknown() -> Refused {
    Refused::new(
        StatusCode::NOT_FOUND,
        "UNKNOWN_PATH",
        "there is no such path",
    )
}

/// An error response: why a request was not carried out.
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

    /// The login is wrong or missing.
    pub(crate) fn is_about_the_login(&self) -> bool {
        self.code == StatusCode::UNAUTHORIZED
    }
}

impl From<Error> for Refused {
    fn from(error: Error) -> Self {
        let code = match error.code() {
            Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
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

/// Whether the user lacks a right, where a page goes on without that part. `anonymous` is told to log in.
fn lacks_right(error: &Error) -> bool {
    error.code() == Code::PermissionDenied || error.metadata("login") == Some("missing")
}

/// An answer that says nothing but that it is done.
fn done() -> Answer {
    Ok(Json(json!({})))
}
