//! Follows a job to its end, and says what came of it.

use std::time::Instant;

use indicatif::ProgressBar;
use ticketrail_client::proto::{Job, JobKind};
use ticketrail_client::{CancellationToken, JobState};
use ticketrail_views::text::units::{show_count, show_duration};

use super::Context;
use crate::failure::{Effect, Failure, Result};
use crate::invocation::command_line::in_same_place;
use crate::process::signals;
use crate::queues::source::Source;
use crate::show::{dead_letter, group, job, quoted, spinner};

/// Waits until a job ends, or has been blocked for as long as --timeout says. The job keeps running if the caller stops waiting.
pub(super) async fn to_its_end(context: &Context, job_id: u64) -> Result {
    let mut progress = Progress {
        context,
        bar: spinner(),
        wait: None,
        is_stuck: CancellationToken::new(),
    };
    let is_stuck = progress.is_stuck.clone();
    let followed = tokio::select! {
        followed = context.client.follow_job(job_id, |job| progress.show(job)) => Ok(followed),
        by = signals::stop_signal() => Err(Some(by)),
        () = is_stuck.cancelled() => Err(None),
    };
    if let Some(bar) = progress.bar {
        bar.finish_and_clear();
    }
    let ended = match followed {
        Ok(Ok(ended)) => ended,
        Ok(Err(error)) if error.reason() == "JOB_NOT_FOUND" => return Err(error.into()),
        Ok(Err(error)) => {
            let goes_on = format!("the job continues: ticketrail dead follow {job_id}");
            let failure = Failure::from(error).with_effect(Effect::Incomplete);
            return Err(failure.hint(goes_on));
        }
        Err(Some(by)) => {
            let text = in_same_place(&goes_on(job_id), &context.global);
            return Err(Failure::Stopped { by, text });
        }
        Err(None) => {
            let why = progress.wait.map(|wait| wait.text).unwrap_or_default();
            let patience = show_duration(context.global.timeout);
            let text = format!(
                "no progress for {patience} (--timeout): job {job_id} {why}\n  {}",
                goes_on(job_id)
            );
            return Err(Failure::Refused(text));
        }
    };
    match ended.kind() {
        JobKind::Undo => tell_undone(context, &ended).await,
        _ => tell(context, &ended, &job::done(&ended), ended.left),
    }
}

/// The remark that a job continues unattended, and what can be done with it.
fn goes_on(job_id: u64) -> String {
    format!(
        "job {job_id} continues in the background\n  \
         follow it:  ticketrail dead follow {job_id}\n  \
         pause it:   ticketrail dead pause {job_id}\n  \
         cancel it:  ticketrail dead cancel {job_id}"
    )
}

/// Reports the result of an undo, compared with what the original job sent.
async fn tell_undone(context: &Context, ended: &Job) -> Result {
    // If the lookup fails, only the undo's own counts are reported.
    let jobs = context.client.jobs().await.unwrap_or_default();
    let (done, left) = match sent(&jobs, ended).filter(|sent| *sent > ended.moved) {
        Some(sent) => {
            let (back, all) = (show_count(ended.moved), dead_letter::letters(sent));
            let done = format!(
                "{back} of {all} taken back to {}",
                group::in_sentence(&ended.queue, &ended.group)
            );
            (done, sent - ended.moved)
        }
        None => (job::done(ended), ended.left),
    };
    tell(context, ended, &done, left)
}

/// How many messages `undo` could have taken back: those that its redrive sent, minus those of earlier undos. `None` for a redrive
/// to an exchange, which may have copied each message to an unknown number of queues.
fn sent(jobs: &[Job], undo: &Job) -> Option<u64> {
    let redrive = jobs.iter().find(|job| job.id == undo.undone_job_id)?;
    let is_exact = redrive.to.as_ref().is_none_or(|to| to.exchange.is_empty());
    let is_earlier = |job: &&Job| job.undone_job_id == redrive.id && job.id < undo.id;
    let earlier = jobs.iter().filter(is_earlier).map(|job| job.moved);
    is_exact.then(|| redrive.moved.saturating_sub(earlier.sum()))
}

/// Reports a finished job. `done` describes what it did; `count` is the number of dead letters that it skipped.
fn tell(context: &Context, ended: &Job, done: &str, count: u64) -> Result {
    let id = ended.id;
    let sentence = format!("job {id}: {done}");
    context.done(&sentence, &job::json(ended))?;
    if ended.kind() == JobKind::Redrive && ended.moved > 0 && !context.show.is_json() {
        let text =
            format!("undo it for messages that are not delivered yet: ticketrail dead undo {id}");
        context.remark(&text);
    }
    if ended.state() == JobState::Cancelled {
        let text = format!("job {id} was cancelled before it was done");
        return Err(Failure::Refused(text));
    }
    match count {
        0 => Ok(()),
        _ => Err(Failure::Refused(left(ended, count))),
    }
}

