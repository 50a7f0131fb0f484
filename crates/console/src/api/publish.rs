//! Publishes a message from the console's form.

use std::time::Duration;

use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::{Message, Publication};
use ticketrail_views::json::route;

use super::headers::Headers;
use super::messages::Body;
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

pub(super) fn routes() -> Router {
    Router::new().route("/api/publish", post(publish))
}

#[derive(Deserialize)]
struct New {
    namespace: String,
    /// The exchange to publish to. Empty means the default exchange, whose routing key is a queue name.
    #[serde(default)]
    exchange: String,
    routing_key: String,
    /// An idempotency key. The page reuses it when it retries, so that the message is stored only once.
    request_id: Option<String>,
    #[serde(flatten)]
    content: Content,
}

#[derive(Deserialize)]
pub(super) struct Content {
    body: Body,
    #[serde(default)]
    headers: Headers,
    #[serde(default)]
    content_type: String,
    #[serde(default)]
    group_key: String,
    #[serde(default)]
    deduplication_id: String,
    priority: Option<u32>,
    delay_seconds: Option<f64>,
    /// A time in RFC 3339 format.
    deliver_at: Option<String>,
    ttl_seconds: Option<f64>,
}

async fn publish(shared: UserState, Json(new): Json<New>) -> Answer {
    let (exchange, key) = (&new.exchange, &new.routing_key);
    let publication = Publication::to_exchange(exchange, key, new.content.message()?);
    let client = shared.of(&new.namespace);
    let published = match new.request_id {
        Some(id) => {
            let batch = [publication.clone()];
            client.publish_with_request_id(id, batch).await?
        }
        None => client.publish([publication.clone()]).await?,
    };
    let published = published.first().cloned().unwrap_or_default();
    // The publish result only counts the queues, so ask for the route to name them. Discard the route if its count differs: bindings changed.
    let way = client.explain_route(&publication).await.ok();
    let way = way.filter(|way| way.queue_count == u64::from(published.queues));
    Ok(Json(json!({
        "message_id": published.message_id,
        "queues": published.queues,
        "duplicate": published.duplicate,
        "route": way.map(|way| route::exact(exchange, key, &way)),
    })))
}

impl Content {
    pub(super) fn message(self) -> Result<Message, Refused> {
        let mut message = self.headers.on(Message::new(self.body.bytes()?))?;
        if !self.content_type.is_empty() {
            message = message.content_type(self.content_type);
        }
        if !self.group_key.is_empty() {
            message = message.group_key(self.group_key);
        }
        if !self.deduplication_id.is_empty() {
            message = message.deduplication_id(self.deduplication_id);
        }
        if let Some(priority) = self.priority {
            message = message.priority(priority);
        }
        if let Some(seconds) = self.delay_seconds {
            message = message.delay(duration("delay_seconds", seconds)?);
        }
        if let Some(time) = self.deliver_at {
            let must = "`deliver_at` must be a time such as 2026-01-31T12:00:00Z";
            let time = time.parse::<prost_types::Timestamp>();
            message = message.deliver_at(time.map_err(|_| Refused::field("deliver_at", must))?);
        }
        if let Some(seconds) = self.ttl_seconds {
            message = message.ttl(duration("ttl_seconds", seconds)?);
        }
        Ok(message)
    }
}

fn duration(field: &str, seconds: f64) -> Result<Duration, Refused> {
    Duration::try_from_secs_f64(seconds)
        .map_err(|_| Refused::field(field, &format!("`{field}` must be between 0 and a year")))
}
