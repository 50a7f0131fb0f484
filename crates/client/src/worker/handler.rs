//! One call of a handler, and the settlement that follows from it.

use std::any::Any;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::FutureExt;
use ticketrail_api::v1::SettleOutcome;
use ticketrail_api::v1::settle_with_output_request::Output as Stored;
use tokio::time::{Instant, timeout};

use super::backoff::FailureBackoff;
use super::failure_log::{Answer, Failed, FailureLog};
use super::key_order::Turn;
use super::output::Success;
use super::{Failure, Handling, Job, JobReport, Output, output};
use crate::client::Client;
use crate::consumer::JobLease;
use crate::data::convert::millis;
use crate::data::delivery::Delivery;
use crate::data::settlement::Settlement;
use crate::error::Error;
use crate::publish::{Publication, Published};

/// The application's handler function, with the state that its invocations share.
pub(super) struct Handler<H> {
    client: Client,
    function: H,
    pub(super) handling: Handling,
    /// How many calls have begun. Counted only with `max_jobs`.
    calls: AtomicU64,
    backoff: Option<Mutex<FailureBackoff>>,
}

/// The result of one invocation of the handler.
#[derive(Default)]
struct Ended {
    /// The handler succeeded while it had the lease.
    is_acknowledged: bool,
    failure: Option<Failure>,
    /// The pending answer to the settlement. An ack has one only if its queue keeps results, or if the worker reports its jobs.
    answer: Option<Answer>,
}

/// Writes the log lines about one job.
pub(super) struct JobLog {
    log: FailureLog,
    queue: Arc<str>,
    message_id: u64,
    delivery_count: u32,
}

