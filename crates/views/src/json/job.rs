//! Jobs that redrive or delete dead letters.

use serde_json::{Value, json};
use ticketrail_client::JobState;
use ticketrail_client::proto::{Job, JobKind};

use super::{filter, text, time};

/// A job as JSON, with its kind and its progress.
pub fn json(job: &Job) -> Value {
    let to = job.to.as_ref();
    let kind = match job.kind() {
        JobKind::Unspecified => "unknown",
        JobKind::Redrive => "redrive",
        JobKind::Delete => "delete",
        JobKind::Undo => "undo",
    };
    json!({
        "job": job.id,
        "kind": kind,
        "queue": job.queue,
        "group": text(&job.group),
        "state": state_word(job),
        "filter": job.filter.as_ref().map(filter::json),
        "to": to.map(|to| json!({ "exchange": to.exchange, "routing_key": to.routing_key })),
        "undone_job": (job.undone_job_id != 0).then_some(job.undone_job_id),
        "messages_per_second": job.messages_per_second,
        "moved": job.moved,
        "left": job.left,
        "progress": job.progress,
        "waits_for_queue": text(&job.waits_for_queue),
        "created_at": time(job.created_at.as_ref()),
        "ended_at": time(job.ended_at.as_ref()),
    })
}

/// The name of the job's state.
pub fn state_word(job: &Job) -> &'static str {
    match job.state() {
        JobState::Unspecified => "unknown",
        JobState::Running => "running",
        JobState::Paused => "paused",
        JobState::Done => "done",
        JobState::Cancelled => "cancelled",
    }
}
