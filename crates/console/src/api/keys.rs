//! Lists the message keys that have waiting messages in a queue or consumer group.

use axum::extract::Query;
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{KeyOrder, ListKeysRequest, WaitingKey};
use ticketrail_views::json::key;

use super::messages::exact::with_exact_ids;
use crate::http::answer::Answer;
use crate::shared::{QueueName, UserState};

pub(super) fn routes() -> Router {
    Router::new().route("/api/keys", get(list))
}

#[derive(Debug, Deserialize)]
struct KeysQuery {
    #[serde(flatten)]
    of: QueueName,
    #[serde(default)]
    show: Show,
    /// If not empty, only this key is listed.
    #[serde(default)]
    key: String,
}

/// How the list of keys is sorted or filtered.
#[derive(Debug, Default, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Show {
    #[default]
    Wait,
    Count,
    /// Only the keys that are blocked by a parked message.
    Held,
}

async fn list(shared: UserState, Query(query): Query<KeysQuery>) -> Answer {
    let order = match query.show {
        Show::Wait | Show::Held => KeyOrder::LongestWait,
        Show::Count => KeyOrder::MostMessages,
    };
    let request = ListKeysRequest {
        queue: query.of.queue.clone(),
        group: query.of.group.clone(),
        order: order.into(),
        key: query.key.clone(),
        held_only: query.show == Show::Held,
        ..ListKeysRequest::default()
    };
    let fetch = async {
        let found = shared.of(&query.of.namespace).list_keys(request).await?;
        let keys: Vec<Value> = found.keys.iter().map(for_page).collect();
        Ok(Json(json!({ "keys": keys, "total": found.total })))
    };
    shared.cache.answer(format!("keys {query:?}"), fetch).await
}

fn for_page(waiting: &WaitingKey) -> Value {
    let mut told = key::json(waiting);
    told["head"] = with_exact_ids(told["head"].take());
    told
}
