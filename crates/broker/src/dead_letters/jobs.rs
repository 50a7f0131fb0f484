//! Jobs as somebody starts, watches and stops them.

use ticketrail_core::command::{ChangeJob, JobChange, StartJob};
use ticketrail_core::{Command, JobId, JobRow, JobTask, Outcome, Rate, Rejection, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::broker::state::{Written, done};
use crate::contents::filter::MessageFilter;
use crate::input::limits::ANSWER_BYTES_MAX;
use crate::input::namespace::namespace_or_default;

impl Broker {
    /// Begins work on the dead letters of a queue that fit.
    ///
    /// # Errors
    /// No such namespace or queue, nor what they are to go to: then nothing is done. They are to go to the queue itself; as many jobs
    /// as may run; no leader in time.
    pub async fn start_job(
        &self,
        namespace: &str,
        queue: &str,
        task: JobTask,
        filter: &MessageFilter,
        rate: Option<Rate>,
        deadline: Instant,
    ) -> Result<Written<JobId>, Problem> {
        let command = Command::StartJob(StartJob {
            namespace: namespace_or_default(namespace).to_owned(),
            queue: queue.to_owned(),
            task,
            filter: filter.encode(),
            rate,
        });
        self.write(command, deadline, |outcome| match *outcome {
            Outcome::Job { id } => Some(id),
            _ => None,
        })
        .await
    }

    /// Begins to take back what a redrive sent and nobody got since.
    ///
    /// # Errors
    /// No such job, or it is no redrive, or its queue is gone; as many jobs as may run; no leader in time.
    pub async fn undo_redrive(
        &self,
        namespace: &str,
        job: JobId,
        deadline: Instant,
    ) -> Result<Written<JobId>, Problem> {
        let redrive = self.job(namespace, job, deadline).await?;
        let (task, all) = (JobTask::Undo { job }, MessageFilter::default());
        self.start_job(namespace, &redrive.queue_name, task, &all, None, deadline)
            .await
    }

    /// Pauses a job, lets it go on, or ends it.
    ///
    /// # Errors
    /// No such job; it has ended; no leader in time.
    pub async fn change_job(
        &self,
        namespace: &str,
        job: JobId,
        change: JobChange,
        deadline: Instant,
    ) -> Result<Written<()>, Problem> {
        let command = Command::ChangeJob(ChangeJob {
            namespace: namespace_or_default(namespace).to_owned(),
            job,
            change,
        });
        self.write(command, deadline, done).await
    }

    /// A job as it is.
    ///
    /// # Errors
    /// No such job; no leader in time.
    pub async fn job(
        &self,
        namespace: &str,
        job: JobId,
        deadline: Instant,
    ) -> Result<JobRow, Problem> {
        let namespace = namespace_or_default(namespace);
        let found = self.read(deadline, |state| {
            let row = state.job(job).filter(|row| row.namespace == namespace);
            row.cloned()
        });
        let not_found = Rejection::JobNotFound { job };
        let found = found.await?;
        found.ok_or_else(|| self.log().problem(&not_found))
    }

    /// Up to `limit` jobs of a namespace that are older than one of them, the newest first. The filter of each may have 64 KiB: there are no
    /// more than begin within the size of an answer.
    ///
    /// # Errors
    /// No such namespace; no leader in time.
    pub async fn jobs(
        &self,
        namespace: &str,
        before: Option<JobId>,
        limit: usize,
        deadline: Instant,
    ) -> Result<Vec<(JobId, JobRow)>, Problem> {
        let namespace = namespace_or_default(namespace);
        let look = |state: &State| {
            let is_older = |id: JobId| before.is_none_or(|before| id < before);
            let jobs = state.jobs();
            let jobs = jobs.filter(|(id, job)| job.namespace == namespace && is_older(*id));
            let ids: Vec<JobId> = jobs.map(|(id, _)| id).collect();
            state.has_namespace(namespace).then_some(ids)
        };
        let ids = self.read(deadline, look).await?;
        let ids = ids.ok_or_else(|| Problem::namespace_not_found(namespace))?;
        // One by one, as apply waits while they are copied.
        let copy = |id: JobId| {
            let row = self.replica().with_state(|state| state.job(id).cloned());
            row.map(|row| (id, row))
        };
        let found = ids.into_iter().rev().filter_map(copy).take(limit);
        let mut bytes_left = ANSWER_BYTES_MAX;
        let fits = |(_, row): &(JobId, JobRow)| {
            let begins_inside = bytes_left > 0;
            bytes_left = bytes_left.saturating_sub(row.filter.len());
            begins_inside
        };
        Ok(found.take_while(fits).collect())
    }
}
