//! Browsing the messages of a queue without consuming them.

mod changes;
pub(super) mod correction;
pub(super) mod events;
pub(super) mod exact;
mod lease;
mod status;

use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{FailureKind, PeekRequest, PeekedMessage};
use ticketrail_client::{Client, HeaderValue, Message, MessageFilter, MessageState, Publication};
use ticketrail_views::correction::type_name;
use ticketrail_views::json::{dead_letter, message, route};

use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, UserState};
use exact::{Exact, with_exact_ids};

const PAGE_SIZE: u32 = 50;
const BEGINNING_CHARS: usize = 200;
/// The maximum number of messages with the same id that are offered to choose from.
const COPIES_MAX: usize = 20;
/// All ways in which a delivery fails.
const FAILURES: [FailureKind; 4] = [
    FailureKind::Nacked,
    FailureKind::Rejected,
    FailureKind::LeaseExpired,
    FailureKind::ConsumerLost,
];

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/messages", get(list))
        .route("/api/message", get(show))
        .merge(changes::routes())
        .merge(lease::routes())
        .merge(events::routes())
        .merge(status::routes())
}

#[derive(Deserialize)]
struct PeekQuery {
    #[serde(flatten)]
    of: QueueName,
    /// `ready`, `in flight`, `delayed` or `parked`; absent: all.
    state: Option<String>,
    /// Selects messages whose body contains this text.
    text: Option<String>,
    /// Selects messages with a failed delivery.
    #[serde(default)]
    failed: bool,
    page_token: Option<String>,
}

async fn list(shared: UserState, Query(query): Query<PeekQuery>) -> Answer {
    let state = match query.state.as_deref().unwrap_or_default() {
        "" => None,
        "ready" => Some(MessageState::Ready),
        "in flight" => Some(MessageState::InFlight),
        "delayed" => Some(MessageState::Delayed),
        "parked" => Some(MessageState::Parked),
        _ => {
            return Err(Refused::field(
                "state",
                "`state` must be ready, in flight, delayed or parked",
            ));
        }
    };
    let failures = FAILURES.into_iter().filter(|_| query.failed);
    let filter = MessageFilter {
        body_text: query.text.unwrap_or_default(),
        failure_kinds: failures.map(i32::from).collect(),
        ..MessageFilter::default()
    };
    let request = PeekRequest {
        queue: query.of.queue,
        group: query.of.group,
        states: state.map(i32::from).into_iter().collect(),
        page_size: Some(PAGE_SIZE),
        page_token: query.page_token.unwrap_or_default(),
        filter: (filter != MessageFilter::default()).then_some(filter),
        ..PeekRequest::default()
    };
    let page = shared.of(&query.of.namespace).peek(request).await?;
    Ok(Json(json!({
        "messages": page.messages.iter().map(beginning).collect::<Vec<_>>(),
        "next_page_token": page.next_page_token,
    })))
}

/// The full message as JSON. It includes `header_texts`, the headers as strings, because browsers round large numbers.
fn whole(peeked: &PeekedMessage) -> Value {
    let content = Message::from(peeked.message.clone().unwrap_or_default());
    let headers = content.headers().map(|(key, value)| {
        json!({ "key": key, "text": message::header_text(&value), "type": type_name(&value) })
    });
    let mut told = with_exact_ids(dead_letter::json(peeked));
    if let Some(old) = told.get_mut("corrected_from") {
        *old = with_exact_ids(old.take());
    }
    told["header_texts"] = headers.collect();
    told
}

/// A message for a list, with only the first characters of its body.
pub(super) fn beginning(peeked: &PeekedMessage) -> Value {
    let mut told = whole(peeked);
    if let Some(Value::String(body)) = told.get_mut("body")
        && let Some((end, _)) = body.char_indices().nth(BEGINNING_CHARS)
    {
        body.truncate(end);
    }
    told
}

#[derive(Deserialize)]
struct MessageQuery {
    #[serde(flatten)]
    of: QueueName,
    id: Exact,
    /// The message's offset. Needed if several messages of the queue have this id.
    offset: Option<Exact>,
}

