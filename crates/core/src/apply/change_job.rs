//! `ChangeJob`.

use super::Answer;
use crate::command::{ChangeJob, JobChange};
use crate::data::id::JobId;
use crate::data::job::JobState;
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn change_job(&mut self, command: &ChangeJob) -> Answer {
        let id = command.job;
        let job = self.jobs.get(&id);
        let job = job.filter(|job| job.namespace == command.namespace);
        let Some(job) = job else {
            return Err(Rejection::JobNotFound { job: id });
        };
        if job.has_ended() {
            return Err(Rejection::JobEnded { job: id });
        }
        let state = match command.change {
            JobChange::Pause => JobState::Paused,
            JobChange::Resume => JobState::Running,
            JobChange::Cancel => JobState::Cancelled,
        };
        self.set_job_state(id, state);
        Ok(Outcome::Done)
    }

    /// Sets a job's state. Does nothing if the job has already ended.
    pub(crate) fn set_job_state(&mut self, id: JobId, state: JobState) {
        let now = self.context.wall_now;
        let job = self.jobs.get_mut(&id);
        if let Some(job) = job.filter(|job| !job.has_ended()) {
            job.state = state;
            job.ended_at = job.has_ended().then_some(now);
        }
    }
}
