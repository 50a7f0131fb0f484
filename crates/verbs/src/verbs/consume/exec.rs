//! Handing messages to a command, and settling each by how it ends.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ticketrail_client::{CancellationToken, Consumer, Leased, Settlement};
use ticketrail_views::text::units::{plural, show_duration};
use tokio::process::Command;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};

use super::super::receive::is_settled;
use super::command::{Commands, Ended, allow_files_for};
use super::key_order::KeyOrder;
use super::start_backoff::StartBackoff;
use super::{all_in_time, give_back, variables};
use crate::args::{Consume, Global};
use crate::failure::{Failure, Result};
use crate::queues::fate::{Failed, Fates};
use crate::queues::source::Source;
use crate::show::output::is_reader_gone;
use crate::show::remark;

/// The exit code with which a command says that a message is hopeless: EX_DATAERR of sysexits.h.
const EXIT_REJECT: i32 = 65;
/// The exit code with which a command postpones a message, if that is enabled: EX_TEMPFAIL.
const EXIT_NOT_NOW: i32 = 75;
/// The exit codes with which the shell says that there is no such command, or that it cannot be run.
const EXIT_NO_COMMAND: RangeInclusive<i32> = 126..=127;

/// Works through a queue with a command.
pub(super) struct Work<'a> {
    args: &'a Consume,
    worker: Arc<Worker>,
    /// Commands, until their messages are settled.
    running: JoinSet<Result<Done>>,
    keys: KeyOrder,
    pace: StartBackoff,
    /// How many messages were taken.
    seen: u64,
    lost: u64,
}

/// The result of processing a message.
struct Done {
    message_id: u64,
    key: Option<String>,
    is_acknowledged: bool,
    began: Instant,
    /// Whether the command is healthy: it succeeded, or rejected the message.
    is_well: bool,
    /// Whether the message was settled while its lease was valid.
    is_settled: bool,
}

impl<'a> Work<'a> {
    pub(super) fn new(
        global: &Global,
        args: &'a Consume,
        command: &str,
        commands: Commands,
        fates: Fates,
        keys: KeyOrder,
    ) -> Self {
        allow_files_for(args.jobs);
        let limit = match args.job_timeout.is_zero() {
            true => Duration::MAX,
            false => args.job_timeout,
        };
        let worker = Worker {
            command: command.to_owned(),
            global: global.clone(),
            with_secret: args.exec_login,
            source: super::source(args),
            limit,
            retry_after: args.retry_after,
            not_now: args.not_now,
            commands,
            fates,
            has_run: AtomicBool::new(false),
        };
        Self {
            args,
            worker: Arc::new(worker),
            running: JoinSet::new(),
            keys,
            pace: StartBackoff::default(),
            seen: 0,
            lost: 0,
        }
    }

    /// Returns how many messages were processed.
    pub(super) async fn run(
        mut self,
        mut consumer: Consumer,
        stop: &CancellationToken,
    ) -> Result<u64> {
        let taken = self.take(&mut consumer, stop).await;
        // Messages that were not started are released at once, however long the others take.
        consumer.stop();
        let waiting = self.keys.take_waiting();
        let (_, ended) = tokio::join!(give_back(waiting.into_iter()), self.all_ended(stop));
        let closed = consumer.close().await;
        let is_unread = |result: &Result| matches!(result, Err(Failure::BrokenPipe));
        if is_unread(&taken) || is_unread(&ended) {
            let back = "unfinished messages were released, without using up a delivery";
            remark(&format!("stopped: the reader closed the output; {back}"));
        }
        taken?;
        ended?;
        closed?;
        all_in_time(self.lost)?;
        Ok(self.seen)
    }

    async fn take(&mut self, consumer: &mut Consumer, stop: &CancellationToken) -> Result {
        while self.args.count.is_none_or(|count| self.seen < count) {
            let now = Instant::now();
            let is_free = self.running.len() < usize::from(self.args.jobs);
            let wait = self.pace.next(now).filter(|_| is_free);
            let takes = is_free && wait.is_none();
            let idle = self.args.idle;
            let idle = idle.filter(|_| takes && self.running.is_empty());
            tokio::select! {
                delivery = self.keys.next(consumer), if takes => match delivery {
                    Some(delivery) => {
                        self.seen += 1;
                        self.begin(delivery?).await?;
                    }
                    None => return Ok(()),
                },
                Some(ended) = self.running.join_next(), if !self.running.is_empty() => {
                    self.note(ended)?;
                }
                () = sleep_until(wait.unwrap_or(now)), if wait.is_some() => {}
                () = sleep(idle.unwrap_or_default()), if idle.is_some() => return Ok(()),
                () = stop.cancelled() => return Ok(()),
            }
        }
        Ok(())
    }

    async fn begin(&mut self, delivery: Leased) -> Result {
        if is_reader_gone() {
            return Err(unread(delivery).await);
        }
        self.pace.begun(Instant::now());
        let worker = Arc::clone(&self.worker);
        self.running
            .spawn(async move { worker.work(delivery).await });
        Ok(())
    }

    fn note(&mut self, ended: Result<Result<Done>, JoinError>) -> Result {
        let done = ended.map_err(|error| Failure::local("a command", error))??;
        self.lost += u64::from(!done.is_settled);
        if let Some(key) = done.key {
            self.keys.ended(key, done.is_acknowledged);
        }
        if done.is_well {
            self.pace.succeeded();
        } else if self
            .pace
            .failed(done.message_id, done.began, Instant::now())
        {
            remark(&StartBackoff::told());
        }
        Ok(())
    }