impl<H, F, O> Handler<H>
where
    H: Fn(Job) -> F + Send + Sync,
    F: Future<Output = Result<O, Failure>> + Send,
    O: Output,
{
    pub(super) fn new(client: Client, function: H, handling: Handling) -> Self {
        let backoff = handling.failure_backoff.as_ref();
        let backoff =
            backoff.map(|(messages, waits)| Mutex::new(FailureBackoff::new(*messages, waits)));
        Self {
            client,
            function,
            handling,
            calls: AtomicU64::new(0),
            backoff,
        }
    }

    pub(super) fn backoff(&self) -> Option<MutexGuard<'_, FailureBackoff>> {
        let locked = self.backoff.as_ref()?.lock();
        Some(locked.expect("nothing panics while it holds this lock"))
    }

    /// Processes one delivery. `turn`, if given, keeps other handlers off the delivery's key meanwhile. Returns whether the handler was called.
    pub(super) async fn work(
        self: Arc<Self>,
        delivery: Delivery,
        mut lease: JobLease,
        log: JobLog,
        turn: Option<Turn>,
    ) -> bool {
        if let Some(turn) = &turn
            && !lease.is_current(turn.is_in_doubt()).await
        {
            lease.skip();
            return false;
        }
        if delivery.was_cancelled() {
            lease.discard().await;
            return false;
        }
        let is_last = |max| self.calls.fetch_add(1, Ordering::Relaxed) + 1 == max;
        if self.handling.max_jobs.is_some_and(is_last) {
            lease.shared().stop();
        }
        let reporter = self.handling.reporter.as_ref();
        lease.always_sends = reporter.is_some();
        let (message_id, delivery_count, begun) = (log.message_id, log.delivery_count, lease.begun);
        let ended = self.call(delivery, lease, log).await;
        let starts_backoff = self.update_backoff(message_id, begun, ended.failure.as_ref());
        // Keep the key busy until the settlement is answered. Until then, the cluster could still confirm a later lease of the key
        // that this settlement is about to end.
        if let Some(answer) = ended.answer
            && (turn.is_some() || reporter.is_some())
        {
            let settled = answer
                .await
                .unwrap_or_else(|_| Err(Error::closed("consumer")));
            let is_lost = !matches!(
                settled.as_ref().map(|settled| settled.outcome),
                Ok(SettleOutcome::Ok | SettleOutcome::AlreadySettled)
            );
            if let Some(reporter) = reporter {
                let report = JobReport {
                    message_id,
                    delivery_count,
                    failure: ended.failure,
                    settled,
                    starts_backoff,
                };
                reporter(report).await;
            }
            if is_lost {
                return true;
            }
        }
        if let Some(turn) = turn
            && ended.is_acknowledged
        {
            turn.acknowledged();
        }
        true
    }

    /// Returns whether this failure starts the backoff.
    fn update_backoff(&self, message_id: u64, begun: Instant, failure: Option<&Failure>) -> bool {
        let Some(mut backoff) = self.backoff() else {
            return false;
        };
        if let Some(Settlement::Nack(_)) = failure.map(Failure::settlement) {
            return backoff.failed(message_id, begun, Instant::now());
        }
        backoff.succeeded();
        false
    }

    /// Calls the handler, and settles the delivery by its result.
    async fn call(&self, delivery: Delivery, mut lease: JobLease, log: JobLog) -> Ended {
        let job = Job::new(delivery, &lease);
        // The async block also covers a handler that panics before it returns its future.
        let called = async { (self.function)(job).await.map(O::success) };
        let called = AssertUnwindSafe(called).catch_unwind();
        let job_timeout = self.handling.job_timeout;
        let ended = tokio::select! {
            biased;
            ended = timeout(job_timeout, called) => ended,
            true = lease.is_revoked(self.handling.revoked_timeout) => {
                log.revoked();
                let answer = lease.answered().shared();
                lease.settle(Settlement::Release, "", false);
                return Ended::failed(Failure::not_now("the lease was ended", Duration::ZERO), answer);
            }
        };
        let ended = ended.unwrap_or_else(|_| {
            let why = format!("it did not end within {job_timeout:?} (`job_timeout`)");
            Ok(Err(Failure::without_location(why)))
        });
        match ended {
            Ok(Ok(Success::Ack(result))) => {
                let result = result.filter(|_| lease.keeps_result);
                // Outputs travel beside the stream and could overtake an ack, so the next message of its key waits for the answer.
                let is_watched = lease.keeps_result || self.handling.reporter.is_some();
                let answer = is_watched.then(|| lease.answered().shared());
                let result = result.map(|result| Stored::Result(*result));
                let is_acknowledged = lease.settle_with(Settlement::Ack, "", false, result);
                log.handled(is_acknowledged);
                Ended {
                    is_acknowledged,
                    failure: None,
                    answer,
                }
            }
            // Boxed, so that the task of a plain handler stays small.
            Ok(Ok(Success::Publish(output))) => Box::pin(self.commit(output, lease, log)).await,
            Ok(Err(failure)) => fail(failure, false, lease, log),
            Err(panic) => {
                let failure = Failure::without_location(text_of(&*panic).to_owned());
                fail(failure, true, lease, log)
            }
        }
    }

    /// Publishes the output and acknowledges the delivery.
    async fn commit(&self, output: Vec<Publication>, lease: JobLease, log: JobLog) -> Ended {
        lease.begin_transaction();
        let committed = output::commit(&self.client, &log.queue, lease.receipt(), output).await;
        let error = match committed {
            Ok(published) => {
                log.committed(&published);
                lease.end_transaction(Ok(SettleOutcome::Ok));
                return Ended {
                    is_acknowledged: true,
                    ..Ended::default()
                };
            }
            Err(error) => error,
        };
        if error.refused_settlements().is_empty() {
            let failure = Failure::without_location(error.to_string());
            return fail(failure, false, lease, log);
        }
        log.output_dropped(&error);
        lease.end_transaction(match error.is_outcome_unknown() {
            true => Err(error),
            false => Ok(SettleOutcome::LeaseLost),
        });
        Ended::default()
    }
}

