//! Messages: a look at those of a queue, which takes none, and a new one.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use ticketrail_client::proto::{PeekRequest, PeekedMessage};
use ticketrail_client::{Client, HeaderValue, Message, MessageFilter, MessageState, Publication};

use super::{Answer, QueueName, Refused};
use crate::Shared;
use crate::json::{dead_letter, message, route};
use crate::letter::type_name;

/// So many messages are on a page, and so much of each.
const PAGE_SIZE: u32 = 50;
const BEGINNING_CHARS: usize = 200;
/// So many messages of one id are offered to choose from.
const COPIES_MAX: usize = 20;

pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/messages", get(list))
        .route("/api/message", get(show))
        .route("/api/publish", post(publish))
}

#[derive(Deserialize)]
struct Look {
    #[serde(flatten)]
    of: QueueName,
    /// `ready`, `in flight`, `delayed` or `parked`; absent: all.
    state: Option<String>,
    /// Only those whose body has this text in it.
    text: Option<String>,
    page_token: Option<String>,
}

async fn list(State(shared): State<Arc<Shared>>, Query(look): Query<Look>) -> Answer {
    let state = match look.state.as_deref().unwrap_or_default() {
        "" => None,
        "ready" => Some(MessageState::Ready),
        "in flight" => Some(MessageState::InFlight),
        "delayed" => Some(MessageState::Delayed),
        "parked" => Some(MessageState::Parked),
        _ => {
            return Err(Refused::field(
                "state",
                "`state` is ready, in flight, delayed or parked",
            ));
        }
    };
    let text = look.text.filter(|text| !text.is_empty());
    let request = PeekRequest {
        queue: look.of.queue,
        states: state.map(i32::from).into_iter().collect(),
        page_size: Some(PAGE_SIZE),
        page_token: look.page_token.unwrap_or_default(),
        filter: text.map(|body_text| MessageFilter {
            body_text,
            ..MessageFilter::default()
        }),
        ..PeekRequest::default()
    };
    let page = shared.of(&look.of.namespace).peek(request).await?;
    Ok(Json(json!({
        "messages": page.messages.iter().map(beginning).collect::<Vec<_>>(),
        "next_page_token": page.next_page_token,
    })))
}

/// A message for a list: of its body the first characters.
pub(super) fn beginning(peeked: &PeekedMessage) -> Value {
    let mut told = dead_letter::json(peeked);
    if let Some(Value::String(body)) = told.get_mut("body")
        && let Some((end, _)) = body.char_indices().nth(BEGINNING_CHARS)
    {
        body.truncate(end);
    }
    told
}

#[derive(Deserialize)]
struct One {
    #[serde(flatten)]
    of: QueueName,
    id: u64,
    /// Where it lies. Needed where several messages of the queue have this id.
    offset: Option<u64>,
}

async fn show(State(shared): State<Arc<Shared>>, Query(one): Query<One>) -> Answer {
    let client = shared.of(&one.of.namespace);
    let found = find(&client, &one.of.queue, one.id, one.offset).await?;
    let content = Message::from(found.message.clone().unwrap_or_default());
    // As text, since a browser rounds large numbers.
    let headers = content.headers().map(|(key, value)| {
        json!({ "key": key, "text": message::header_text(&value), "type": type_name(&value) })
    });
    let headers: Vec<Value> = headers.collect();
    let way = Publication::to_exchange(&found.exchange, &found.routing_key, content);
    // The exchange may be gone since.
    let way = client.explain_route(&way).await.ok();
    let way = way.map(|way| route::json(&found.exchange, &found.routing_key, &way));
    Ok(Json(
        json!({ "message": dead_letter::json(&found), "headers": headers, "route": way }),
    ))
}

/// The one message with this id, and at this offset where that is given. Another copy of the message never stands in for it: the
/// refusal offers those that are there.
pub(super) async fn find(
    client: &Client,
    queue: &str,
    id: u64,
    offset: Option<u64>,
) -> Result<PeekedMessage, Refused> {
    let mut found = copies(client, queue, id, offset).await?;
    let mut refused = match found.len() {
        1 => return Ok(found.remove(0)),
        0 => {
            let place = offset.map_or_else(String::new, |offset| format!(" at offset {offset}"));
            let text = format!(
                "message {id} is not in `{queue}`{place} any more: it was acknowledged, moved or removed"
            );
            if offset.is_some() {
                found = copies(client, queue, id, None).await?;
            }
            Refused::new(StatusCode::NOT_FOUND, "MESSAGE_NOT_FOUND", &text)
        }
        _ => {
            let text = format!("several messages in `{queue}` have the id {id}: choose one");
            Refused::field("offset", &text)
        }
    };
    refused.told["copies"] = found.iter().map(beginning).collect();
    Err(refused)
}

async fn copies(
    client: &Client,
    queue: &str,
    id: u64,
    offset: Option<u64>,
) -> Result<Vec<PeekedMessage>, Refused> {
    let mut request = PeekRequest {
        queue: queue.to_owned(),
        filter: Some(MessageFilter {
            message_ids: vec![id],
            offsets: Vec::from_iter(offset),
            ..MessageFilter::default()
        }),
        ..PeekRequest::default()
    };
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

/// What somebody wrote into a form.
#[derive(Deserialize)]
struct New {
    namespace: String,
    /// Empty is the default exchange, which takes the name of a queue as the key.
    #[serde(default)]
    exchange: String,
    routing_key: String,
    body: Body,
    #[serde(default)]
    headers: Map<String, Value>,
    #[serde(default)]
    content_type: String,
    priority: Option<u32>,
}

async fn publish(State(shared): State<Arc<Shared>>, Json(new): Json<New>) -> Answer {
    let mut message = Message::new(new.body.bytes()?);
    for (key, value) in new.headers {
        message = message.header(key, header(value));
    }
    if !new.content_type.is_empty() {
        message = message.content_type(new.content_type);
    }
    if let Some(priority) = new.priority {
        message = message.priority(priority);
    }
    let publication = Publication::to_exchange(new.exchange, new.routing_key, message);
    let published = shared.of(&new.namespace).publish([publication]).await?;
    let published = published.first().cloned().unwrap_or_default();
    Ok(Json(
        json!({ "message_id": published.message_id, "queues": published.queues }),
    ))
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
                .map_err(|_| Refused::field("body", "the body is no base64")),
        }
    }
}

/// The value of a header as JSON has it.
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

/// The headers of a message that a filter asks for: each with its value.
pub(super) fn filter_headers(headers: Map<String, Value>) -> Vec<ticketrail_client::proto::Header> {
    let wanted = headers
        .into_iter()
        .fold(Message::default(), |all, (key, value)| {
            all.header(key, message_text(&value))
        });
    ticketrail_client::proto::Message::from(wanted).headers
}

/// A text fits any header that is written so.
fn message_text(value: &Value) -> String {
    message::header_text(&header(value.clone()))
}
