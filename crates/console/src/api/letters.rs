//! The API for dead letters: counting, browsing, correcting and redriving them.

mod selection;
mod summary;

use std::collections::BTreeMap;

use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{PeekRequest, RedriveDeadLettersRequest};
use ticketrail_client::{Message, MessageFilter, Publication, Target};
use ticketrail_views::json::{job, message};

use super::NamespaceName;
use super::messages::beginning;
use super::messages::correction::Correction;
use super::messages::exact::with_exact_ids;
use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, UserState};
use selection::LetterFilter;

/// The maximum number of dead letters whose headers are scanned. A sample of this size is enough to find the common values.
const LOOKED_AT_MAX: usize = 5_000;
const LOOK_PAGE: u32 = 1_000;
/// How many of a header's most frequent values are returned.
const VALUES_MAX: usize = 50;
const PAGE_SIZE: u32 = 50;
/// How many of the newest jobs are returned.
const JOBS_MAX: usize = 100;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/letters", get(list))
        .route("/api/letters/summary", get(summary::whole))
        .route("/api/letters/brief", get(summary::brief))
        .route("/api/letters/headers", get(headers))
        .route("/api/letters/redrive", post(redrive))
        .route("/api/letters/delete", post(delete))
        .route("/api/letters/replace", post(replace))
        .route("/api/jobs", get(jobs))
        .route("/api/job", post(change_job))
}

#[derive(Deserialize)]
struct LettersQuery {
    #[serde(flatten)]
    of: QueueName,
    /// [`LetterFilter`], as JSON.
    which: Option<String>,
    page_token: Option<String>,
}

impl LettersQuery {
    fn filter(&self) -> Result<Option<MessageFilter>, Refused> {
        let which = self.which.as_deref().unwrap_or("{}");
        let which: LetterFilter = serde_json::from_str(which)
            .map_err(|error| Refused::field("which", &error.to_string()))?;
        which.filter()
    }
}

async fn list(shared: UserState, Query(query): Query<LettersQuery>) -> Answer {
    let request = PeekRequest {
        filter: query.filter()?,
        queue: query.of.queue,
        group: query.of.group,
        page_size: Some(PAGE_SIZE),
        page_token: query.page_token.unwrap_or_default(),
        dead_letters_only: true,
        ..PeekRequest::default()
    };
    let page = shared.of(&query.of.namespace).peek(request).await?;
    Ok(Json(json!({
        "letters": page.messages.iter().map(beginning).collect::<Vec<_>>(),
        "next_page_token": page.next_page_token,
    })))
}

/// Lists the headers of the selected dead letters, with the number of dead letters per value.
async fn headers(shared: UserState, Query(query): Query<LettersQuery>) -> Answer {
    let client = shared.of(&query.of.namespace);
    let mut request = PeekRequest {
        filter: query.filter()?,
        queue: query.of.queue,
        group: query.of.group,
        page_size: Some(LOOK_PAGE),
        without_bodies: true,
        dead_letters_only: true,
        ..PeekRequest::default()
    };
    let mut keys: BTreeMap<String, BTreeMap<String, u64>> = BTreeMap::new();
    let mut looked_at = 0;
    let is_all = loop {
        let page = client.peek(request.clone()).await?;
        looked_at += page.messages.len();
        for letter in page.messages {
            let letter = Message::from(letter.message.unwrap_or_default());
            for (key, value) in letter.headers() {
                let values = keys.entry(key.to_owned()).or_default();
                *values.entry(message::header_text(&value)).or_default() += 1;
            }
        }
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() || looked_at >= LOOKED_AT_MAX {
            break request.page_token.is_empty();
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
struct NewJob {
    #[serde(flatten)]
    of: QueueName,
    #[serde(default)]
    which: LetterFilter,
    /// The target queue of a redrive. If absent, each letter returns to its source.
    to: Option<String>,
    messages_per_second: Option<f64>,
}

async fn redrive(shared: UserState, Json(work): Json<NewJob>) -> Answer {
    let request = RedriveDeadLettersRequest {
        queue: work.of.queue,
        group: work.of.group,
        filter: work.which.filter()?,
        to: work.to.map(|to| Target::queue(to).into()),
        messages_per_second: work.messages_per_second,
        ..RedriveDeadLettersRequest::default()
    };
    let begun = shared.of(&work.of.namespace).redrive(request).await?;
    Ok(Json(job::json(&begun)))
}

async fn delete(shared: UserState, Json(work): Json<NewJob>) -> Answer {
    let filter = work.which.filter()?;
    let begun = shared.group(&work.of).delete_dead_letters(filter).await?;
    Ok(Json(job::json(&begun)))
}

/// A request to replace a dead letter with a corrected message.
#[derive(Deserialize)]
struct Replacement {
    #[serde(flatten)]
    correction: Correction,
    /// The target queue. If absent, the letter returns to its source.
    to: Option<String>,
}

async fn replace(shared: UserState, Json(new): Json<Replacement>) -> Answer {
    let of = new.correction.of.clone();
    let client = shared.of(&of.namespace);
    let (letter, message) = new.correction.old_and_new(&client).await?;
    // An empty target name sends the message back to the queue or group that dead-lettered it.
    let to = new.to.unwrap_or_default();
    let publication = Publication::to_queue(to, Message::from(message));
    let published = shared
        .group(&of)
        .correct_dead_letter(&letter, publication)
        .await?;
    let told = json!({ "message_id": published.message_id, "queues": published.queues });
    Ok(Json(with_exact_ids(told)))
}

async fn jobs(shared: UserState, Query(of): Query<NamespaceName>) -> Answer {
    let fetch = async {
        let jobs = shared.of(&of.namespace).jobs().await?;
        let jobs = jobs.iter().take(JOBS_MAX).map(job::json);
        Ok(Json(json!({ "jobs": jobs.collect::<Vec<_>>() })))
    };
    shared.cache.answer(format!("jobs {of:?}"), fetch).await
}

#[derive(Deserialize)]
struct JobChange {
    namespace: String,
    job: u64,
    change: String,
}

async fn change_job(shared: UserState, Json(wanted): Json<JobChange>) -> Answer {
    let client = shared.of(&wanted.namespace);
    let changed = match wanted.change.as_str() {
        "pause" => client.pause_job(wanted.job).await?,
        "resume" => client.resume_job(wanted.job).await?,
        "cancel" => client.cancel_job(wanted.job).await?,
        "undo" => client.undo_redrive(wanted.job).await?,
        other => {
            let code = StatusCode::BAD_REQUEST;
            let text = format!("`{other}` is not one of pause, resume, cancel, undo");
            return Err(Refused::new(code, "INVALID_FIELD", &text));
        }
    };
    Ok(Json(job::json(&changed)))
}
