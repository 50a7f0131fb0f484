//! How far a job has come.

use ticketrail_core::{JobRow, JobState, JobTask, State};

/// The fraction of its work that a job has examined, 0..1. For an undo it is a lower bound.
pub(super) fn progress(job: &JobRow, state: &State) -> f64 {
    if job.state == JobState::Done {
        return 1.0;
    }
    match job.task {
        JobTask::Undo { job: undone } => {
            let undone = state.job(undone);
            undone.map_or(0.0, |undone| of_undo(job, undone))
        }
        JobTask::Redrive { .. } | JobTask::Delete => {
            let passed = job.next.offset.0.saturating_sub(job.begin.0);
            let all = job.end.0.saturating_sub(job.begin.0);
            part(passed.min(all), all.saturating_sub(passed))
        }
    }
}

/// Estimates an undo's progress, always below 1. The total is unknown: redriven messages may be in any queue or already acknowledged.
fn of_undo(job: &JobRow, undone: &JobRow) -> f64 {
    let done = done(job);
    part(done, undone.moved.saturating_sub(done).max(1))
}

fn done(job: &JobRow) -> u64 {
    job.moved.saturating_add(job.left)
}

fn part(done: u64, ahead: u64) -> f64 {
    match ahead {
        0 => 1.0,
        _ => done as f64 / done.saturating_add(ahead) as f64,
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::{JobPlace, Offset, QueueId, WallTime};

    use super::*;

    fn job(next: u64, end: u64, moved: u64) -> JobRow {
        JobRow {
            namespace: "default".to_owned(),
            queue: QueueId(1),
            queue_name: "late".to_owned(),
            task: JobTask::Delete,
            filter: Vec::new(),
            rate: None,
            state: JobState::Running,
            next: JobPlace {
                queue: QueueId(1),
                offset: Offset(next),
            },
            begin: Offset(0),
            end: Offset(end),
            moved,
            left: 0,
            waits_for: None,
            created_at: WallTime(0),
            ended_at: None,
        }
    }

    #[test]
    fn a_job_begins_at_nothing_in_an_old_queue_too() {
        let state = State::new();
        for (next, expected) in [(0, 0.0), (1_000, 0.0), (1_050, 0.5), (1_100, 1.0)] {
            let job = JobRow {
                begin: Offset(1_000),
                ..job(next, 1_100, 0)
            };
            assert_eq!(progress(&job, &state), expected);
        }
    }

    #[test]
    fn an_undo_says_no_more_than_it_knows() {
        let redrive = job(0, 0, 10);
        for (moved, expected) in [(0, 0.0), (5, 0.5)] {
            assert_eq!(of_undo(&job(0, 0, moved), &redrive), expected);
        }
        assert!(of_undo(&job(0, 0, 10), &redrive) < 1.0);
        let done = JobRow {
            state: JobState::Done,
            ..job(0, 0, 3)
        };
        assert_eq!(progress(&done, &State::new()), 1.0);
    }
}
