//! What an operator does with one message of any queue or group: correct it, move it, delete it.

use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::proto::{
    DeleteMessagesRequest, MessageReference, MoveMessagesRequest, RemovalOutcome,
    ReplaceMessageRequest,
};

use super::correction::Correction;
use super::exact::{Exact, with_exact_ids};
use crate::api::done;
use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, UserState};

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/message/replace", post(replace))
        .route("/api/message/move", post(move_to))
        .route("/api/message/delete", post(delete))
}

/// Names a message by id and offset. Both are needed: copies share an id, and a recreated queue reuses offsets.
#[derive(Deserialize)]
pub(super) struct MessageRef {
    #[serde(flatten)]
    pub(super) of: QueueName,
    pub(super) id: Exact,
    pub(super) offset: Exact,
}

impl MessageRef {
    fn reference(&self) -> MessageReference {
        MessageReference {
            offset: self.offset.0,
            message_id: self.id.0,
        }
    }

    /// Turns the outcome of a delete or move into the HTTP answer.
    fn answer(&self, outcome: Option<RemovalOutcome>) -> Answer {
        let (id, queue) = (self.id.0, &self.of);
        let (code, reason, text) = match outcome.unwrap_or_default() {
            RemovalOutcome::Ok => return done(),
            RemovalOutcome::NotFound => (
                StatusCode::NOT_FOUND,
                "MESSAGE_NOT_FOUND",
                format!("message {id} is no longer at that offset in {queue}"),
            ),
            RemovalOutcome::InFlight => (
                StatusCode::CONFLICT,
                "MESSAGE_IN_FLIGHT",
                format!("a consumer holds message {id} now: pause {queue} and end the lease"),
            ),
            RemovalOutcome::TargetFull => (
                StatusCode::CONFLICT,
                "QUEUE_FULL",
                format!("the target is full, so message {id} stays in {queue}"),
            ),
            RemovalOutcome::Unspecified => (
                StatusCode::BAD_GATEWAY,
                "OUTCOME_UNKNOWN",
                format!(
                    "this console does not recognize the cluster's answer: check {queue} again"
                ),
            ),
        };
        Err(Refused::new(code, reason, &text))
    }
}

async fn replace(shared: UserState, Json(wanted): Json<Correction>) -> Answer {
    let of = wanted.of.clone();
    let client = shared.of(&of.namespace);
    let (old, new) = wanted.old_and_new(&client).await?;
    let request = ReplaceMessageRequest {
        queue: of.queue,
        old: Some(MessageReference {
            offset: old.offset,
            message_id: old.message_id,
        }),
        message: Some(new),
        keep_times: true,
        ..ReplaceMessageRequest::default()
    };
    let replaced = client.replace_message(request).await?;
    let told = json!({ "message_id": replaced.message_id });
    Ok(Json(with_exact_ids(told)))
}

#[derive(Deserialize)]
struct Move {
    #[serde(flatten)]
    message: MessageRef,
    to: String,
}

async fn move_to(shared: UserState, Json(wanted): Json<Move>) -> Answer {
    let Move { message, to } = wanted;
    let request = MoveMessagesRequest {
        queue: message.of.queue.clone(),
        group: message.of.group.clone(),
        messages: vec![message.reference()],
        to_queue: to,
        ..MoveMessagesRequest::default()
    };
    let client = shared.of(&message.of.namespace);
    let moved = client.move_messages(request).await?;
    message.answer(moved.outcomes().next())
}

async fn delete(shared: UserState, Json(message): Json<MessageRef>) -> Answer {
    let request = DeleteMessagesRequest {
        queue: message.of.queue.clone(),
        group: message.of.group.clone(),
        messages: vec![message.reference()],
        ..DeleteMessagesRequest::default()
    };
    let client = shared.of(&message.of.namespace);
    let deleted = client.delete_messages(request).await?;
    message.answer(deleted.outcomes().next())
}
