//! Jobs on dead letters, in commands and in rows.

use ticketrail_core::{JobId, JobPlace, JobRow, JobState, JobTask};

use super::error::required;
use super::field::{Decoded, Field, convert};
use crate::store;
use crate::store::job_task::Kind;

convert! {
    struct JobRow => store::JobRow {
        state, namespace, queue => queue_id, queue_name, task, filter, rate, next, begin, end,
        moved, left, waits_for, created_at => created_at_ms, ended_at => ended_at_ms,
    }
    struct JobPlace => store::JobPlace { queue => queue_id, offset }
}
convert! { enum JobState => store::JobState { Running => Unspecified, Paused, Done, Cancelled } }
convert! { required JobTask => store::JobTask }

impl Field<store::JobTask> for JobTask {
    fn to_stored(&self) -> store::JobTask {
        let kind = match self {
            JobTask::Redrive { to } => Kind::Redrive(store::RedriveTask {
                to: to.as_ref().map(Into::into),
            }),
            JobTask::Delete => Kind::Delete(store::DeleteTask {}),
            JobTask::Undo { job } => Kind::UndoJobId(job.0),
        };
        store::JobTask { kind: Some(kind) }
    }

    fn from_stored(stored: store::JobTask, _: &'static str) -> Decoded<Self> {
        Ok(match required(stored.kind, "JobTask.kind")? {
            Kind::Redrive(redrive) => JobTask::Redrive {
                to: redrive.to.map(Into::into),
            },
            Kind::Delete(_) => JobTask::Delete,
            Kind::UndoJobId(job) => JobTask::Undo { job: JobId(job) },
        })
    }
}
