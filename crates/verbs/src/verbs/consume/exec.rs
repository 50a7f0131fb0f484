//! `consume --exec`: a handler for the library's worker that runs a command, and the remarks on what became of its messages.

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use ticketrail_client::{
    CancellationToken, ConsumerBuilder, Error, Failure as JobFailure, FateKind, Job, JobReport,
    JobResult, Settled, Worker,
};
use ticketrail_views::text::units::{plural, show_duration};
use tokio::process::Command;
use tokio::sync::SetOnce;

use super::super::receive::{is_settled, result_of};
use super::command::{Commands, Ended, Ran, Task, allow_files_for};
use super::{all_in_time, variables};
use crate::args::{Consume, Global};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::fate::Whereabouts;
use crate::queues::source::Source;
use crate::show::output::is_reader_gone;
use crate::show::remark;

/// The exit code with which a command says that a message is hopeless: EX_DATAERR of sysexits.h.
const EXIT_REJECT: i32 = 65;
/// The exit code with which a command postpones a message, if that is enabled: EX_TEMPFAIL.
const EXIT_NOT_NOW: i32 = 75;
/// The exit codes with which the shell says that there is no such command, or that it cannot be run.
const EXIT_NO_COMMAND: RangeInclusive<i32> = 126..=127;
/// The number of messages that must fail in a row before further commands wait.
const BACKOFF_AFTER: u32 = 3;
/// The initial and the maximum pause before the next command, after `BACKOFF_AFTER` failures in a row.
const BACKOFF_WAITS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(60);

/// The settings and state shared by all messages.
pub(super) struct Exec {
    command: String,
    global: Global,
    /// Whether the token or password itself is passed to commands in their environment (`--exec-login`).
    with_secret: bool,
    /// How long the command may take.
    limit: Duration,
    /// The retry delay after a failed command, if it overrides the queue's.
    retry_after: Option<Duration>,
    /// The delay of a message whose command says "not now", if that is enabled.
    not_now: Option<Duration>,
    commands: Commands,
    whereabouts: Whereabouts,
    /// Set by [`Exec::run`]. Commands wait for it, so the remarks on the queue come before their output.
    source: SetOnce<Source>,
    /// Cancelled when no further command may begin: by a signal, or after an error.
    ending: CancellationToken,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// The number of commands that were started.
    started: u64,
    /// The number of jobs that are not reported yet.
    running: u64,
    /// Whether the command has worked once, which proves that it can be run.
    has_worked: bool,
    /// The first reason why commands cannot be run.
    fatal: Option<Failure>,
    /// The first error of a settlement.
    unsettled: Option<Error>,
}

impl Exec {
    pub(super) fn new(
        context: &Context,
        args: &Consume,
        command: &str,
        commands: Commands,
        stop: &CancellationToken,
    ) -> Arc<Self> {
        Arc::new(Self {
            command: command.to_owned(),
            global: context.global.clone(),
            with_secret: args.exec_login,
            limit: match args.job_timeout.is_zero() {
                true => Duration::MAX,
                false => args.job_timeout,
            },
            retry_after: args.retry_after,
            not_now: args.not_now,
            commands,
            whereabouts: Whereabouts::new(&context.client),
            source: SetOnce::new(),
            ending: stop.child_token(),
            progress: Mutex::default(),
        })
    }

    pub(super) async fn start(
        self: &Arc<Self>,
        consumer: ConsumerBuilder,
        args: &Consume,
    ) -> Result<Worker, Error> {
        allow_files_for(args.jobs);
        let (handler, reporter) = (Arc::clone(self), Arc::clone(self));
        consumer
            .concurrency(args.jobs.into())
            .max_jobs(args.count.unwrap_or(u64::MAX))
            .idle_timeout(args.idle.unwrap_or(Duration::MAX))
            .failure_backoff(BACKOFF_AFTER, BACKOFF_WAITS)
            // Disable the worker's timeouts: they drop the handler, which would leave child processes running. `Commands` enforces the limit.
            .job_timeout(Duration::MAX)
            .drain_timeout(Duration::MAX)
            .revoked_timeout(Duration::MAX)
            .handle_with_result_and_report(
                move |job| Arc::clone(&handler).handle(job),
                move |report| Arc::clone(&reporter).report(report),
            )
            .await
    }

