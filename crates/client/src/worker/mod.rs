//! The worker: a background task that takes deliveries, calls a handler with each and settles it, and the handle that controls the task.

mod backoff;
mod builder;
mod cut_log;
mod dispatcher;
mod failure;
mod failure_log;
mod handler;
mod job;
mod key_order;
mod output;
mod report;

use std::fmt;
use std::future::Future;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{JoinHandle, JoinSet};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use crate::client::Client;
use crate::consumer::{ConsumedQueue, Consumer, ConsumerHealth, Shared, WorkSummary};
use crate::error::{Error, Result};
use dispatcher::Dispatcher;
pub use failure::Failure;
use failure_log::FailureLog;
pub use job::Job;
use output::Output;
pub use report::JobReport;
use report::Reporter;

/// Calls a handler with each delivery of a queue, up to `concurrency` at a time, and settles the delivery by what it returns.
///
/// ```no_run
/// use std::time::Duration;
/// use ticketrail_client::{Client, Failure};
///
/// # async fn send_mail(_: &[u8]) -> std::io::Result<()> { Ok(()) }
/// # async fn example(client: Client) -> ticketrail_client::Result<()> {
/// let mut worker = client
///     .consumer("mail")
///     .concurrency(16)
///     .handle(|job| async move {
///         let address = job.text().map_err(Failure::reject)?;
///         send_mail(address.as_bytes())
///             .await
///             .map_err(|error| Failure::retry_after(error, Duration::from_secs(60)))?;
///         Ok(())
///     })
///     .await?;
/// let summary = worker.run_until(tokio::signal::ctrl_c()).await?;
/// println!("{} mails sent", summary.acknowledged);
/// # Ok(())
/// # }
/// ```
///
/// | the handler | its message |
/// | --- | --- |
/// | returns `Ok(())` | is acknowledged |
/// | returns `Err` | is nacked, and returns to its old place, after the queue's backoff or the [`Failure`]'s own delay; or is dead-lettered if the `Failure` says so |
/// | returns [`Failure::not_now`] | is redelivered after the delay, and is not counted |
/// | panics | is nacked; the worker continues |
/// | works longer than a lease | stays leased: the lease is extended every third of its length |
/// | works longer than [`job_timeout`](crate::ConsumerBuilder::job_timeout), an hour | is nacked, and the handler is cancelled |
/// | still runs when the drain timeout expires | is released without using up a delivery, and the handler is cancelled |
/// | loses its lease | is redelivered; [`Job::lease_lost`] notifies the handler. If it still returns `Ok` or rejects before somebody else got the message, that takes effect |
/// | works on a message that somebody cancels | is deleted unless the handler returns `Ok`; [`Job::cancel_requested`] notifies the handler. A handler that has not begun is not called |
/// | still runs [2 s](crate::ConsumerBuilder::revoked_timeout) after `ticketrail lease end` took its message | is redelivered, and the handler is cancelled |
///
/// The text of an error or a panic goes to the cluster as the reason of the failure: see [`Delivery::failures`](crate::Delivery::failures).
///
/// Each call runs in a task of its own, so that a panic affects no other call, unless the program is built with `panic = "abort"`. Move blocking work
/// to `tokio::task::spawn_blocking`. A settlement is not waited for: the next delivery is taken as soon as a handler has ended, and settlements are
/// batched. Their outcomes are in the [`summary`](Worker::summary).
///
/// Delivery is at least once: a handler must be idempotent. It may see a message again, especially after it lost a lease or the process died.
///
/// Messages with the same [ordering key](crate::Message::group_key) are handled sequentially, at any concurrency. A worker of
/// [`transform`](crate::ConsumerBuilder::transform) publishes what its handler returns, together with the ack.
///
/// # Stopping
///
/// [`drain`](Worker::drain) and [`run_until`](Worker::run_until) stop new deliveries, release unstarted messages without counting their deliveries,
/// let running handlers finish within [`drain_timeout`](crate::ConsumerBuilder::drain_timeout), settle, and end the session. A worker that is dropped
/// does the same in the background, if the runtime lives long enough. If the process dies, its leases last for the session's grace period.
///
/// With [`max_jobs`](crate::ConsumerBuilder::max_jobs) or [`idle_timeout`](crate::ConsumerBuilder::idle_timeout), a worker also ends by itself.
///
/// A process is asked to exit by Ctrl-C at a terminal, and by SIGTERM from Kubernetes, systemd or Docker. SIGTERM immediately terminates a process
/// that does not handle it. Drain at both, as the example `work` does.
pub struct Worker {
    stop: CancellationToken,
    shared: Arc<Shared>,
    queue: ConsumedQueue,
    state: State,
}

