//! The status of a message in a work queue, and cancelling it.

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::Value;
use ticketrail_client::{MessageRef, MessageStatus};
use ticketrail_views::json::status;

use super::exact::{Exact, with_exact_ids};
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/message/status", get(show))
        .route("/api/message/cancel", post(cancel))
}

#[derive(Debug, Deserialize)]
struct Which {
    namespace: String,
    queue: String,
    /// Whatever somebody has typed. `message` checks it, so that the refusal names the field.
    id: Option<Value>,
    deduplication_id: Option<String>,
}

async fn show(shared: UserState, Query(which): Query<Which>) -> Answer {
    let (client, message) = (shared.of(&which.namespace), which.message()?);
    let fetch = async { told(&client.message_status(&which.queue, message).await?) };
    shared
        .cache
        .answer(format!("status {which:?}"), fetch)
        .await
}

async fn cancel(shared: UserState, Json(which): Json<Which>) -> Answer {
    let (client, message) = (shared.of(&which.namespace), which.message()?);
    told(&client.cancel_message(which.queue, message).await?)
}

impl Which {
    fn message(&self) -> Result<MessageRef, Refused> {
        let wrong = |text| Refused::field("id", text);
        match (&self.id, &self.deduplication_id) {
            (Some(id), None) => match Exact::try_from(id.clone()) {
                Ok(Exact(id)) => Ok(id.into()),
                Err(_) => Err(wrong(
                    "a message's id is a whole number: correct it, or look the message up by its deduplication id",
                )),
            },
            (None, Some(id)) => Ok(id.as_str().into()),
            _ => Err(wrong("give either `id` or `deduplication_id`")),
        }
    }
}

fn told(found: &MessageStatus) -> Answer {
    let mut told = with_exact_ids(status::json(found));
    told["words"] = status::kind_words(found.kind()).into();
    Ok(Json(told))
}
