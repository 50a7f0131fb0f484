//! Starts, inspects and controls jobs on dead letters. The leader runs the jobs.

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES};
use ticketrail_broker::{MessageFilter, OnBehalf, check, queue_settings};
use ticketrail_core::command::JobChange;
use ticketrail_core::{JobId, JobRow, JobTask, Rate};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1;
use tokio::time::Instant;
use tonic::Request;

use super::progress::progress;
use crate::call::admitted;
use crate::convert::{self, Checked};
use crate::limits;

/// The prefix of a page token. The last job of the previous page follows it.
const BEFORE: &str = "before:";

/// What a job is to do, and where.
struct Start {
    namespace: String,
    queue: String,
    group: String,
    task: JobTask,
    filter: Option<v1::MessageFilter>,
    rate: Option<Rate>,
}

pub(super) async fn redrive(
    gateway: &Gateway,
    request: Request<v1::RedriveDeadLettersRequest>,
) -> Checked<v1::Job> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let to = request.to.as_ref();
    let to = to.map(|to| queue_settings::target(to, "to")).transpose()?;
    let start = Start {
        namespace: request.namespace,
        queue: request.queue,
        group: request.group,
        task: JobTask::Redrive { to },
        filter: request.filter,
        rate: queue_settings::rate(request.messages_per_second, "messages_per_second")?,
    };
    begin(&broker, start, deadline).await
}

pub(super) async fn delete(
    gateway: &Gateway,
    request: Request<v1::DeleteDeadLettersRequest>,
) -> Checked<v1::Job> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let start = Start {
        namespace: request.namespace,
        queue: request.queue,
        group: request.group,
        task: JobTask::Delete,
        filter: request.filter,
        rate: None,
    };
    begin(&broker, start, deadline).await
}

async fn begin(broker: &OnBehalf, start: Start, deadline: Instant) -> Checked<v1::Job> {
    let Start {
        namespace,
        queue,
        group,
        task,
        filter,
        rate,
    } = start;
    let queue = check::queue_or_group(&namespace, &queue, &group)?;
    let filter = MessageFilter::new(filter)?;
    let started = broker
        .start_job(&namespace, &queue, task, &filter, rate, deadline)
        .await?;
    look(broker, &namespace, started.value)
}

pub(super) async fn undo(
    gateway: &Gateway,
    request: Request<v1::UndoRedriveRequest>,
) -> Checked<v1::Job> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::UndoRedriveRequest { namespace, job_id } = request;
    check::namespace(&namespace)?;
    let undone = JobId(job_id);
    let started = broker.undo_redrive(&namespace, undone, deadline);
    look(&broker, &namespace, started.await?.value)
}

pub(super) async fn change(
    broker: &OnBehalf,
    namespace: &str,
    job_id: u64,
    change: JobChange,
    deadline: Instant,
) -> Checked<v1::Job> {
    check::namespace(namespace)?;
    let job = JobId(job_id);
    broker.change_job(namespace, job, change, deadline).await?;
    look(broker, namespace, job)
}

/// A job as this node has it now: at least as new as what was just answered here.
fn look(broker: &OnBehalf, namespace: &str, id: JobId) -> Checked<v1::Job> {
    // It may be forgotten in between, if many others were begun.
    let row = broker.known_job(namespace, id)?;
    let progress = broker.replica().with_state(|state| progress(&row, state));
    Ok(convert::job(id, row, progress))
}

pub(super) async fn get(
    gateway: &Gateway,
    request: Request<v1::GetJobRequest>,
) -> Checked<v1::Job> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::GetJobRequest { namespace, job_id } = request;
    check::namespace(&namespace)?;
    let id = JobId(job_id);
    let row = broker.job(&namespace, id, deadline).await?;
    let replica = broker.replica();
    let progress = replica.with_state(|state| progress(&row, state));
    Ok(convert::job(id, row, progress))
}

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListJobsRequest>,
) -> Checked<v1::ListJobsResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    check::namespace(&request.namespace)?;
    let size = convert::page_size(request.page_size, limits::PAGE_DEFAULT)?;
    let before = before(&request.page_token)?;
    let found = broker
        .jobs(&request.namespace, before, size + 1, deadline)
        .await?;
    // Filters may be large, and are not looked into while the state is held.
    let found = broker.replica().with_state(|state| {
        let told = |(id, row): (JobId, JobRow)| {
            let progress = progress(&row, state);
            (id, row, progress)
        };
        found.into_iter().map(told).collect::<Vec<_>>()
    });
    let found = found.into_iter();
    let jobs = found.map(|(id, row, progress)| convert::job(id, row, progress));
    Ok(page(jobs, size))
}

/// A page of up to `size` jobs, small enough for any client to accept.
fn page(jobs: impl Iterator<Item = v1::Job>, size: usize) -> v1::ListJobsResponse {
    let mut page = v1::ListJobsResponse::default();
    let mut bytes_left = ANSWER_BYTES_MAX - ANSWER_SPARE_BYTES;
    for job in jobs {
        let left = bytes_left.checked_sub(job.encoded_len() + limits::FIELD_BYTES);
        let is_full = page.jobs.len() == size || left.is_none();
        if let Some(last) = page.jobs.last().filter(|_| is_full) {
            page.next_page_token = format!("{BEFORE}{}", last.id);
            break;
        }
        bytes_left = left.unwrap_or_default();
        page.jobs.push(job);
    }
    page
}

fn before(page_token: &str) -> Checked<Option<JobId>> {
    if page_token.is_empty() {
        return Ok(None);
    }
    let id = page_token.strip_prefix(BEFORE);
    let id = id.and_then(|id| id.parse().ok());
    id.map(|id| Some(JobId(id))).ok_or_else(convert::bad_token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_what_fits_and_says_where_the_next_begins() {
        let job = |id, bytes| v1::Job {
            id,
            queue: "x".repeat(bytes),
            ..v1::Job::default()
        };
        let listed = |size, bytes| {
            let page = page((1..=4).rev().map(|id| job(id, bytes)), size);
            let next = before(&page.next_page_token).unwrap();
            (page.jobs.len(), next.map(|next| next.0))
        };
        assert_eq!(listed(4, 1), (4, None));
        assert_eq!(listed(3, 1), (3, Some(2)));
        assert_eq!(listed(4, ANSWER_BYTES_MAX / 3), (2, Some(3)));
        assert_eq!(listed(4, ANSWER_BYTES_MAX), (1, Some(4)));
        assert!(before("3").is_err() && before("before:x").is_err());
    }
}
