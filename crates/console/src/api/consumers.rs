//! Lists a queue's consumers and lease holders, and ends their leases on request.

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::try_join;
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{LeaseHolder, ListConsumersRequest};
use ticketrail_client::{Client, LeasesOf, Reason, Result};
use ticketrail_views::json::{consumer, lease, time};

use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, UserState};

/// The maximum number of consumers, and of lease holders, on a page.
const SHOWN_MAX: u32 = 100;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/consumers", get(show))
        .route("/api/leases/end", post(end))
}

async fn show(shared: UserState, Query(of): Query<QueueName>) -> Answer {
    let fetch = async {
        let (client, group) = (shared.of(&of.namespace), shared.group(&of));
        let (workers, mut leases) = try_join!(workers(&client, &of), group.lease_holders())?;
        // List first the holders that have held messages the longest: they are the most likely to be stuck.
        let held_for = |holder: &LeaseHolder| holder.held_for.map(|time| time.seconds);
        (leases.holders).sort_by_key(|holder| std::cmp::Reverse(held_for(holder)));
        let holders = leases.holders.iter().take(SHOWN_MAX as usize);
        Ok(Json(json!({
            "workers": workers,
            "holders": holders.map(|holder| lease::json(&of.queue, holder)).collect::<Vec<_>>(),
            "holder_count": leases.holder_count,
        })))
    };
    shared
        .cache
        .answer(format!("consumers {of:?}"), fetch)
        .await
}

/// Returns null if the node's release cannot list workers.
async fn workers(client: &Client, of: &QueueName) -> Result<Value> {
    let request = ListConsumersRequest {
        queue: of.queue.clone(),
        group: of.group.clone(),
        consumers_per_queue: Some(SHOWN_MAX),
        ..ListConsumersRequest::default()
    };
    let mut listed = match client.list_consumers(request).await {
        Err(error) if error.is(Reason::NotYet) => return Ok(Value::Null),
        listed => listed?,
    };
    let mut workers = consumer::of_queue_json(&listed.queues.pop().unwrap_or_default());
    workers["unanswered_node_ids"] = json!(listed.unanswered_node_ids);
    workers["known_since"] = json!(time(listed.known_since.as_ref()));
    Ok(workers)
}

#[derive(Deserialize)]
struct End {
    #[serde(flatten)]
    of: QueueName,
    /// The holder's id, as `/api/consumers` reports it.
    holder: Option<String>,
    #[serde(default)]
    everybody: bool,
}

async fn end(shared: UserState, Json(wanted): Json<End>) -> Answer {
    let group = shared.group(&wanted.of);
    let whose = match (&wanted.holder, wanted.everybody) {
        (None, true) => Some(LeasesOf::Everybody(true)),
        (Some(id), false) => {
            let holders = group.lease_holders().await?.holders;
            let is_meant = |holder: &LeaseHolder| lease::id(holder).as_ref() == Some(id);
            holders.into_iter().find(is_meant).map(leases_of)
        }
        _ => {
            let message = "give either `holder` or `everybody`, to say whose leases end";
            return Err(Refused::field("holder", message));
        }
    };
    let ended = match whose {
        Some(whose) => group.end_leases(whose).await?,
        // The holder was not found because it has settled its messages meanwhile, so there are no leases to end.
        None => 0,
    };
    Ok(Json(json!({ "ended": ended })))
}

fn leases_of(holder: LeaseHolder) -> LeasesOf {
    match holder.session_id.is_empty() {
        true => LeasesOf::ReceiveAttemptId(holder.receive_attempt_id),
        false => LeasesOf::SessionId(holder.session_id),
    }
}
