//! The calls that start, watch and stop jobs.
//!
//! A job belongs to its queue: a caller who may not watch the queue is told that there is no such job.

use ticketrail_core::command::{ChangeJob, JobChange, StartJob};
use ticketrail_core::{
    Command, DeadLetter, JobId, JobRow, JobTask, Outcome, Rate, Rejection, Right, State,
};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::on_behalf::OnBehalf;
use crate::broker::state::{Written, done};
use crate::broker::wants::right_for_job;
use crate::broker::wants::target_name;
use crate::contents::filter::MessageFilter;
use crate::input::limits::ANSWER_BYTES_MAX;
use crate::input::namespace::namespace_or_default;
use crate::log::sight::{NOT_SHOWN, Sight};

impl OnBehalf {
    /// Starts a job on the matching dead letters of a queue.
    ///
    /// # Errors
    /// No such namespace, queue or destination: then nothing is done. The destination is the queue itself; too many running
    /// jobs; no leader in time.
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
        self.require_all(&self.wants_of(&command)).await?;
        // The count of a job would tell what the letters contain.
        if filter.needs_peek() {
            self.require(Right::Peek, namespace, queue).await?;
        }
        let act = self.act_of(&command);
        self.write_checked(
            namespace,
            act,
            &command,
            deadline,
            |outcome| match *outcome {
                Outcome::Job { id } => Some(id),
                _ => None,
            },
        )
        .await
    }

    /// Starts a job that takes back the messages of a redrive that have not been delivered since.
    ///
    /// # Errors
    /// No such job, or it is not a redrive, or its queue is gone; too many running jobs; no leader in time.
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
        let row = self.job(namespace, job, deadline).await?;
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
            namespace: namespace_or_default(namespace).to_owned(),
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
        namespace: &str,
        job: JobId,
        deadline: Instant,
    ) -> Result<JobRow, Problem> {
        let namespace = namespace_or_default(namespace);
        let caller = self.caller();
        caller.require_somewhere(Right::Watch, namespace).await?;
        self.log().read_barrier(deadline).await?;
        self.known_job(namespace, job)
    }

    /// A job as this node has it now: at least as new as what was just answered here.
    ///
    /// # Errors
    /// No such job.
    pub fn known_job(&self, namespace: &str, job: JobId) -> Result<JobRow, Problem> {
        let (namespace, sight) = (namespace_or_default(namespace), self.sight());
        let row = self.replica().with_state(|state| state.job(job).cloned());
        let row = row.filter(|row| is_listed(&sight, namespace, row));
        let row = row.ok_or_else(|| Problem::from(&Rejection::JobNotFound { job }))?;
        Ok(shown(&sight, row))
    }

    /// Lists up to `limit` jobs of a namespace that are older than a given job, newest first. Each filter may have 64 KiB, so the list
    /// ends with the job that reaches the size limit of an answer.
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
        let look = |state: &State, sight: &Sight| -> Vec<JobId> {
            let is_older = |id: JobId| before.is_none_or(|before| id < before);
            let jobs = state.jobs();
            let jobs = jobs.filter(|(id, job)| is_older(*id) && is_listed(sight, namespace, job));
            jobs.map(|(id, _)| id).collect()
        };
        let ids = self.read_namespace(namespace, deadline, look).await?;
        // One by one, as apply waits while they are copied.
        let copy = |id: JobId| self.known_job(namespace, id).ok().map(|row| (id, row));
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

fn is_listed(sight: &Sight, namespace: &str, job: &JobRow) -> bool {
    job.namespace == namespace && sight.sees(namespace, &job.queue_name)
}

/// A job without the texts and the names that somebody may not see.
fn shown(sight: &Sight, mut job: JobRow) -> JobRow {
    let namespace = job.namespace.as_str();
    if !sight.may(Right::Peek, namespace, &job.queue_name) {
        let filter = MessageFilter::decode(&job.filter).unwrap_or_default();
        job.filter = filter.without_content().encode();
    }
    if let JobTask::Redrive { to: Some(to) } = &mut job.task
        && !sight.sees(namespace, target_name(to))
    {
        *to = DeadLetter {
            exchange: String::new(),
            routing_key: Some(NOT_SHOWN.to_owned()),
        };
    }
    if let Some(queue) = &mut job.waits_for {
        *queue = sight.shown(namespace, queue);
    }
    job
}