/// Why the job skipped some dead letters.
fn left(ended: &Job, count: u64) -> String {
    let letters = dead_letter::letters(count);
    let source = Source::new(&ended.queue, &ended.group);
    let name = source.typed();
    match ended.kind() {
        JobKind::Undo => {
            format!("{letters} could not be moved back: delivered or removed since")
        }
        JobKind::Delete => format!(
            "{letters} left in {source}, because consumers have leased them: ticketrail lease list {name}"
        ),
        JobKind::Redrive | JobKind::Unspecified => {
            let exchange = ended.to.as_ref().map_or("", |to| to.exchange.as_str());
            let (why, first_hint) = match exchange {
                "" => (
                    "consumers have leased them, they have no target, or their stream has deleted them or has only their originals"
                        .to_owned(),
                    String::new(),
                ),
                exchange => (
                    format!(
                        "exchange `{exchange}` has no queue for them, or consumers have leased them"
                    ),
                    format!(
                        "see its bindings: ticketrail binding list --exchange {}\n  ",
                        quoted(exchange)
                    ),
                ),
            };
            format!(
                "{letters} left in {source}: {why}\n  {first_hint}\
                 see their leases: ticketrail lease list {name}\n  \
                 send them elsewhere: ticketrail dead redrive {name} --to OTHER"
            )
        }
    }
}

struct Progress<'a> {
    context: &'a Context,
    /// The progress bar; only at a terminal.
    bar: Option<ProgressBar>,
    wait: Option<Wait>,
    /// Cancelled when the job has been blocked for too long.
    is_stuck: CancellationToken,
}

/// A period during which a job is blocked.
struct Wait {
    /// What the job waits for.
    text: String,
    /// How many dead letters the job had moved when the wait began.
    moved: u64,
    since: Instant,
}

impl Progress<'_> {
    fn show(&mut self, job: &Job) {
        let (waits, before) = (waits(job), self.wait.take());
        let told = before.as_ref().map(|wait| &wait.text);
        if let Some(bar) = &self.bar {
            let seen = job.progress * 100.0;
            let waits = waits.as_ref();
            let waits = waits.map_or_else(String::new, |waits| format!("; {waits}"));
            bar.set_message(format!("{}, {seen:.0} % seen{waits}", job::done(job)));
        } else if let Some(waits) = &waits
            && told != Some(waits)
        {
            self.context.remark(&format!("job {} {waits}", job.id));
        }
        self.wait = waits.map(|text| Wait::new(text, job.moved, before));
        let waited = self.wait.as_ref().map(|wait| wait.since.elapsed());
        if waited.is_some_and(|waited| waited >= self.context.global.timeout) {
            self.is_stuck.cancel();
        }
    }
}

impl Wait {
    /// `before` is the wait at the previous poll. If the job has moved anything since, the wait starts again.
    fn new(text: String, moved: u64, before: Option<Self>) -> Self {
        let before = before.filter(|before| before.text == text && before.moved == moved);
        let since = before.map_or_else(Instant::now, |before| before.since);
        Self { text, moved, since }
    }
}

/// Describes what blocks the job, if anything.
fn waits(job: &Job) -> Option<String> {
    match job.state() {
        JobState::Paused => Some(format!(
            "is paused until: ticketrail dead resume {}",
            job.id
        )),
        JobState::Running if !job.waits_for_queue.is_empty() => Some(format!(
            "waits until `{}` is no longer full",
            job.waits_for_queue
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use ticketrail_client::Target;

    #[test]
    fn what_keeps_a_job_is_told() {
        let mut job = Job {
            id: 7,
            state: JobState::Running.into(),
            ..Job::default()
        };
        assert_eq!(waits(&job), None);
        job.waits_for_queue = "jobs".to_owned();
        assert_eq!(waits(&job).unwrap(), "waits until `jobs` is no longer full");
        job.state = JobState::Paused.into();
        assert!(waits(&job).unwrap().ends_with("ticketrail dead resume 7"));
        job.state = JobState::Done.into();
        assert_eq!(waits(&job), None);
    }

    #[test]
    fn a_job_that_moves_something_is_not_stuck() {
        let text = || "waits until `jobs` is no longer full".to_owned();
        let mut first = Wait::new(text(), 7, None);
        // Move the start time into the future, so that it cannot be confused with that of a new `Wait`.
        first.since += Duration::from_secs(60);
        let since = first.since;
        let still = Wait::new(text(), 7, Some(first));
        assert_eq!(still.since, since);
        let moved = Wait::new(text(), 8, Some(still));
        assert_ne!(moved.since, since);
    }

    #[test]
    fn an_undo_is_told_against_what_was_sent() {
        let job = |id, undone_job_id, moved| Job {
            id,
            undone_job_id,
            moved,
            ..Job::default()
        };
        let mut jobs = [job(9, 7, 4), job(8, 7, 1), job(7, 0, 10), job(6, 5, 3)];
        assert_eq!(sent(&jobs, &jobs[0]), Some(9));
        assert_eq!(sent(&jobs, &jobs[1]), Some(10));
        assert_eq!(sent(&jobs, &jobs[3]), None, "that job is forgotten");
        jobs[2].to = Some(Target::exchange("failed").into());
        assert_eq!(sent(&jobs, &jobs[0]), None);
    }

    #[test]
    fn what_was_left_says_why() {
        let job = |kind: JobKind| Job {
            queue: "late".to_owned(),
            kind: kind.into(),
            ..Job::default()
        };
        let text = left(&job(JobKind::Redrive), 2);
        assert!(text.starts_with("2 dead letters left in `late`"), "{text}");
        assert!(text.contains("ticketrail lease list late\n"), "{text}");
        let mut to_exchange = job(JobKind::Redrive);
        to_exchange.to = Some(Target::exchange("failed").into());
        let text = left(&to_exchange, 2);
        let why = "in `late`: exchange `failed` has no queue for them, or";
        assert!(text.contains(why), "{text}");
        let text = left(&job(JobKind::Undo), 2);
        assert!(text.ends_with("delivered or removed since"), "{text}");
    }
}