/// How handlers are called.
struct Handling {
    /// The maximum number of handlers that run at a time.
    concurrency: usize,
    /// How long each handler may run.
    job_timeout: Duration,
    /// How long the running handlers may take to end when the worker stops.
    drain_timeout: Duration,
    /// The worker may hold several messages of a key, and must keep their order itself.
    orders_keys: bool,
    /// How long a handler may keep running after an operator has revoked its message's lease.
    revoked_timeout: Duration,
    max_jobs: Option<u64>,
    idle_timeout: Option<Duration>,
    /// The number of failed messages that starts the backoff, and the range of its waits.
    failure_backoff: Option<(u32, RangeInclusive<Duration>)>,
    reporter: Option<Reporter>,
}

#[derive(Debug)]
enum State {
    Running(JoinHandle<Result<()>>),
    Ended(Result<()>),
}

impl Worker {
    fn start<H, F, O>(client: Client, consumer: Consumer, handling: Handling, handler: H) -> Self
    where
        H: Fn(Job) -> F + Send + Sync + 'static,
        F: Future<Output = Result<O, Failure>> + Send + 'static,
        O: Output,
    {
        let stop = CancellationToken::new();
        let shared = consumer.shared().clone();
        let queue = consumer.queue();
        let span = tracing::debug_span!("worker", queue = queue.name());
        let mut cuts = JoinSet::new();
        if let Some(name) = shared.group() {
            let group = client.group(queue.name(), name);
            cuts.spawn(cut_log::follow(group).instrument(span.clone()));
        }
        let (log, writing) = FailureLog::new(shared.group().map(Arc::from));
        let working = Dispatcher::new(client, consumer, log, handling, handler).run(stop.clone());
        let task = async move {
            let (result, ()) = tokio::join!(working, writing);
            cuts.shutdown().await;
            result
        };
        let task = tokio::spawn(task.instrument(span));
        let state = State::Running(task);
        Self {
            stop,
            shared,
            queue,
            state,
        }
    }

    /// The worker's queue. Publishers need the name from here if the queue is [exclusive](crate::ConsumerBuilder::exclusive).
    pub fn queue(&self) -> ConsumedQueue {
        self.queue.clone()
    }

    /// A handle for a health check. It can be used while another task waits in [`run_until`](Worker::run_until).
    pub fn health(&self) -> ConsumerHealth {
        self.shared.health()
    }

    /// The counts of the worker's jobs so far.
    pub fn summary(&self) -> WorkSummary {
        self.shared.summary()
    }

    /// Works until `stop` resolves, whatever its output, or until nothing more can be consumed; then drains.
    ///
    /// Cancelling this future does not stop the worker, and this method may be called again.
    ///
    /// # Errors
    ///
    /// The error that ended the worker early, returned after its handlers have ended: `QUEUE_NOT_FOUND` if the queue was deleted,
    /// or an error because no node answered for [`give_up_after`](crate::ConsumerBuilder::give_up_after), if you set that.
    /// The call also fails if the drain could not be finished, with `CLOSED` if no node answered in time.
    /// [`summary`](Worker::summary) still reports the work that was done.
    pub async fn run_until(&mut self, stop: impl Future) -> Result<WorkSummary> {
        tokio::select! {
            _ = stop => {}
            _ = self.ended() => {}
        }
        self.drain().await
    }

    /// Stops the worker and waits until all jobs are settled, for at most [`drain_timeout`](crate::ConsumerBuilder::drain_timeout) plus 11 s.
    ///
    /// Cancelling this future does not cancel the drain.
    ///
    /// # Errors
    ///
    /// As [`run_until`](Worker::run_until). An unanswered settlement is not by itself an error: check
    /// [`unanswered`](WorkSummary::unanswered).
    pub async fn drain(&mut self) -> Result<WorkSummary> {
        self.stop.cancel();
        self.ended().await?;
        Ok(self.summary())
    }

    async fn ended(&mut self) -> Result<()> {
        let result = match &mut self.state {
            State::Running(task) => task.await.unwrap_or_else(|_| Err(Error::closed("worker"))),
            State::Ended(result) => return result.clone(),
        };
        self.state = State::Ended(result.clone());
        result
    }
}

impl fmt::Debug for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shared.describe("Worker", f)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}
