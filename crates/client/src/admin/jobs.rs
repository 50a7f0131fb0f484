//! Jobs: bulk operations on dead letters, which keep running even if the client or a node dies.

use std::time::Duration;

use ticketrail_api::v1::{self, JobState};

use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::error::Result;
use crate::topology::PAGE_SIZE;

/// The first pause between polls of a job: most jobs are done at once.
const POLL_PAUSE_FIRST: Duration = Duration::from_millis(50);
/// The maximum time between two polls.
const POLL_PAUSE_MAX: Duration = Duration::from_secs(1);

impl Client {
    /// Returns the current state of a background operation, such as a redrive. The cluster remembers its last 1,000 operations.
    ///
    /// # Errors
    ///
    /// `JOB_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn job(&self, job_id: u64) -> Result<v1::Job> {
        let request = v1::GetJobRequest {
            namespace: self.namespace.clone(),
            job_id,
        };
        let response = self.call(Repeat::Always, request).await?;
        Ok(response.job.unwrap_or_default())
    }

    /// The operations of the namespace, the newest first.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn jobs(&self) -> Result<Vec<v1::Job>> {
        all_pages(|page_token| async {
            let request = v1::ListJobsRequest {
                namespace: self.namespace.clone(),
                page_size: Some(PAGE_SIZE),
                page_token,
            };
            let page = self.call(Repeat::Always, request).await?;
            Ok((page.jobs, page.next_page_token))
        })
        .await
    }

    /// Waits until an operation has ended, across changes of leader, and returns its final state. `seen` is called at each
    /// poll, about once a second. Dropping the future stops only the polling.
    ///
    /// # Errors
    ///
    /// As [`job`](Client::job). The operation continues anyway.
    pub async fn follow_job(&self, job_id: u64, mut seen: impl FnMut(&v1::Job)) -> Result<v1::Job> {
        let mut pause = POLL_PAUSE_FIRST;
        loop {
            let job = self.job(job_id).await?;
            seen(&job);
            if matches!(job.state(), JobState::Done | JobState::Cancelled) {
                return Ok(job);
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(POLL_PAUSE_MAX);
        }
    }

    /// Pauses an operation until it is resumed.
    ///
    /// # Errors
    ///
    /// `JOB_NOT_FOUND`, `JOB_ENDED`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn pause_job(&self, job_id: u64) -> Result<v1::Job> {
        let request = v1::PauseJobRequest {
            namespace: self.namespace.clone(),
            job_id,
        };
        let response = self.call(Repeat::Always, request).await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Resumes a paused operation.
    ///
    /// # Errors
    ///
    /// As [`pause_job`](Client::pause_job).
    pub async fn resume_job(&self, job_id: u64) -> Result<v1::Job> {
        let request = v1::ResumeJobRequest {
            namespace: self.namespace.clone(),
            job_id,
        };
        let response = self.call(Repeat::Always, request).await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Cancels an operation. Messages that it has moved are not moved back: see [`undo_redrive`](Client::undo_redrive).
    ///
    /// # Errors
    ///
    /// As [`pause_job`](Client::pause_job). The call is not retried if its outcome is unknown, since an ended operation refuses
    /// it.
    pub async fn cancel_job(&self, job_id: u64) -> Result<v1::Job> {
        let request = v1::CancelJobRequest {
            namespace: self.namespace.clone(),
            job_id,
        };
        let response = self.call(Repeat::IfNothingDone, request).await?;
        Ok(response.job.unwrap_or_default())
    }
}
