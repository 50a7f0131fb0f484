//! Runs one job on the leader: reads the next dead letters, filters them, and proposes them as a step. The job's progress is kept in
//! the state, which never applies a step twice. So each turn starts by reading the state, whether or not the previous step succeeded.

use std::time::Duration;

use futures::future::join_all;
use ticketrail_core::command::{AdvanceJob, Letter, MessageAt};
use ticketrail_core::limits::MOVED_PER_COMMAND_MAX;
use ticketrail_core::{
    Command, JobId, JobPlace, JobState, JobTask, MessageId, Offset, Outcome, Peeked, Position,
    QueueId, State,
};
use ticketrail_proto::error::Problem;
use tokio::task::yield_now;
use tokio::time::Instant;

use super::rate_limiter::RateLimiter;
use crate::bodies::Bodies;
use crate::contents::filter::MessageFilter;
use crate::contents::reader::{
    Found, LOOK_MESSAGES, PeekFilter, Reader, RoutingParts, TURN_WAIT_MAX, letter,
};
use crate::log::Log;

/// How many steps of a job may be in flight at once, so that the job need not wait for a commit after each step.
const STEPS_TOGETHER: usize = 4;
/// The maximum reads of the state per step. If few letters match, the step ends early and records its progress.
const STEP_LOOKS: usize = 64;
/// The size limit for the keys and headers of a step. Further letters go into the next step.
pub(super) const STEP_BYTES_MAX: usize = 256 << 10;
/// How long to wait for a step's outcome before the job's progress is read again.
pub(super) const STEP_TIME_MAX: Duration = Duration::from_secs(10);
/// The first retry delay of a job that is blocked, usually by a full queue. It doubles with each retry.
const WAIT_MIN: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The leader's working state for one running job.
pub(super) struct Job {
    id: JobId,
    filter: MessageFilter,
    limiter: RateLimiter,
    /// The maximum number of letters sent together. It starts small after a queue was full.
    most: usize,
    /// The current backoff, while the job is blocked.
    wait: Duration,
    due: Instant,
    /// Whether an unreadable letter was logged.
    is_told: bool,
}

/// The parts of a job's state that are needed to build its next steps.
struct Plan {
    /// The queue whose dead letters the job processes, or to which an undo returns them.
    queue: QueueId,
    next: JobPlace,
    end: Offset,
    asked: RoutingParts,
    /// For an undo, the job that is being undone.
    undone: Option<JobId>,
}

#[derive(Clone, Copy)]
struct StepsOutcome {
    moved: u64,
    /// Whether all steps completed in full.
    is_whole: bool,
    /// Whether the job must back off before it continues.
    is_blocked: bool,
}

impl Plan {
    /// Reads a job's plan from the state; `None` if the job is not running.
    fn of(state: &State, id: JobId) -> Option<Self> {
        let job = state.job(id)?;
        let asked = match &job.task {
            JobTask::Redrive { to: Some(to) } => {
                let asked = RoutingParts::on_the_way_to(to, state, &job.namespace);
                let redrive = asked.fields.then_some(id);
                RoutingParts { redrive, ..asked }
            }
            _ => RoutingParts::default(),
        };
        let undone = match job.task {
            JobTask::Undo { job } => Some(job),
            _ => None,
        };
        let plan = Self {
            queue: job.queue,
            next: job.next,
            end: job.end,
            asked,
            undone,
        };
        (job.state == JobState::Running).then_some(plan)
    }
}

impl Job {
    pub(super) fn new(
        id: JobId,
        filter: MessageFilter,
        limiter: RateLimiter,
        now: Instant,
    ) -> Self {
        Self {
            id,
            filter,
            limiter,
            most: usize::MAX,
            wait: Duration::ZERO,
            due: now,
            is_told: false,
        }
    }

    /// The current state of the job's rate limiter.
    pub(super) fn limiter(&self) -> RateLimiter {
        self.limiter
    }

    /// When the job may run next.
    pub(super) fn due(&self) -> Instant {
        self.due.max(self.limiter.due())
    }

