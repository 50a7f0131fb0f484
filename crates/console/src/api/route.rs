//! Which way a message would go, and why it would reach no queue.

use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::{Message, Publication};
use ticketrail_views::advice::dead_end::{DeadEnd, Sent};
use ticketrail_views::json::{binding, route};

use super::headers::Headers;
use super::messages::Body;
use crate::http::answer::Answer;
use crate::shared::UserState;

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
    body: Option<Body>,
}

async fn explain(shared: UserState, Json(trial): Json<TrialMessage>) -> Answer {
    let body = trial.body.map(Body::bytes).transpose()?;
    let message = trial.headers.on(Message::new(body.unwrap_or_default()))?;
    let (exchange, key) = (&trial.exchange, &trial.routing_key);
    let client = shared.of(&trial.namespace);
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
    // No `..` here, so that a new field fails to compile until the pages get it, too.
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
