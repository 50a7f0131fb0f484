//! Jobs: what they do with dead letters, and how far they are.

use ticketrail_client::proto::{Job, JobKind};
use ticketrail_client::{Clock, JobState};
use ticketrail_views::text::units::{show_about, show_count};

use super::dead_letter::letters;
use super::{filter, group, name};

pub(crate) use ticketrail_views::json::job::{json, state_word};

const TITLES: [&str; 9] = [
    "#JOB", "WHAT", "QUEUE", "WHICH", "STATE", "#DONE", "#LEFT", "#SEEN", "BEGAN",
];

/// A table of jobs. The filter column is omitted if no job has a filter.
pub(crate) fn table(jobs: &[Job], clock: Clock) -> String {
    let rows: Vec<_> = jobs.iter().map(|job| row(job, clock)).collect();
    super::table_of(&TITLES, &rows, &["WHICH"])
}

fn row(job: &Job, clock: Clock) -> [String; 9] {
    let began = job.created_at.as_ref();
    let rate = job.messages_per_second;
    let rate = rate.map_or_else(String::new, |rate| format!(", {rate}/s"));
    [
        job.id.to_string(),
        what(job) + &rate,
        group::cell(&job.queue, &job.group),
        job.filter
            .as_ref()
            .map(filter::in_short)
            .unwrap_or_default(),
        state(job),
        show_count(job.moved),
        show_count(job.left),
        format!("{:.0} %", job.progress * 100.0),
        began.map_or_else(String::new, |began| {
            format!("{} ago", show_about(clock.since(began)))
        }),
    ]
}

fn what(job: &Job) -> String {
    match job.kind() {
        JobKind::Unspecified => "unknown".to_owned(),
        JobKind::Redrive => match target(job) {
            Some(target) => format!("redrive to {target}"),
            None => "redrive".to_owned(),
        },
        JobKind::Delete => "delete".to_owned(),
        JobKind::Undo => format!("undo {}", job.undone_job_id),
    }
}

/// The destination of a redrive job; `None` if each dead letter returns to where it came from.
fn target(job: &Job) -> Option<String> {
    let to = job.to.as_ref()?;
    Some(match to.exchange.as_str() {
        "" => name(to.routing_key.as_deref().unwrap_or_default()),
        exchange => format!("exchange {}", name(exchange)),
    })
}

fn state(job: &Job) -> String {
    match job.waits_for_queue.as_str() {
        full if job.state() == JobState::Running && !full.is_empty() => {
            format!("waits for full queue {}", name(full))
        }
        _ => state_word(job).to_owned(),
    }
}

/// What a job has done so far: `12 dead letters sent back`.
pub(crate) fn done(job: &Job) -> String {
    let letters = letters(job.moved);
    match job.kind() {
        JobKind::Unspecified => format!("{letters} worked on"),
        JobKind::Redrive => match target(job) {
            Some(target) => format!("{letters} sent to {target}"),
            None => format!("{letters} sent back"),
        },
        JobKind::Delete => format!("{letters} deleted"),
        JobKind::Undo => format!(
            "{letters} taken back to {}",
            group::in_sentence(&job.queue, &job.group)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::{MessageFilter, Target};

    fn redrive(to: Option<Target>) -> Job {
        Job {
            id: 7,
            queue: "late".to_owned(),
            kind: JobKind::Redrive.into(),
            state: JobState::Running.into(),
            to: to.map(Into::into),
            moved: 1_200,
            progress: 0.5,
            ..Default::default()
        }
    }

    #[test]
    fn a_job_says_what_it_does_and_how_far_it_is() {
        let row = |job: &Job| row(job, Clock::showing(std::time::UNIX_EPOCH));
        let mut job = redrive(None);
        let expected = [
            "7", "redrive", "late", "", "running", "1,200", "0", "50 %", "",
        ];
        assert_eq!(row(&job), expected);
        assert_eq!(done(&job), "1,200 dead letters sent back");
        job.waits_for_queue = "jobs".to_owned();
        assert_eq!(row(&job)[4], "waits for full queue jobs");
        assert_eq!(json(&job)["waits_for_queue"], "jobs");
        job.state = JobState::Paused.into();
        assert_eq!(row(&job)[4], "paused");
        job.messages_per_second = Some(0.5);
        job.filter = Some(MessageFilter {
            source_queue: "jobs".to_owned(),
            ..MessageFilter::default()
        });
        assert_eq!(row(&job)[1], "redrive, 0.5/s");
        assert_eq!(row(&job)[3], "from jobs");
        assert_eq!(json(&job)["filter"]["source_queue"], "jobs");

        let to_exchange = redrive(Some(Target::exchange("failed")));
        assert_eq!(row(&to_exchange)[1], "redrive to exchange failed");
        let to_queue = redrive(Some(Target::queue("others")));
        assert_eq!(done(&to_queue), "1,200 dead letters sent to others");
    }
}