fn fail(failure: Failure, panicked: bool, mut lease: JobLease, log: JobLog) -> Ended {
    let reason = match panicked {
        true => format!("panic: {failure}"),
        false => failure.chain(),
    };
    let (settlement, answer) = (failure.settlement(), lease.answered().shared());
    let has_traceback = lease.keeps_result && settlement.is_failure();
    let traceback = has_traceback.then(|| Stored::Traceback(failure.traceback(&reason)));
    let is_settled = lease.settle_with(settlement, &reason, panicked, traceback);
    match settlement {
        Settlement::ReleaseAfter(delay) => log.postponed(&failure, delay, is_settled),
        _ => log.failed(&failure, panicked, is_settled, answer.clone()),
    }
    Ended::failed(failure, answer)
}

impl Ended {
    fn failed(failure: Failure, answer: Answer) -> Self {
        Self {
            is_acknowledged: false,
            failure: Some(failure),
            answer: Some(answer),
        }
    }
}

impl JobLog {
    pub(super) fn new(log: FailureLog, queue: Arc<str>, delivery: &Delivery) -> Self {
        Self {
            log,
            queue,
            message_id: delivery.message_id(),
            delivery_count: delivery.delivery_count(),
        }
    }

    pub(super) fn span(&self) -> tracing::Span {
        let (message_id, delivery_count) = (self.message_id, self.delivery_count);
        tracing::debug_span!("job", queue = &*self.queue, message_id, delivery_count)
    }

    fn handled(&self, is_settled: bool) {
        let (queue, message_id) = (&*self.queue, self.message_id);
        match is_settled {
            true => tracing::trace!(queue, message_id, "handled"),
            false => tracing::warn!(
                queue,
                message_id,
                "handled after the lease was lost: the result applies if no other consumer received the message"
            ),
        }
    }

    fn committed(&self, published: &[Published]) {
        let (queue, message_id) = (&*self.queue, self.message_id);
        // Warn about outputs that deduplication dropped. A retried transaction also reports duplicates, but with `queues` above 0.
        for dropped in published
            .iter()
            .filter(|one| one.duplicate && one.queues == 0)
        {
            let duplicate_of = dropped.message_id;
            tracing::warn!(
                queue,
                message_id,
                duplicate_of,
                "a result is not stored: it has the `deduplication_id` of an earlier message"
            );
        }
        self.handled(true);
    }

    fn revoked(&self) {
        let (queue, message_id) = (&*self.queue, self.message_id);
        tracing::warn!(
            queue,
            message_id,
            "the lease was ended, and the handler still runs: it is dropped"
        );
    }

    fn output_dropped(&self, error: &Error) {
        let (queue, message_id) = (&*self.queue, self.message_id);
        tracing::warn!(queue, message_id, %error, "handled after the lease was lost: the output is dropped");
    }

    fn postponed(&self, failure: &Failure, delay: Duration, is_settled: bool) {
        tracing::debug!(
            queue = &*self.queue,
            message_id = self.message_id,
            why = failure.chain(),
            delay_ms = millis(delay),
            lease_lost = !is_settled,
            "not now"
        );
    }

    fn failed(self, failure: &Failure, panicked: bool, is_settled: bool, answer: Answer) {
        self.log.add(Failed {
            queue: self.queue,
            message_id: self.message_id,
            delivery_count: self.delivery_count,
            answer,
            at: Instant::now(),
            reason: failure.chain(),
            location: failure.location(),
            panicked,
            settlement: is_settled.then(|| failure.settlement()),
        });
    }
}

/// The message of a panic, if its payload is a string.
fn text_of(panic: &(dyn Any + Send)) -> &str {
    let literal = panic.downcast_ref::<&str>().copied();
    let text = || panic.downcast_ref::<String>().map(String::as_str);
    literal.or_else(text).unwrap_or("not text")
}