    /// Lets the commands begin, and waits for the worker's end. Returns how many messages were processed.
    pub(super) async fn run(
        &self,
        mut worker: Worker,
        source: Source,
        stop: &CancellationToken,
    ) -> Result<u64> {
        // This cannot fail, because only this call sets the source.
        let _ = self.source.set(source);
        let ended = match stop
            .run_until_cancelled(worker.run_until(self.ending.cancelled()))
            .await
        {
            Some(ended) => ended,
            None => {
                let running = self.progress().running;
                if running > 0 {
                    remark(&format!(
                        "stopping: {running} command{} may finish first; a second Ctrl-C or SIGTERM kills running commands",
                        plural(running)
                    ));
                }
                worker.drain().await
            }
        };
        let progress = std::mem::take(&mut *self.progress());
        match (progress.unsettled, progress.fatal) {
            // The settlement's error sets the exit code. The worker's error might claim that nothing was done.
            (Some(error), _) => {
                let cause = ended.err().filter(|cause| cause.reason() != error.reason());
                let hint = cause.map(|cause| format!("the consumer ended: {cause}"));
                Err(Failure::from(error).hints(hint))
            }
            (None, Some(Failure::BrokenPipe)) => {
                let back = "unfinished messages were released, without using up a delivery";
                remark(&format!("stopped: the reader closed the output; {back}"));
                Err(Failure::BrokenPipe)
            }
            (None, Some(failure)) => Err(failure),
            (None, None) => all_in_time(ended?.lost).map(|()| progress.started),
        }
    }

    /// Runs the command with the body as its input.
    async fn handle(self: Arc<Self>, job: Job) -> Result<Option<JobResult>, JobFailure> {
        let source = self.source.wait().await;
        self.progress().running += 1;
        if self.ending.is_cancelled() {
            return Err(release());
        }
        if is_reader_gone() {
            return Err(self.end_with(Failure::BrokenPipe));
        }
        self.progress().started += 1;
        let mut command = Command::new("sh");
        command.args(["-c", self.command.as_str()]);
        variables::set(&mut command, &self.global, self.with_secret, source, &job);
        let task = Task {
            input: job.body(),
            limit: self.limit,
            cancelled: job.cancel_requested(),
            keeps_output: job.keeps_result(),
        };
        let ran = self.commands.run(command, task).await;
        let mut ran = ran.map_err(|error| self.cannot_run(&job, &error.to_string()))?;
        let errors = std::mem::take(&mut ran.errors);
        let failure = match (ran.ended, self.not_now) {
            (Ended::Code(0), _) => {
                self.progress().has_worked = true;
                return Ok(result_of(ran.output.into()).filter(|result| !result.body.is_empty()));
            }
            // A release deletes a cancelled message, and does not count towards the backoff.
            (Ended::Cancelled, _) => JobFailure::not_now(ran, Duration::ZERO),
            (Ended::Code(code), _) if self.is_missing(code) => {
                self.cannot_run(&job, &format!("it {}", ran.ended))
            }
            (Ended::Code(EXIT_NOT_NOW), Some(delay)) => JobFailure::not_now(ran, delay),
            (Ended::Code(EXIT_REJECT), _) => JobFailure::reject(ran),
            // The command most likely failed because the reader of its output is gone, as it would on any message.
            (Ended::Code(_) | Ended::BySignal | Ended::OutputLost, _) if is_reader_gone() => {
                self.end_with(Failure::BrokenPipe)
            }
            _ => match self.retry_after {
                Some(delay) => JobFailure::retry_after(ran, delay),
                None => JobFailure::new(ran),
            },
        };
        // Always set a traceback: the library's own would name a line of this file.
        let traceback = match errors.trim().is_empty() {
            true => failure.to_string(),
            false => errors,
        };
        Err(failure.with_traceback(traceback))
    }

