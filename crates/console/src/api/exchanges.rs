//! Exchanges: what is known of one, and which way a message would go through it.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::try_join;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use ticketrail_client::{BindingFilter, Message, Publication};

use super::messages::header;
use super::{Answer, DRAWN_MAX, NamespaceName};
use crate::Shared;
use crate::json::{binding, exchange, route};

pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/topology", get(topology))
        .route("/api/exchange", get(show))
        .route("/api/route", post(explain))
}

/// Exchanges and bindings, for the picture.
async fn topology(State(shared): State<Arc<Shared>>, Query(of): Query<NamespaceName>) -> Answer {
    let client = shared.of(&of.namespace);
    let exchanges = client.list_exchanges().await?;
    let page = client.list_bindings_page(None, "").await?;
    Ok(Json(json!({
        "exchanges": exchanges.iter().take(DRAWN_MAX).map(exchange::json).collect::<Vec<_>>(),
        "bindings": page.bindings.iter().take(DRAWN_MAX).map(binding::json).collect::<Vec<_>>(),
    })))
}

#[derive(Deserialize)]
struct ExchangeName {
    namespace: String,
    exchange: String,
}

async fn show(State(shared): State<Arc<Shared>>, Query(of): Query<ExchangeName>) -> Answer {
    let client = shared.of(&of.namespace);
    let its_own = BindingFilter::Exchange(of.exchange.clone());
    let (found, page) = try_join!(
        client.get_exchange(&of.exchange),
        client.list_bindings_page(Some(its_own), ""),
    )?;
    let bindings = page.bindings.iter().take(DRAWN_MAX);
    Ok(Json(json!({
        "exchange": exchange::json(&found),
        "bindings": bindings.map(binding::with_labels).collect::<Vec<_>>(),
    })))
}

/// A message that somebody thinks of.
#[derive(Deserialize)]
struct Thought {
    namespace: String,
    exchange: String,
    #[serde(default)]
    routing_key: String,
    #[serde(default)]
    headers: Map<String, Value>,
}

async fn explain(State(shared): State<Arc<Shared>>, Json(thought): Json<Thought>) -> Answer {
    let headers = thought.headers.into_iter();
    let message = headers.fold(Message::default(), |message, (key, value)| {
        message.header(key, header(value))
    });
    let (exchange, key) = (thought.exchange, thought.routing_key);
    let publication = Publication::to_exchange(&exchange, &key, message);
    let client = shared.of(&thought.namespace);
    let way = client.explain_route(&publication).await?;
    Ok(Json(route::json(&exchange, &key, &way)))
}