    /// Builds and submits the job's next few steps.
    pub(super) async fn turn(&mut self, log: &Log, browsed: &Bodies) {
        let plan = log.replica.with_state(|state| Plan::of(state, self.id));
        let Some(plan) = plan else {
            return;
        };
        let steps = self.steps(log, browsed, &plan).await;
        let steps: Vec<Command> = steps.into_iter().map(Command::AdvanceJob).collect();
        let deadline = Instant::now() + STEP_TIME_MAX;
        let mut answers = Vec::with_capacity(steps.len());
        for step in &steps {
            answers.push(log.submit(step, deadline));
        }
        let answers = join_all(answers).await;
        let waits = log.replica.with_state(|state| {
            let job = state.job(self.id);
            job.is_some_and(|job| job.waits_for.is_some())
        });
        // If a step stops early, the later steps are rejected, because they no longer start at the job's current position.
        let went = StepsOutcome {
            moved: answers.iter().map(moved).sum(),
            is_whole: !waits && answers.iter().all(Result::is_ok),
            is_blocked: waits || answers.first().is_none_or(Result::is_err),
        };
        for problem in answers.iter().filter_map(|answer| answer.as_ref().err()) {
            tracing::debug!(job = self.id.0, %problem, "a job was not where a step began");
        }
        self.note(went, Instant::now());
        if plan.undone.is_some() {
            // An undo parks letters again, and they may have to be forwarded to an exchange.
            log.hub.letters.parked(plan.queue);
        }
    }

    fn note(&mut self, went: StepsOutcome, now: Instant) {
        let StepsOutcome {
            moved,
            is_whole,
            is_blocked,
        } = went;
        self.limiter.note(moved, now);
        self.most = match is_whole {
            true => self.most.saturating_mul(4),
            false => usize::try_from(moved).unwrap_or(usize::MAX).max(1),
        };
        self.wait = match is_blocked {
            false => Duration::ZERO,
            true if moved > 0 => WAIT_MIN,
            true => (2 * self.wait).clamp(WAIT_MIN, WAIT_MAX),
        };
        self.due = now + self.wait;
    }

    /// The next steps, each of which begins where the one before it ends.
    async fn steps(&mut self, log: &Log, browsed: &Bodies, plan: &Plan) -> Vec<AdvanceJob> {
        let mut left = self.most.min(self.limiter.letters());
        let (mut steps, mut next) = (Vec::new(), Some(plan.next));
        while let Some(from) = next
            && left > 0
            && steps.len() < STEPS_TOGETHER
        {
            let most = left.min(MOVED_PER_COMMAND_MAX);
            let (letters, to) = match plan.undone {
                Some(job) => sent_by(log, job, from, most).await,
                None => self.read(browsed, plan, from, most).await,
            };
            if letters.is_empty() && to == Some(from) {
                break; // The disk is late.
            }
            left -= letters.len();
            next = to;
            steps.push(AdvanceJob {
                job: self.id,
                from,
                to,
                letters,
            });
        }
        steps
    }

    /// Reads the next matching dead letters. Also returns the position at which to continue.
    async fn read(
        &mut self,
        browsed: &Bodies,
        plan: &Plan,
        from: JobPlace,
        most: usize,
    ) -> (Vec<Letter>, Option<JobPlace>) {
        let filter = PeekFilter {
            states: &[],
            messages: &self.filter,
            dead_letters_only: self.filter.is_for_dead_letters(),
        };
        let queue = from.queue;
        let until = Instant::now() + TURN_WAIT_MAX;
        let reader = Reader::new(browsed, queue, filter, from.offset, STEP_LOOKS, until);
        let mut reader = reader.until(plan.end);
        let (mut letters, mut bytes, mut unreadable) = (Vec::new(), 0, None);
        while letters.len() < most && bytes < STEP_BYTES_MAX {
            let (found, read) = match reader.next().await {
                None => break,
                Some(Found::Fits(found)) => {
                    let read = reader.letter(&found, plan.asked).await;
                    (found, read)
                }
                Some(Found::Unreadable(found, why)) => (found, Err(why)),
            };
            match read {
                Ok(Some(letter)) => {
                    bytes += bytes_of(&letter);
                    letters.push(letter);
                }
                Ok(None) => {}
                Err(why) => {
                    unreadable.get_or_insert(why);
                    letters.push(left_alone(from, &found));
                }
            }
        }
        let to = reader.rest().map(|offset| JobPlace { queue, offset });
        if let Some(why) = unreadable
            && !self.is_told
        {
            self.is_told = true;
            tracing::error!(
                job = self.id.0,
                index = why.index,
                error = %why.why,
                "an operation skips dead letters that cannot be read on this node: replace its disk, then start the operation again"
            );
        }
        (letters, to)
    }
}

