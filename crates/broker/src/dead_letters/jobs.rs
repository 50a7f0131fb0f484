//! The calls that start, watch and stop jobs.
//!
//! A job belongs to its queue: a caller who may not watch the queue is told that there is no such job.

use ticketrail_core::command::{ChangeJob, JobChange, StartJob};
use ticketrail_core::{
    Command, DeadLetter, JobId, JobRow, JobTask, Outcome, Rate, Rejection, Right, State,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::progress::progress;
use super::public_form;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::required_rights::{right_for_job, target_name};
use crate::broker::state::{Committed, done};
use crate::contents::filter::MessageFilter;
use crate::input::limits::ANSWER_BYTES_MAX;
use crate::input::names::{Namespace, QueueRef};
use crate::input::queue_settings;
use crate::input::valid::{PageSize, Valid};
use crate::log::visibility::{NOT_SHOWN, Visibility};

/// A job to start.
#[derive(Clone, Debug)]
pub struct JobRequest {
    /// What the job does with each dead letter.
    pub task: JobTask,
    /// The job's rate limit, if any.
    pub rate: Option<Rate>,
}

impl Valid<JobRequest> {
    /// A job that sends letters to a target, or back to their queues.
    ///
    /// # Errors
    /// The target or the rate is invalid.
    pub fn redrive(
        to: Option<&v1::DeadLetterTarget>,
        messages_per_second: Option<f64>,
    ) -> Result<Self, Problem> {
        let to = to.map(|to| queue_settings::target(to, "to")).transpose()?;
        let rate = queue_settings::rate(messages_per_second, "messages_per_second")?;
        let task = JobTask::Redrive { to };
        Ok(Self(JobRequest { task, rate }))
    }

    /// A job that deletes letters.
    #[must_use]
    pub fn deletion() -> Self {
        let task = JobTask::Delete;
        Self(JobRequest { task, rate: None })
    }
}

impl AuthorizedBroker {
    /// Starts a job on the matching dead letters of a queue.
    ///
    /// # Errors
    /// No such namespace, queue or destination: then nothing is done. The destination is the queue itself; too many running
    /// jobs; no leader in time.
    pub async fn start_job(
        &self,
        queue: QueueRef<'_>,
        Valid(JobRequest { task, rate }): Valid<JobRequest>,
        filter: &MessageFilter,
        deadline: Instant,
    ) -> Result<Committed<JobId>, Problem> {
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let deletes = task == JobTask::Delete;
        let starting = self.submit_job(namespace, queue, task, filter, rate, deadline);
        if !deletes {
            return starting.await;
        }
        let mut line = self.removal_log("started to delete dead letters", namespace, queue);
        let started = line.outcome(starting).await?;
        line.job_started(started.value);
        Ok(started)
    }

    async fn submit_job(
        &self,
        namespace: &str,
        queue: &str,
        task: JobTask,
        filter: &MessageFilter,
        rate: Option<Rate>,
        deadline: Instant,
    ) -> Result<Committed<JobId>, Problem> {
        let command = Command::StartJob(StartJob {
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            task,
            filter: filter.encode(),
            rate,
        });
        self.require_all(&self.rights_for(&command)).await?;
        // Filtering by content needs `peek`, since the job's match count would reveal what the letters contain.
        if filter.needs_peek() {
            self.require(Right::Peek, namespace, queue).await?;
        }
        let act = self.act_of(&command);
        let started = |outcome: &Outcome| match *outcome {
            Outcome::Job { id } => Some(id),
            _ => None,
        };
        self.write_checked(namespace, act, &command, deadline, started)
            .await
    }

    /// Starts a job that takes back the messages of a redrive that have not been delivered since.
    ///
    /// # Errors
    /// No such job, or it is not a redrive, or its queue is gone; too many running jobs; no leader in time.
    pub async fn undo_redrive(
        &self,
        Namespace(namespace): Namespace<'_>,
        job: JobId,
        deadline: Instant,
    ) -> Result<Committed<JobId>, Problem> {
        let redrive = self.read_job(namespace, job, deadline).await?;
        let (task, all) = (JobTask::Undo { job }, MessageFilter::default());
        self.submit_job(namespace, &redrive.queue_name, task, &all, None, deadline)
            .await
    }

    /// Pauses, resumes or cancels a job.
    ///
    /// # Errors
    /// No such job; the job has ended; no leader in time.
    pub async fn change_job(
        &self,
        Namespace(namespace): Namespace<'_>,
        job: JobId,
        change: JobChange,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        let row = self.read_job(namespace, job, deadline).await?;
        let queue = row.queue_name;
        self.require(right_for_job(&row.task), namespace, &queue)
            .await?;
        let action = match change {
            JobChange::Pause => "PauseJob",
            JobChange::Resume => "ResumeJob",
            JobChange::Cancel => "CancelJob",
        };
        let act = self.act(action, namespace, &queue, format!("job {job}"));
        let command = Command::ChangeJob(ChangeJob {
            namespace: namespace.to_owned(),
            job,
            change,
        });
        self.write_checked(namespace, Some(act), &command, deadline, done)
            .await
    }

    /// Returns the current state of a job.
    ///
    /// # Errors
    /// No such job; no leader in time.
    pub async fn job(
        &self,
        Namespace(namespace): Namespace<'_>,
        job: JobId,
        deadline: Instant,
    ) -> Result<v1::Job, Problem> {
        let row = self.read_job(namespace, job, deadline).await?;
        Ok(self.describe_job(job, row))
    }

    async fn read_job(
        &self,
        namespace: &str,
        job: JobId,
        deadline: Instant,
    ) -> Result<JobRow, Problem> {
        let caller = self.caller();
        caller.require_somewhere(Right::Watch, namespace).await?;
        self.log().read_barrier(deadline).await?;
        self.job_row(namespace, job)
    }

    /// Reads a job from this node's local state, which includes every command that this node has answered.
    ///
    /// # Errors
    /// No such job.
    pub fn known_job(&self, namespace: Namespace<'_>, job: JobId) -> Result<v1::Job, Problem> {
        Ok(self.describe_job(job, self.job_row(namespace.0, job)?))
    }

    fn describe_job(&self, job: JobId, row: JobRow) -> v1::Job {
        let progress = self.replica().with_state(|state| progress(&row, state));
        public_form::job(job, row, progress)
    }

    fn job_row(&self, namespace: &str, job: JobId) -> Result<JobRow, Problem> {
        let visibility = self.visibility();
        let row = self.replica().with_state(|state| state.job(job).cloned());
        let row = row.filter(|row| is_listed(&visibility, namespace, row));
        let row = row.ok_or_else(|| Problem::from(&Rejection::JobNotFound { job }))?;
        Ok(shown(&visibility, row))
    }

    /// Lists up to `size + 1` jobs older than `before`, newest first. A job's filter can take 64 KiB, so the list
    /// ends early with the job that reaches the size limit of an answer.
    ///
    /// # Errors
    /// No such namespace; no leader in time.
    pub async fn jobs(
        &self,
        Namespace(namespace): Namespace<'_>,
        before: Option<JobId>,
        size: PageSize,
        deadline: Instant,
    ) -> Result<Vec<v1::Job>, Problem> {
        let look = |state: &State, visibility: &Visibility| -> Vec<JobId> {
            let is_older = |id: JobId| before.is_none_or(|before| id < before);
            let jobs = state.jobs();
            let jobs =
                jobs.filter(|(id, job)| is_older(*id) && is_listed(visibility, namespace, job));
            jobs.map(|(id, _)| id).collect()
        };
        let ids = self.read_namespace(namespace, deadline, look).await?;
        // Lock the state separately for each job, because no entry can be applied while the lock is held.
        let copy = |id: JobId| self.job_row(namespace, id).ok().map(|row| (id, row));
        let found = ids.into_iter().rev().filter_map(copy).take(size.get() + 1);
        let mut bytes_left = ANSWER_BYTES_MAX;
        let fits = |(_, row): &(JobId, JobRow)| {
            let begins_inside = bytes_left > 0;
            bytes_left = bytes_left.saturating_sub(row.filter.len());
            begins_inside
        };
        let describe = |(id, row)| self.describe_job(id, row);
        Ok(found.take_while(fits).map(describe).collect())
    }
}

fn is_listed(visibility: &Visibility, namespace: &str, job: &JobRow) -> bool {
    job.namespace == namespace && visibility.sees(namespace, &job.queue_name)
}

/// Redacts the filter texts and the names in a job that the caller may not see.
fn shown(visibility: &Visibility, mut job: JobRow) -> JobRow {
    let namespace = job.namespace.as_str();
    if !visibility.may(Right::Peek, namespace, &job.queue_name) {
        let filter = MessageFilter::decode(&job.filter).unwrap_or_default();
        job.filter = filter.without_content().encode();
    }
    if let JobTask::Redrive { to: Some(to) } = &mut job.task
        && !visibility.sees(namespace, target_name(to))
    {
        *to = DeadLetter {
            exchange: String::new(),
            routing_key: Some(NOT_SHOWN.to_owned()),
        };
    }
    if let Some(queue) = &mut job.waits_for {
        *queue = visibility.shown(namespace, queue);
    }
    job
}