async fn show(shared: UserState, Query(one): Query<MessageQuery>) -> Answer {
    let (client, of) = (shared.of(&one.of.namespace), &one.of);
    let found = find(&client, of, one.id.0, one.offset.map(u64::from)).await?;
    let content = Message::from(found.message.clone().unwrap_or_default());
    let way = Publication::to_exchange(&found.exchange, &found.routing_key, content);
    // Ignore errors: the exchange may have been deleted since the message was published.
    let way = client.explain_route(&way).await.ok();
    let way = way.map(|way| route::json(&found.exchange, &found.routing_key, &way));
    let holders = lease::Holders::of(&client, of, &found).await?;
    Ok(Json(json!({
        "message": whole(&found),
        "is_dead_letter": is_dead_letter(&client, of, &found).await?,
        "holders": holders.as_ref().map(lease::Holders::json),
        "route": way,
    })))
}

/// Asks the cluster whether the message is a dead letter. A non-empty `deaths` is not proof, since a redriven message keeps that list.
async fn is_dead_letter(
    client: &Client,
    of: &QueueName,
    found: &PeekedMessage,
) -> Result<bool, Refused> {
    if found.deaths.is_empty() {
        return Ok(false);
    }
    let request = PeekRequest {
        from_offset: found.offset,
        page_size: Some(1),
        without_bodies: true,
        dead_letters_only: true,
        group: of.group.clone(),
        ..by_id(&of.queue, found.message_id, None)
    };
    let page = client.peek(request).await?;
    Ok(page.messages.iter().any(|one| one.offset == found.offset))
}

/// Finds exactly one message by id and optional offset. If none or several match, the refusal lists the copies that exist.
async fn find(
    client: &Client,
    of: &QueueName,
    id: u64,
    offset: Option<u64>,
) -> Result<PeekedMessage, Refused> {
    let mut found = copies(client, of, id, offset).await?;
    let mut refused = match found.len() {
        1 => return Ok(found.remove(0)),
        0 => {
            let place = offset.map_or_else(String::new, |offset| format!(" at offset {offset}"));
            let text = format!(
                "message {id} is not in {of}{place} any more: it was acknowledged, moved or removed"
            );
            if offset.is_some() {
                found = copies(client, of, id, None).await?;
            }
            Refused::new(StatusCode::NOT_FOUND, "MESSAGE_NOT_FOUND", &text)
        }
        _ => {
            let text = format!("several messages in {of} have the id {id}: choose one");
            Refused::field("offset", &text)
        }
    };
    refused.told["copies"] = found.iter().map(beginning).collect();
    Err(refused)
}

async fn copies(
    client: &Client,
    of: &QueueName,
    id: u64,
    offset: Option<u64>,
) -> Result<Vec<PeekedMessage>, Refused> {
    let mut request = by_id(&of.queue, id, offset);
    request.group.clone_from(&of.group);
    let most = if offset.is_some() { 1 } else { COPIES_MAX };
    let mut found = Vec::new();
    while found.len() < most {
        let page = client.peek(request.clone()).await?;
        found.extend(page.messages);
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    Ok(found)
}

fn by_id(queue: &str, id: u64, offset: Option<u64>) -> PeekRequest {
    PeekRequest {
        queue: queue.to_owned(),
        from_offset: offset.unwrap_or_default(),
        filter: Some(MessageFilter {
            message_ids: vec![id],
            offsets: Vec::from_iter(offset),
            ..MessageFilter::default()
        }),
        ..PeekRequest::default()
    }
}

/// A body as a page sends it.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Body {
    Text(String),
    Base64(String),
}

impl Body {
    pub(super) fn bytes(self) -> Result<Vec<u8>, Refused> {
        match self {
            Self::Text(text) => Ok(text.into_bytes()),
            Self::Base64(text) => STANDARD
                .decode(text)
                .map_err(|_| Refused::field("body", "the body is not valid base64")),
        }
    }
}

/// Converts a JSON value to a header value. Arrays, objects and null become their JSON text.
pub(super) fn header(value: Value) -> HeaderValue {
    match value {
        Value::Bool(boolean) => boolean.into(),
        Value::Number(number) => match number.as_i64() {
            Some(integer) => integer.into(),
            None => number.as_f64().unwrap_or_default().into(),
        },
        Value::String(text) => text.into(),
        other => other.to_string().into(),
    }
}
