//! `StartJob`.

use alloc::boxed::Box;

use super::{Answer, check, check_target};
use crate::command::StartJob;
use crate::data::cap::Cap;
use crate::data::id::{JobId, Offset, QueueId};
use crate::data::job::{JobPlace, JobRow, JobState, JobTask};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::settings::DeadLetter;
use crate::state::State;

impl State {
    pub(super) fn start_job(&mut self, command: &StartJob) -> Answer {
        check(
            command.filter.len() <= limits::JOB_FILTER_BYTES_MAX,
            "filter",
            "be up to 64 KiB",
        )?;
        let rates = 1..=limits::RATE_MAX;
        check(
            command.rate.is_none_or(|rate| rates.contains(&rate.0)),
            "rate",
            "be 1 to 1,000,000,000 messages in 1,000 seconds",
        )?;
        let queue = self.find_consumed(&command.namespace, &command.queue)?;
        let mut next = JobPlace {
            queue,
            offset: Offset(0),
        };
        match &command.task {
            JobTask::Redrive { to: Some(to) } => self.check_redrive(queue, to, command)?,
            JobTask::Redrive { to: None } | JobTask::Delete => {}
            JobTask::Undo { job } => {
                self.check_undo(queue, *job, command)?;
                next = JobPlace::default();
            }
        }
        self.check_share(Cap::Jobs, &command.namespace, 1)?;
        self.forget_a_job_if_too_many();
        if let JobTask::Undo { job } = command.task {
            // Cancel the redrive that is being undone, or it would keep sending dead letters while the undo takes them back.
            self.set_job_state(job, JobState::Cancelled);
        }
        let id = self.next_job;
        self.next_job = JobId(id.0.saturating_add(1));
        let there = self.queues.get(&queue);
        let end = there.map_or(Offset(0), |queue| {
            self.context.messages[queue.source].readable_end()
        });
        let begin = there
            .and_then(|queue| queue.first_letter(&self.context.messages))
            .unwrap_or(end);
        let job = JobRow {
            namespace: command.namespace.clone(),
            queue,
            queue_name: command.queue.clone(),
            task: command.task.clone(),
            filter: command.filter.clone(),
            rate: command.rate,
            state: JobState::Running,
            next,
            begin,
            end,
            moved: 0,
            left: 0,
            waits_for: None,
            created_at: self.context.wall_now,
            ended_at: None,
        };
        self.jobs.insert(id, Box::new(job));
        Ok(Outcome::Job { id })
    }

    /// Checks that a redrive's target exists and is not the source queue, so that a typo fails before any message moves.
    fn check_redrive(
        &self,
        queue: QueueId,
        to: &DeadLetter,
        command: &StartJob,
    ) -> Result<(), Rejection> {
        check_target(to, "to.exchange", "to.routing_key")?;
        let Some(name) = to.to_queue() else {
            self.find_exchange(&command.namespace, &to.exchange)?;
            return Ok(());
        };
        let target = self.find_target(&command.namespace, name)?;
        check(target != queue, "to.routing_key", "be another queue")
    }

    /// Checks that job `id` is a redrive from `queue`. No other job can be undone into that queue.
    fn check_undo(&self, queue: QueueId, id: JobId, command: &StartJob) -> Result<(), Rejection> {
        let job = self.jobs.get(&id);
        let job = job.filter(|job| job.namespace == command.namespace && job.queue == queue);
        let job = job.filter(|job| matches!(job.task, JobTask::Redrive { .. }));
        let is_there = job.map(|_| ());
        is_there.ok_or(Rejection::JobNotFound { job: id })
    }

    /// Forgets the oldest ended job if the number of jobs is at its maximum.
    fn forget_a_job_if_too_many(&mut self) {
        if self.jobs.len() < limits::JOBS_MAX {
            return;
        }
        let ended = self.jobs.iter().find(|(_, job)| job.has_ended());
        if let Some(ended) = ended.map(|(id, _)| *id) {
            self.jobs.remove(&ended);
        }
    }
}
