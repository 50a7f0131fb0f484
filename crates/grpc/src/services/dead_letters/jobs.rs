//! Starts, inspects and controls jobs on dead letters. The leader runs the jobs.

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES, FIELD_BYTES};
use ticketrail_broker::{AuthorizedBroker, JobRequest, MessageFilter, Namespace, QueueRef, Valid};
use ticketrail_core::JobId;
use ticketrail_core::command::JobChange;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::convert::{self, Checked};

/// The prefix of a page token. The last job of the previous page follows it.
const BEFORE: &str = "before:";

pub(super) async fn start(
    broker: &AuthorizedBroker,
    queue: QueueRef<'_>,
    job: Valid<JobRequest>,
    filter: Option<v1::MessageFilter>,
    deadline: Instant,
) -> Checked<v1::Job> {
    let filter = MessageFilter::new(filter)?;
    let started = broker.start_job(queue, job, &filter, deadline).await?;
    broker.known_job(Namespace::new(queue.namespace())?, started.value)
}

pub(super) async fn change(
    broker: &AuthorizedBroker,
    namespace: &str,
    job_id: u64,
    change: JobChange,
    deadline: Instant,
) -> Checked<v1::Job> {
    let namespace = Namespace::new(namespace)?;
    let job = JobId(job_id);
    broker.change_job(namespace, job, change, deadline).await?;
    broker.known_job(namespace, job)
}

/// A page of up to `size` jobs, small enough for any client to accept.
pub(super) fn page(jobs: impl Iterator<Item = v1::Job>, size: usize) -> v1::ListJobsResponse {
    let mut page = v1::ListJobsResponse::default();
    let mut bytes_left = ANSWER_BYTES_MAX - ANSWER_SPARE_BYTES;
    for job in jobs {
        let left = bytes_left.checked_sub(job.encoded_len() + FIELD_BYTES);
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

pub(super) fn before(page_token: &str) -> Checked<Option<JobId>> {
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
