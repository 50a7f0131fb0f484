//! Schedules: listing them page by page, and what an operator does with one.

mod form;

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::Message;
use ticketrail_client::proto::{ListSchedulesRequest, Schedule};
use ticketrail_views::json::binding::type_word;
use ticketrail_views::json::message::header_text;
use ticketrail_views::json::{duration, schedule};
use ticketrail_views::text::units::show_duration;

use super::done;
use super::messages::exact::with_exact_ids;
use crate::http::answer::Answer;
use crate::live::schedule_problem;
use crate::shared::{QueueName, UserState};
use form::Form;

const PAGE_SIZE: u32 = 100;
/// The maximum number of schedules that are searched for those of a queue.
const SEARCHED_MAX: u32 = 1_000;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/schedules", get(list))
        .route("/api/queue/schedules", get(of_queue))
        .route("/api/schedule", get(show))
        .route("/api/schedule/create", post(create))
        .route("/api/schedule/update", post(update))
        .route("/api/schedule/pause", post(pause))
        .route("/api/schedule/resume", post(resume))
        .route("/api/schedule/run", post(run))
        .route("/api/schedule/delete", post(delete))
}

#[derive(Debug, Deserialize)]
struct ListQuery {
    namespace: String,
    /// Selects the schedules that cannot publish.
    #[serde(default)]
    failing: bool,
    #[serde(default)]
    page_token: String,
}

async fn list(shared: UserState, Query(query): Query<ListQuery>) -> Answer {
    let (client, key) = (shared.of(&query.namespace), format!("schedules {query:?}"));
    let request = ListSchedulesRequest {
        page_size: Some(PAGE_SIZE),
        page_token: query.page_token,
        failing_only: query.failing,
        ..ListSchedulesRequest::default()
    };
    let fetch = async {
        let mut page = client.list_schedules_page(request).await?;
        for one in &mut page.schedules {
            // The table shows only the next time and the last outcome.
            one.next_times.truncate(1);
            one.history.truncate(1);
        }
        Ok(Json(json!({
            "schedules": page.schedules.iter().map(whole).collect::<Value>(),
            "next_page_token": page.next_page_token,
        })))
    };
    shared.cache.answer(key, fetch).await
}

/// The names of the schedules that publish to a queue by its name.
async fn of_queue(shared: UserState, Query(of): Query<QueueName>) -> Answer {
    let request = ListSchedulesRequest {
        page_size: Some(SEARCHED_MAX),
        ..ListSchedulesRequest::default()
    };
    let client = shared.of(&of.namespace);
    let page = client.list_schedules_page(request).await?;
    let its = (page.schedules.iter())
        .filter(|one| one.settings.as_ref().and_then(schedule::queue) == Some(&of.queue));
    Ok(Json(json!({
        "names": its.map(|one| &one.name).collect::<Vec<_>>(),
        "is_all": page.next_page_token.is_empty(),
    })))
}

#[derive(Debug, Deserialize)]
struct ScheduleName {
    namespace: String,
    name: String,
}

async fn show(shared: UserState, Query(of): Query<ScheduleName>) -> Answer {
    let client = shared.of(&of.namespace);
    let fetch = async { Ok(Json(whole(&client.get_schedule(&of.name).await?))) };
    shared.cache.answer(format!("schedule {of:?}"), fetch).await
}

#[derive(Deserialize)]
struct Change {
    #[serde(flatten)]
    of: ScheduleName,
    /// For an update, the `etag` of the schedule that the form began with.
    #[serde(default)]
    etag: String,
    #[serde(flatten)]
    form: Form,
}

async fn create(shared: UserState, Json(Change { of, form, .. }): Json<Change>) -> Answer {
    let client = shared.of(&of.namespace);
    let created = client
        .create_schedule(of.name, form.settings(None)?)
        .await?;
    Ok(Json(whole(&created.schedule.unwrap_or_default())))
}

async fn update(shared: UserState, Json(Change { of, etag, form }): Json<Change>) -> Answer {
    let client = shared.of(&of.namespace);
    let old = client.get_schedule(&of.name).await?.settings;
    let settings = form.settings(Some(old.unwrap_or_default()))?;
    let updated = client.update_schedule_if(of.name, settings, etag).await?;
    Ok(Json(whole(&updated)))
}

async fn pause(shared: UserState, Json(of): Json<ScheduleName>) -> Answer {
    let paused = shared.of(&of.namespace).pause_schedule(of.name).await?;
    Ok(Json(whole(&paused)))
}

async fn resume(shared: UserState, Json(of): Json<ScheduleName>) -> Answer {
    let resumed = shared.of(&of.namespace).resume_schedule(of.name).await?;
    Ok(Json(whole(&resumed)))
}

async fn run(shared: UserState, Json(of): Json<ScheduleName>) -> Answer {
    let ran = shared.of(&of.namespace).run_schedule(of.name).await?;
    let told = json!({ "message_id": ran.message_id });
    Ok(Json(with_exact_ids(told)))
}

async fn delete(shared: UserState, Json(of): Json<ScheduleName>) -> Answer {
    shared.of(&of.namespace).delete_schedule(of.name).await?;
    done()
}

/// A schedule as the command line prints it in JSON, with the command line's words, and with texts in place of values that a browser rounds.
fn whole(found: &Schedule) -> Value {
    let settings = found.settings.clone().unwrap_or_default();
    let history = found.history.iter().map(|record| {
        let mut told = with_exact_ids(schedule::record_json(record));
        told["words"] = schedule::record_words(record).into();
        told
    });
    let mut told = schedule::json(found);
    told["failing_message"] = with_exact_ids(told["failing_message"].take());
    told["history"] = history.collect();
    told["when"] = schedule::recurrence_words(&settings).into();
    told["problem"] = schedule_problem(found).into();
    told["settings"]["every"] = duration(settings.every.as_ref()).map(show_duration).into();
    if let Some(message) = settings.message.map(Message::from) {
        let headers = message.headers().map(|(key, value)| {
            json!({ "key": key, "text": header_text(&value), "type": type_word(&value) })
        });
        told["settings"]["message"]["header_texts"] = headers.collect();
        told["settings"]["message"]["body_bytes"] = message.body().len().into();
    }
    told
}