/// The number of dead letters that a step moved, according to its outcome.
fn moved(answer: &Result<(Position, Outcome), Problem>) -> u64 {
    match answer {
        Ok((_, Outcome::Moved { moved, .. })) => *moved,
        _ => 0,
    }
}

/// Returns the messages that a job has redriven, in any queue, and the place at which to continue.
async fn sent_by(
    log: &Log,
    job: JobId,
    from: JobPlace,
    most: usize,
) -> (Vec<Letter>, Option<JobPlace>) {
    let (mut letters, mut next) = (Vec::new(), Some(from));
    for _ in 0..STEP_LOOKS {
        let Some(place) = next.filter(|_| letters.len() < most) else {
            break;
        };
        let steps = LOOK_MESSAGES.min(most - letters.len());
        let look = |state: &State| state.redriven_by(job, place, steps);
        let (found, rest) = log.replica.with_state(look);
        letters.extend(found.into_iter().map(letter));
        next = rest;
        yield_now().await;
    }
    (letters, next)
}

/// A placeholder for an unreadable letter. No message has the id 0, so the job counts the letter and leaves it in place.
fn left_alone(from: JobPlace, found: &Peeked) -> Letter {
    letter(MessageAt {
        queue: from.queue,
        offset: found.offset,
        message: MessageId(0),
    })
}

/// The bytes that a letter's routing key, headers and fields add to a command.
pub(super) fn bytes_of(letter: &Letter) -> usize {
    let headers = letter.headers.iter();
    let headers = headers.map(|(name, value)| name.len() + value.len());
    let extra = letter.routing.iter();
    let names = extra.flat_map(|extra| extra.more_keys.iter().chain(&extra.delayed_by));
    // No field has more bytes than were read to find it.
    let fields = letter
        .fields
        .values()
        .map(|found| found.bytes_read as usize);
    letter.routing_key.len()
        + headers
            .chain(fields)
            .chain(names.map(String::len))
            .sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_that_waits_for_a_full_queue_tries_with_one_letter_and_then_with_more() {
        let start = Instant::now();
        let mut job = Job::new(
            JobId(1),
            MessageFilter::default(),
            RateLimiter::new(None, start),
            start,
        );
        let went = |moved, is_whole, is_blocked| StepsOutcome {
            moved,
            is_whole,
            is_blocked,
        };
        job.note(went(4_000, true, false), start);
        assert_eq!((job.most, job.due()), (usize::MAX, start));
        job.note(went(7, false, true), start);
        assert_eq!((job.most, job.wait), (7, WAIT_MIN));
        let mut waits = Vec::new();
        for _ in 0..7 {
            job.note(went(0, false, true), start);
            waits.push(job.wait.as_millis());
        }
        assert_eq!(waits, [100, 200, 400, 800, 1_000, 1_000, 1_000]);
        assert_eq!((job.most, job.due()), (1, start + WAIT_MAX));
        job.note(went(1, true, false), start);
        assert_eq!((job.most, job.due()), (4, start));
        // The job does not wait if a step only reached its routing limit.
        job.note(went(200, false, false), start);
        assert_eq!((job.most, job.due()), (200, start));
    }
}