    async fn report(self: Arc<Self>, report: JobReport) {
        let ran = report
            .failure
            .as_ref()
            .and_then(JobFailure::downcast_ref::<Ran>);
        match (&report.settled, ran) {
            (Ok(settled), Some(ran)) => remark(&self.describe(&report, ran.ended, settled).await),
            (Ok(settled), None) => {
                if let Some(why) = &settled.output_refused {
                    let id = report.message_id;
                    remark(&format!(
                        "message {id} is done, but its result is not stored: {why}"
                    ));
                }
            }
            (Err(error), _) => {
                self.progress()
                    .unsettled
                    .get_or_insert_with(|| error.clone());
                self.ending.cancel();
            }
        }
        if report.starts_backoff {
            remark(&format!(
                "{BACKOFF_AFTER} messages in a row failed: the next one waits {}, then longer and longer, up to {}, until a command succeeds",
                show_duration(*BACKOFF_WAITS.start()),
                show_duration(*BACKOFF_WAITS.end())
            ));
        }
        self.progress().running -= 1;
    }

    /// The remark on a command that did not succeed.
    async fn describe(&self, report: &JobReport, ended: Ended, settled: &Settled) -> String {
        let (id, delivery) = (report.message_id, report.delivery_count);
        if ended == Ended::Cancelled {
            return format!("message {id} was cancelled: the command {ended}");
        }
        let not_now = self.not_now.filter(|_| ended == Ended::Code(EXIT_NOT_NOW));
        let what = match not_now {
            Some(_) => format!("message {id}: the command says not now"),
            None => format!("message {id}, delivery {delivery}: the command {ended}"),
        };
        if !is_settled(settled.outcome) {
            return format!("{what}; its lease had already ended");
        }
        if let Some(delay) = not_now.map(show_duration) {
            return format!("{what}; it is redelivered in {delay}, without using up a delivery");
        }
        let fate = settled.fate.clone().unwrap_or_default();
        if fate.kind() == FateKind::Cancelled {
            return format!("{what}; it was cancelled, and is not retried");
        }
        let place = self.whereabouts.of(self.source.wait().await, &fate).await;
        match (ended, place) {
            (Ended::Code(EXIT_REJECT), Some(place)) => format!("{what}; rejected: {place}"),
            (Ended::Code(EXIT_REJECT), None) => format!("{what}; rejected"),
            (_, Some(place)) => format!("{what}; failed permanently: {place}"),
            (_, None) if fate.kind() == FateKind::Retried => format!("{what}; will be retried"),
            (_, None) => what,
        }
    }

    /// Whether the exit code means that the command does not exist. One that has worked before may exit with any code.
    fn is_missing(&self, code: i32) -> bool {
        EXIT_NO_COMMAND.contains(&code) && !self.progress().has_worked
    }

    /// Stops the worker and releases the message. Failing it instead would let a mistyped command use up every message's delivery attempts.
    fn cannot_run(&self, job: &Job, why: &str) -> JobFailure {
        let (command, id) = (&self.command, job.message_id());
        self.end_with(Failure::Local(format!(
            "`{command}` cannot be run: {why}; message {id} was released, without using up a delivery"
        )))
    }

    /// Stops the worker, and releases the message.
    fn end_with(&self, failure: Failure) -> JobFailure {
        self.progress().fatal.get_or_insert(failure);
        self.ending.cancel();
        release()
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        let locked = self.progress.lock();
        locked.expect("nothing panics while it holds this lock")
    }
}

/// Gives a message back without using up a delivery.
fn release() -> JobFailure {
    JobFailure::not_now("the consumer stops", Duration::ZERO)
}
