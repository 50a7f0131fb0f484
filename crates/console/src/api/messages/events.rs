//! A message by its id alone: what happened to it, and where it is now.

use std::time::Duration;

use axum::extract::Query;
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::MessageEvent;
use ticketrail_client::{Client, Error, Reason};
use ticketrail_views::json::{message, time};
use tokio::time::timeout;

use super::exact::{Exact, with_exact_ids};
use super::{COPIES_MAX, beginning, by_id};
use crate::http::answer::Answer;
use crate::shared::UserState;

/// The time limit for searching a namespace's queues for a message id.
const LOOK_MAX: Duration = Duration::from_secs(5);

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/message/events", get(events))
        .route("/api/message/places", get(places))
}

#[derive(Deserialize)]
struct ById {
    namespace: String,
    id: Exact,
}

async fn events(shared: UserState, Query(one): Query<ById>) -> Answer {
    let past = shared.of(&one.namespace).message_events(one.id.0).await?;
    Ok(Json(json!({
        "events": past.events.iter().map(event_json).collect::<Vec<_>>(),
        "omitted": past.omitted,
        "known_since": time(past.known_since.as_ref()),
        "node_id": past.node_id,
    })))
}

pub(in crate::api) fn event_json(event: &MessageEvent) -> Value {
    with_exact_ids(message::event_json(event))
}

/// Searches all queues for copies of the message. Its events cannot locate the copies, because a publish records no event.
async fn places(shared: UserState, Query(one): Query<ById>) -> Answer {
    let (client, mut copies) = (shared.of(&one.namespace), Vec::new());
    let looked = timeout(LOOK_MAX, look_everywhere(&client, one.id.0, &mut copies)).await;
    let is_all = looked.unwrap_or(Ok(false))?;
    Ok(Json(json!({ "copies": copies, "is_all": is_all })))
}

/// Searches the queues for message `id`, smallest first, and appends each match to `copies`. Returns whether all queues were searched.
async fn look_everywhere(client: &Client, id: u64, copies: &mut Vec<Value>) -> Result<bool, Error> {
    let mut is_all = true;
    for (_, queue) in queues_by_size(client).await? {
        let mut request = by_id(&queue, id, None);
        loop {
            let page = match client.peek(request.clone()).await {
                Err(error) if error.is(Reason::QueueNotFound) => break,
                Err(error) if crate::api::lacks_right(&error) => {
                    is_all = false;
                    break;
                }
                page => page?,
            };
            for found in &page.messages {
                if copies.len() == COPIES_MAX {
                    return Ok(false);
                }
                copies.push(json!({ "queue": queue, "message": beginning(found) }));
            }
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
    }
    Ok(is_all)
}

/// The non-empty queues as (message count, name), smallest first.
async fn queues_by_size(client: &Client) -> Result<Vec<(u64, String)>, Error> {
    let (mut queues, mut page_token) = (Vec::new(), String::new());
    loop {
        let page = client.list_queues_page_with_stats(page_token).await?;
        queues.extend(page.queues.into_iter().filter_map(|queue| {
            let stats = queue.stats?;
            let size = stats.ready + stats.in_flight + stats.delayed + stats.parked + stats.kept;
            (size > 0).then_some((size, queue.name))
        }));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            queues.sort();
            return Ok(queues);
        }
    }
}
