//! Dead letters: counted, looked at, corrected, sent back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use ticketrail_client::proto::{PeekRequest, RedriveDeadLettersRequest};
use ticketrail_client::{DeathReason, HeaderValue, Message, MessageFilter, Publication, Target};

use super::messages::{Body, beginning, filter_headers, find, header};
use super::{Answer, NamespaceName, QueueName, Refused};
use crate::Shared;
use crate::json::{job, message, time};
use crate::letter::changed;
use crate::line_ends;

/// So many letters are looked at for their headers: enough to see what they have in common.
const LOOKED_AT_MAX: usize = 5_000;
const LOOK_PAGE: u32 = 1_000;
/// So many values of a header are told, the most frequent ones.
const VALUES_MAX: usize = 50;
const PAGE_SIZE: u32 = 50;

pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/letters", get(list))
        .route("/api/letters/summary", get(summary))
        .route("/api/letters/headers", get(headers))
        .route("/api/letters/redrive", post(redrive))
        .route("/api/letters/delete", post(delete))
        .route("/api/letters/replace", post(replace))
        .route("/api/jobs", get(jobs))
        .route("/api/job", post(change_job))
}

/// Which letters, as a page chooses them.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Which {
    ids: Vec<u64>,
    offsets: Vec<u64>,
    /// Only those that were given up before this time of the cluster: what came since the page counted is not meant.
    before: Option<String>,
    reason: Option<String>,
    source: Option<String>,
    headers: Map<String, Value>,
    text: String,
}

impl Which {
    /// None for all.
    fn filter(self) -> Result<Option<MessageFilter>, Refused> {
        let reason = self.reason.filter(|reason| !reason.is_empty());
        let before = self.before.map(|time| time.parse()).transpose();
        let before = before.map_err(|_| Refused::field("before", "`before` is no time"))?;
        let filter = MessageFilter {
            message_ids: self.ids,
            offsets: self.offsets,
            died_before: before,
            reasons: match reason {
                Some(reason) => vec![reason_of(&reason)?.into()],
                None => Vec::new(),
            },
            source_queue: self.source.unwrap_or_default(),
            headers: filter_headers(self.headers),
            body_text: self.text,
            ..MessageFilter::default()
        };
        Ok((filter != MessageFilter::default()).then_some(filter))
    }
}

fn reason_of(word: &str) -> Result<DeathReason, Refused> {
    let reasons = [
        DeathReason::Rejected,
        DeathReason::Expired,
        DeathReason::MaxDeliveries,
        DeathReason::MaxLength,
    ];
    let found = reasons
        .into_iter()
        .find(|reason| message::reason(*reason) == word);
    found.ok_or_else(|| Refused::field("reason", &format!("nothing dies of `{word}`")))
}

#[derive(Deserialize)]
struct Look {
    #[serde(flatten)]
    of: QueueName,
    /// [`Which`], as JSON.
    which: Option<String>,
    page_token: Option<String>,
}

impl Look {
    fn filter(&self) -> Result<Option<MessageFilter>, Refused> {
        let which = self.which.as_deref().unwrap_or("{}");
        let which: Which = serde_json::from_str(which)
            .map_err(|error| Refused::field("which", &error.to_string()))?;
        which.filter()
    }
}

async fn list(State(shared): State<Arc<Shared>>, Query(look): Query<Look>) -> Answer {
    let request = PeekRequest {
        filter: look.filter()?,
        queue: look.of.queue,
        page_size: Some(PAGE_SIZE),
        page_token: look.page_token.unwrap_or_default(),
        dead_letters_only: true,
        ..PeekRequest::default()
    };
    let page = shared.of(&look.of.namespace).peek(request).await?;
    Ok(Json(json!({
        "letters": page.messages.iter().map(beginning).collect::<Vec<_>>(),
        "next_page_token": page.next_page_token,
    })))
}

async fn summary(State(shared): State<Arc<Shared>>, Query(look): Query<Look>) -> Answer {
    let client = shared.of(&look.of.namespace);
    let summary = client
        .summarize_dead_letters(&look.of.queue, look.filter()?)
        .await?;
    let groups = summary.groups.iter().map(|group| {
        json!({
            "source": group.source_queue,
            "reason": message::reason(group.reason()),
            "count": group.count,
            "first_time": time(group.first_time.as_ref()),
            "last_time": time(group.last_time.as_ref()),
        })
    });
    Ok(Json(json!({
        "groups": groups.collect::<Vec<_>>(),
        "count": summary.count(),
        "in_flight": summary.in_flight,
    })))
}

