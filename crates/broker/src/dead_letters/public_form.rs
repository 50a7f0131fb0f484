//! A job as clients see it.

use ticketrail_core::{JobId, JobRow, JobState, JobTask};
use ticketrail_proto::{public, v1};

use crate::contents::filter::MessageFilter;
use crate::input::names::QueueName;

pub(super) fn job(id: JobId, row: JobRow, progress: f64) -> v1::Job {
    let (kind, to, undone_job_id) = match &row.task {
        JobTask::Redrive { to } => (v1::JobKind::Redrive, to.as_ref(), 0),
        JobTask::Delete => (v1::JobKind::Delete, None, 0),
        JobTask::Undo { job } => (v1::JobKind::Undo, None, job.0),
    };
    let state = match row.state {
        JobState::Running => v1::JobState::Running,
        JobState::Paused => v1::JobState::Paused,
        JobState::Done => v1::JobState::Done,
        JobState::Cancelled => v1::JobState::Cancelled,
    };
    let filter = MessageFilter::decode(&row.filter);
    let (queue, group) = QueueName(row.queue_name).into_fields();
    v1::Job {
        id: id.0,
        kind: kind as i32,
        state: state as i32,
        filter: filter.and_then(MessageFilter::into_proto),
        to: to.map(public::target),
        undone_job_id,
        messages_per_second: row.rate.map(public::rate),
        moved: row.moved,
        left: row.left,
        progress,
        waits_for_queue: row.waits_for.unwrap_or_default(),
        created_at: Some(public::timestamp(row.created_at)),
        ended_at: row.ended_at.map(public::timestamp),
        namespace: row.namespace,
        queue,
        group,
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::{DeadLetter, JobPlace, Offset, QueueId, Rate, WallTime};

    use super::*;

    #[test]
    fn a_job_tells_all_that_was_asked_for() {
        let asked = v1::MessageFilter {
            source_queue: "orders".to_owned(),
            ..v1::MessageFilter::default()
        };
        let filter = MessageFilter::new(Some(asked.clone())).unwrap();
        let row = JobRow {
            namespace: "default".to_owned(),
            queue: QueueId(3),
            queue_name: "late".to_owned(),
            task: JobTask::Redrive {
                to: Some(DeadLetter::queue("repaired")),
            },
            filter: filter.encode(),
            rate: Some(Rate(2_500)),
            state: JobState::Running,
            next: JobPlace::default(),
            begin: Offset(0),
            end: Offset(9),
            moved: 4,
            left: 1,
            waits_for: Some("repaired".to_owned()),
            created_at: WallTime(1_000),
            ended_at: None,
        };
        let told = job(JobId(7), row.clone(), 0.5);
        let expected = v1::Job {
            group: String::new(),
            id: 7,
            namespace: "default".to_owned(),
            queue: "late".to_owned(),
            kind: v1::JobKind::Redrive as i32,
            state: v1::JobState::Running as i32,
            filter: Some(asked),
            to: Some(v1::DeadLetterTarget {
                exchange: String::new(),
                routing_key: Some("repaired".to_owned()),
            }),
            undone_job_id: 0,
            messages_per_second: Some(2.5),
            moved: 4,
            left: 1,
            progress: 0.5,
            waits_for_queue: "repaired".to_owned(),
            created_at: Some(prost_types::Timestamp {
                seconds: 1,
                nanos: 0,
            }),
            ended_at: None,
        };
        assert_eq!(told, expected);
        let undo = JobRow {
            task: JobTask::Undo { job: JobId(7) },
            filter: MessageFilter::default().encode(),
            ..row
        };
        let told = job(JobId(8), undo, 0.0);
        assert_eq!((told.kind(), told.undone_job_id), (v1::JobKind::Undo, 7));
        assert_eq!((told.filter, told.to), (None, None));
    }
}
