//! The labels of a namespace, a queue, an exchange or a binding.

use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::{Labelled, Labels};

use super::bindings::RawBinding;
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

pub(super) fn routes() -> Router {
    Router::new().route("/api/labels", post(change))
}

/// A change of labels. The target defaults to the namespace, so unknown fields are rejected: a typo must not select that default.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Change {
    namespace: String,
    queue: Option<String>,
    exchange: Option<String>,
    binding: Option<RawBinding>,
    #[serde(default)]
    set: Labels,
    #[serde(default)]
    remove: Vec<String>,
}

async fn change(shared: UserState, Json(change): Json<Change>) -> Answer {
    let of = match (change.queue, change.exchange, change.binding) {
        (None, None, None) => Labelled::Namespace,
        (Some(queue), None, None) => Labelled::Queue(queue),
        (None, Some(exchange), None) => Labelled::Exchange(exchange),
        (None, None, Some(binding)) => Labelled::Binding(binding.binding()?),
        _ => {
            let text = "name only one of `queue`, `exchange` and `binding`";
            return Err(Refused::field("queue", text));
        }
    };
    let client = shared.of(&change.namespace);
    let changed = client.update_labels(of, change.set, change.remove).await?;
    Ok(Json(json!({ "labels": changed.labels })))
}
