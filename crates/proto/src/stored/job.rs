//! Jobs on dead letters, in commands and in rows.

use ticketrail_core::{
    JobId, JobPlace, JobRow, JobState, JobTask, Offset, QueueId, Rate, WallTime,
};

use super::error::{DecodeError, required};
use crate::store;
use crate::store::job_task::Kind;

pub(super) fn task(task: &JobTask) -> store::JobTask {
    let kind = match task {
        JobTask::Redrive { to } => Kind::Redrive(store::RedriveTask {
            to: to.as_ref().map(Into::into),
        }),
        JobTask::Delete => Kind::Delete(store::DeleteTask {}),
        JobTask::Undo { job } => Kind::UndoJobId(job.0),
    };
    store::JobTask { kind: Some(kind) }
}

pub(super) fn task_from(stored: store::JobTask) -> Result<JobTask, DecodeError> {
    Ok(match required(stored.kind, "JobTask.kind")? {
        Kind::Redrive(redrive) => JobTask::Redrive {
            to: redrive.to.map(Into::into),
        },
        Kind::Delete(_) => JobTask::Delete,
        Kind::UndoJobId(job) => JobTask::Undo { job: JobId(job) },
    })
}

pub(super) fn place(place: JobPlace) -> store::JobPlace {
    store::JobPlace {
        queue_id: place.queue.0,
        offset: place.offset.0,
    }
}

pub(super) fn place_from(stored: store::JobPlace) -> JobPlace {
    JobPlace {
        queue: QueueId(stored.queue_id),
        offset: Offset(stored.offset),
    }
}

pub(super) fn job(row: &JobRow) -> store::JobRow {
    let state = match row.state {
        JobState::Running => store::JobState::Unspecified,
        JobState::Paused => store::JobState::Paused,
        JobState::Done => store::JobState::Done,
        JobState::Cancelled => store::JobState::Cancelled,
    };
    store::JobRow {
        namespace: row.namespace.clone(),
        queue_id: row.queue.0,
        queue_name: row.queue_name.clone(),
        task: Some(task(&row.task)),
        filter: row.filter.clone().into(),
        rate: row.rate.map(|rate| rate.0),
        state: state as i32,
        next: Some(place(row.next)),
        begin: row.begin.0,
        end: row.end.0,
        moved: row.moved,
        left: row.left,
        waits_for: row.waits_for.clone(),
        created_at_ms: row.created_at.0,
        ended_at_ms: row.ended_at.map(|time| time.0),
    }
}

pub(super) fn job_from(row: store::JobRow) -> Result<JobRow, DecodeError> {
    let state = match store::JobState::try_from(row.state) {
        Ok(store::JobState::Unspecified) => JobState::Running,
        Ok(store::JobState::Paused) => JobState::Paused,
        Ok(store::JobState::Done) => JobState::Done,
        Ok(store::JobState::Cancelled) => JobState::Cancelled,
        Err(_) => {
            let field = "JobRow.state";
            return Err(DecodeError::OutOfRange { field });
        }
    };
    Ok(JobRow {
        namespace: row.namespace,
        queue: QueueId(row.queue_id),
        queue_name: row.queue_name,
        task: task_from(required(row.task, "JobRow.task")?)?,
        filter: row.filter.to_vec(),
        rate: row.rate.map(Rate),
        state,
        next: place_from(required(row.next, "JobRow.next")?),
        begin: Offset(row.begin),
        end: Offset(row.end),
        moved: row.moved,
        left: row.left,
        waits_for: row.waits_for,
        created_at: WallTime(row.created_at_ms),
        ended_at: row.ended_at_ms.map(WallTime),
    })
}
