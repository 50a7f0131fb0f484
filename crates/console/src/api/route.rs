//! Which way a message would go, and why it would reach no queue.

use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::{Message, Publication};
use ticketrail_views::advice::dead_end::{DeadEnd, Sent};
use ticketrail_views::json::{binding, route};

use super::headers::Headers;
use crate::http::answer::Answer;
use crate::shared::Caller;

pub(super) fn routes() -> Router {
    Router::new().route("/api/route", post(explain))
}

/// A hypothetical message to route.
#[derive(Deserialize)]
struct TrialMessage {
    namespace: String,
    /// Empty is the default exchange.
    #[serde(default)]
    exchange: String,
    #[serde(default)]
    routing_key: String,
    #[serde(default)]
    headers: Headers,
}

async fn explain(shared: Caller, Json(thought): Json<TrialMessage>) -> Answer {
    let message = thought.headers.on(Message::default())?;
    let (exchange, key) = (&thought.exchange, &thought.routing_key);
    let client = shared.of(&thought.namespace);
    let publication = Publication::to_exchange(exchange, key, message.clone());
    let way = client.explain_route(&publication).await?;
    let mut told = route::exact(exchange, key, &way);
    if way.queue_count == 0 && !exchange.is_empty() {
        let sent = Sent {
            exchange,
            key,
            message: &message,
        };
        told["dead_end"] = dead_end_json(&DeadEnd::find(&client, sent, &way).await);
    }
    Ok(Json(told))
}

fn dead_end_json(end: &DeadEnd) -> Value {
    // Without `..`: the pages say all that the command line says.
    let DeadEnd {
        exchange,
        lacks_headers,
        meant_key,
        mistyped_header,
        missing,
        literal_pattern,
        passed_alternate,
    } = end;
    json!({
        "exchange": exchange,
        "lacks_headers": lacks_headers,
        "meant_key": meant_key,
        "mistyped_header": mistyped_header,
        "missing": missing.as_ref().map(|(_, missing)| binding::exact(missing)),
        "literal_pattern": literal_pattern,
        "passed_alternate": passed_alternate,
    })
}