/// Which headers the letters have, and how many have which value.
async fn headers(State(shared): State<Arc<Shared>>, Query(look): Query<Look>) -> Answer {
    let client = shared.of(&look.of.namespace);
    let filter = look.filter()?;
    let mut keys: BTreeMap<String, BTreeMap<String, u64>> = BTreeMap::new();
    let (mut looked_at, mut page_token) = (0, String::new());
    let is_all = loop {
        let request = PeekRequest {
            queue: look.of.queue.clone(),
            page_size: Some(LOOK_PAGE),
            page_token,
            without_bodies: true,
            filter: filter.clone(),
            dead_letters_only: true,
            ..PeekRequest::default()
        };
        let page = client.peek(request).await?;
        looked_at += page.messages.len();
        for letter in page.messages {
            let letter = Message::from(letter.message.unwrap_or_default());
            for (key, value) in letter.headers() {
                let values = keys.entry(key.to_owned()).or_default();
                *values.entry(message::header_text(&value)).or_default() += 1;
            }
        }
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break true;
        }
        if looked_at >= LOOKED_AT_MAX {
            break false;
        }
    };
    let keys = keys.into_iter().map(|(key, values)| {
        let (count, mut values) = (values.len(), Vec::from_iter(values));
        values.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        values.truncate(VALUES_MAX);
        json!({ "key": key, "values": values, "value_count": count })
    });
    let keys: Vec<Value> = keys.collect();
    Ok(Json(
        json!({ "keys": keys, "looked_at": looked_at, "is_all": is_all }),
    ))
}

#[derive(Deserialize)]
struct Work {
    #[serde(flatten)]
    of: QueueName,
    #[serde(default)]
    which: Which,
    /// The queue that gets them; absent: each goes back to where it came from.
    to: Option<String>,
    messages_per_second: Option<f64>,
}

async fn redrive(State(shared): State<Arc<Shared>>, Json(work): Json<Work>) -> Answer {
    let request = RedriveDeadLettersRequest {
        queue: work.of.queue,
        filter: work.which.filter()?,
        to: work.to.map(|to| Target::queue(to).into()),
        messages_per_second: work.messages_per_second,
        ..RedriveDeadLettersRequest::default()
    };
    let begun = shared.of(&work.of.namespace).redrive(request).await?;
    Ok(Json(job::json(&begun)))
}

async fn delete(State(shared): State<Arc<Shared>>, Json(work): Json<Work>) -> Answer {
    let client = shared.of(&work.of.namespace);
    let filter = work.which.filter()?;
    let begun = client.delete_dead_letters(&work.of.queue, filter).await?;
    Ok(Json(job::json(&begun)))
}

/// A changed message in the place of a letter.
#[derive(Deserialize)]
struct Replacement {
    #[serde(flatten)]
    of: QueueName,
    id: u64,
    offset: Option<u64>,
    /// Absent: as it is.
    body: Option<Body>,
    /// The texts come from a form, which has rewritten their line ends: they get those of the letter again.
    #[serde(default)]
    keep_line_ends: bool,
    /// Those that are new or differ.
    #[serde(default)]
    headers: Map<String, Value>,
    #[serde(default)]
    remove_headers: BTreeSet<String>,
    /// Absent: the queue that gave it up.
    to: Option<String>,
}

impl Replacement {
    fn restore_line_ends(&mut self, old: &Message) {
        if let (Some(Body::Text(new)), Ok(old)) = (&mut self.body, str::from_utf8(old.body())) {
            *new = line_ends::restored(old, new);
        }
        for (key, old) in old.headers() {
            if let (Some(Value::String(new)), HeaderValue::Text(old)) =
                (self.headers.get_mut(key), old)
            {
                *new = line_ends::restored(&old, new);
            }
        }
    }
}

async fn replace(State(shared): State<Arc<Shared>>, Json(mut new): Json<Replacement>) -> Answer {
    let client = shared.of(&new.of.namespace);
    let letter = find(&client, &new.of.queue, new.id, new.offset).await?;
    let old = letter.message.clone().unwrap_or_default();
    if new.keep_line_ends {
        new.restore_line_ends(&Message::from(old.clone()));
    }
    let body = new.body.map(Body::bytes).transpose()?;
    let headers = new
        .headers
        .into_iter()
        .map(|(key, value)| (key, header(value)));
    let message = changed(old, body.map(Into::into), headers, &new.remove_headers);
    let message = message.map_err(|missing| {
        let text = format!("it has no header `{missing}`");
        Refused::field("remove_headers", &text)
    })?;
    // An empty name is the queue that gave it up.
    let to = new.to.unwrap_or_default();
    let publication = Publication::to_queue(to, Message::from(message));
    let published = client
        .correct_dead_letter(&new.of.queue, &letter, publication)
        .await?;
    Ok(Json(
        json!({ "message_id": published.message_id, "queues": published.queues }),
    ))
}

async fn jobs(State(shared): State<Arc<Shared>>, Query(of): Query<NamespaceName>) -> Answer {
    let jobs = shared.of(&of.namespace).jobs().await?;
    Ok(Json(
        json!({ "jobs": jobs.iter().take(100).map(job::json).collect::<Vec<_>>() }),
    ))
}

#[derive(Deserialize)]
struct JobChange {
    namespace: String,
    job: u64,
    change: String,
}

async fn change_job(State(shared): State<Arc<Shared>>, Json(wanted): Json<JobChange>) -> Answer {
    let client = shared.of(&wanted.namespace);
    let changed = match wanted.change.as_str() {
        "pause" => client.pause_job(wanted.job).await?,
        "resume" => client.resume_job(wanted.job).await?,
        "cancel" => client.cancel_job(wanted.job).await?,
        "undo" => client.undo_redrive(wanted.job).await?,
        other => {
            let code = StatusCode::BAD_REQUEST;
            let text = format!("`{other}` is none of pause, resume, cancel, undo");
            return Err(Refused::new(code, "INVALID_FIELD", &text));
        }
    };
    Ok(Json(job::json(&changed)))
}