    /// Waits for the running commands, and returns the first error.
    async fn all_ended(&mut self, stop: &CancellationToken) -> Result {
        let mut result = Ok(());
        let mut is_told = false;
        while !self.running.is_empty() {
            tokio::select! {
                Some(ended) = self.running.join_next() => result = result.and(self.note(ended)),
                () = stop.cancelled(), if !is_told => {
                    is_told = true;
                    let running = self.running.len() as u64;
                    remark(&format!(
                        "stopping: {running} command{} may end first; a second Ctrl-C or SIGTERM kills what runs",
                        plural(running)
                    ));
                }
            }
        }
        result
    }
}

/// The settings and state shared by all messages.
struct Worker {
    command: String,
    global: Global,
    /// Commands get the token or the password itself.
    with_secret: bool,
    source: Source,
    /// How long the command may take.
    limit: Duration,
    /// The retry delay after a failed command, if it overrides the queue's.
    retry_after: Option<Duration>,
    /// The delay of a message whose command says "not now", if that is enabled.
    not_now: Option<Duration>,
    commands: Commands,
    fates: Fates,
    /// Whether the command has worked once, which proves that it can be run.
    has_run: AtomicBool,
}

impl Worker {
    /// Runs the command with the body as its input, and settles by how it ends.
    async fn work(&self, delivery: Leased) -> Result<Done> {
        let began = Instant::now();
        let command = self.command_for(&delivery);
        let ran = match self
            .commands
            .run(command, delivery.body(), self.limit)
            .await
        {
            Ok(ran) => ran,
            Err(error) => return Err(self.cannot_run(delivery, &error.to_string()).await),
        };
        let ended = ran.ended;
        if matches!(ended, Ended::Code(code) if self.is_missing(code)) {
            return Err(self.cannot_run(delivery, &format!("it {ended}")).await);
        }
        if let (Ended::Code(EXIT_NOT_NOW), Some(delay)) = (ended, self.not_now) {
            return postpone(delivery, delay, began).await;
        }
        let (message_id, delivery_count) = (delivery.message_id(), delivery.delivery_count());
        let key = delivery.group_key().map(str::to_owned);
        let (failed, settling) = match ended {
            Ended::Code(0) => {
                self.has_run.store(true, Ordering::Relaxed);
                (None, delivery.ack())
            }
            Ended::Code(EXIT_REJECT) => (
                Some(Failed::Rejected),
                delivery.reject_because(ran.reason()),
            ),
            // The command most likely failed because the reader of its output is gone.
            Ended::Code(_) | Ended::BySignal | Ended::OutputLost if is_reader_gone() => {
                return Err(unread(delivery).await);
            }
            _ => {
                let nack = Settlement::Nack(self.retry_after);
                let settling = delivery.settle_because(nack, ran.reason());
                (Some(Failed::Nacked { delivery_count }), settling)
            }
        };
        let is_settled = is_settled(settling.await?);
        if let Some(failed) = failed {
            let fate = match is_settled {
                true => self.fates.given_up(failed, Some(key.is_some())).await,
                false => Some("its lease had already ended".to_owned()),
            };
            let fate = fate.as_deref().unwrap_or("will be retried");
            remark(&format!(
                "message {message_id}, delivery {delivery_count}: the command {ended}; {fate}"
            ));
        }
        Ok(Done {
            message_id,
            key,
            is_acknowledged: is_settled && failed.is_none(),
            began,
            is_well: !matches!(failed, Some(Failed::Nacked { .. })),
            is_settled,
        })
    }

    /// Whether the exit code means that the command does not exist. One that has worked before may exit with any code.
    fn is_missing(&self, code: i32) -> bool {
        EXIT_NO_COMMAND.contains(&code) && !self.has_run.load(Ordering::Relaxed)
    }

    /// A mistyped command is no fault of the message: it would use up the deliveries of the whole queue.
    async fn cannot_run(&self, delivery: Leased, why: &str) -> Failure {
        let (command, id) = (&self.command, delivery.message_id());
        match delivery.release().await {
            Ok(_) => Failure::Local(format!(
                "`{command}` cannot be run: {why}; message {id} was released, without using up a delivery"
            )),
            Err(error) => error.into(),
        }
    }

    fn command_for(&self, delivery: &Leased) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", self.command.as_str()]);
        variables::set(
            &mut command,
            &self.global,
            self.with_secret,
            &self.source,
            delivery,
        );
        command
    }
}

/// Postpones a message that the command cannot process yet.
async fn postpone(delivery: Leased, delay: Duration, began: Instant) -> Result<Done> {
    let message_id = delivery.message_id();
    let key = delivery.group_key().map(str::to_owned);
    let is_settled = is_settled(delivery.release_after(delay).await?);
    let fate = match is_settled {
        true => format!(
            "it is delivered again in {}, without using up a delivery",
            show_duration(delay)
        ),
        false => "its lease had already ended".to_owned(),
    };
    remark(&format!(
        "message {message_id}: the command says not now; {fate}"
    ));
    Ok(Done {
        message_id,
        key,
        is_acknowledged: false,
        began,
        is_well: true,
        is_settled,
    })
}

/// Releases the message without counting the delivery: a command whose output has no reader fails on any message.
async fn unread(delivery: Leased) -> Failure {
    match delivery.release().await {
        Ok(_) => Failure::BrokenPipe,
        Err(error) => error.into(),
    }
}
