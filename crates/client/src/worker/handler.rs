//! One call of a handler, and the settlement that follows from it.

use std::any::Any;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use ticketrail_api::v1::SettleOutcome;
use tokio::time::timeout;

use super::failure_log::{Failed, FailureLog};
use super::key_order::Turn;
use super::{Failure, Job, Output, output};
use crate::client::Client;
use crate::consumer::JobLease;
use crate::data::convert::millis;
use crate::data::delivery::Delivery;
use crate::data::settlement::Settlement;
use crate::error::Error;
use crate::publish::{Publication, Published};

/// How long a handler may go on after its message was taken away. A healthy one gets to its end, or notices `Job::lease_lost`.
const REVOKED_GRACE: Duration = Duration::from_secs(2);

/// The program's function, and what its calls need.
pub(super) struct Handler<H> {
    client: Client,
    function: H,
    job_timeout: Duration,
}

/// Identifies a delivery in the log.
pub(super) struct About {
    log: FailureLog,
    queue: Arc<str>,
    message_id: u64,
    delivery_count: u32,
    has_key: bool,
}

impl<H, F, O> Handler<H>
where
    H: Fn(Job) -> F + Send + Sync,
    F: Future<Output = Result<O, Failure>> + Send,
    O: Output,
{
    pub(super) fn new(client: Client, function: H, job_timeout: Duration) -> Self {
        Self {
            client,
            function,
            job_timeout,
        }
    }

    /// Works on one delivery. With a `turn`, it keeps the order of the delivery's key.
    pub(super) async fn work(
        self: Arc<Self>,
        delivery: Delivery,
        mut lease: JobLease,
        about: About,
        turn: Option<Turn>,
    ) {
        let Some(turn) = turn else {
            self.call(delivery, lease, about).await;
            return;
        };
        if !lease.is_current(turn.is_in_doubt()).await {
            return lease.skip();
        }
        let answered = lease.answered();
        match self.call(delivery, lease, about).await {
            true => turn.acknowledged(),
            // Only after this answer does the cluster report the followers' leases correctly.
            false => drop(answered.await),
        }
    }

    /// Calls the handler. Returns whether it succeeded while it had the lease.
    async fn call(&self, delivery: Delivery, lease: JobLease, about: About) -> bool {
        let job = Job::new(delivery, lease.shared().clone());
        // The async block also covers a handler that panics before it returns its future.
        let called = async { (self.function)(job).await.map(O::publications) };
        let called = AssertUnwindSafe(called).catch_unwind();
        let job_timeout = self.job_timeout;
        let ended = tokio::select! {
            biased;
            ended = timeout(job_timeout, called) => ended,
            true = lease.is_revoked(REVOKED_GRACE) => {
                about.revoked();
                lease.settle(Settlement::Release, "", false);
                return false;
            }
        };
        let ended = ended.unwrap_or_else(|_| {
            let why = format!("it did not end within {job_timeout:?} (`job_timeout`)");
            Ok(Err(Failure::without_location(why)))
        });
        match ended {
            Ok(Ok(None)) => {
                let is_settled = lease.settle(Settlement::Ack, "", false);
                about.handled(is_settled);
                return is_settled;
            }
            // Boxed, so that the task of a plain handler stays small.
            Ok(Ok(Some(output))) => return Box::pin(self.commit(output, lease, about)).await,
            Ok(Err(failure)) => fail(&failure, lease, about),
            Err(panic) => {
                let text = text_of(&*panic);
                let reason = format!("panic: {text}");
                let is_settled = lease.settle(Settlement::Nack(None), &reason, true);
                let failure = Failure::without_location(text.to_owned());
                about.failed(&failure, true, is_settled);
            }
        }
        false
    }

    /// Publishes the output and acknowledges the delivery. Returns whether that succeeded.
    async fn commit(&self, output: Vec<Publication>, lease: JobLease, about: About) -> bool {
        lease.begin_transaction();
        let committed = output::commit(&self.client, &about.queue, lease.receipt(), output).await;
        let error = match committed {
            Ok(published) => {
                about.committed(&published);
                lease.end_transaction(Ok(SettleOutcome::Ok));
                return true;
            }
            Err(error) => error,
        };
        if error.refused_settlements().is_empty() {
            fail(&Failure::without_location(error.to_string()), lease, about);
            return false;
        }
        about.output_dropped(&error);
        lease.end_transaction(match error.is_outcome_unknown() {
            true => Err(error),
            false => Ok(SettleOutcome::LeaseLost),
        });
        false
    }
}

fn fail(failure: &Failure, lease: JobLease, about: About) {
    let settlement = failure.settlement();
    let is_settled = lease.settle(settlement, &failure.chain(), false);
    match settlement {
        Settlement::ReleaseAfter(delay) => about.postponed(failure, delay, is_settled),
        _ => about.failed(failure, false, is_settled),
    }
}

impl About {
    pub(super) fn new(log: FailureLog, queue: Arc<str>, delivery: &Delivery) -> Self {
        Self {
            log,
            queue,
            message_id: delivery.message_id(),
            delivery_count: delivery.delivery_count(),
            has_key: delivery.group_key().is_some(),
        }
    }

    pub(super) fn span(&self) -> tracing::Span {
        let Self {
            queue,
            message_id,
            delivery_count,
            ..
        } = self;
        tracing::debug_span!("job", queue = &**queue, message_id, delivery_count)
    }

    fn handled(&self, is_settled: bool) {
        let (queue, message_id) = (&*self.queue, self.message_id);
        match is_settled {
            true => tracing::trace!(queue, message_id, "handled"),
            false => tracing::warn!(
                queue,
                message_id,
                "handled after the lease was lost: it counts if nobody else got the message"
            ),
        }
    }

    fn committed(&self, published: &[Published]) {
        let (queue, message_id) = (&*self.queue, self.message_id);
        // The results of a repeated transaction have the queues that stored them.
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

    fn failed(self, failure: &Failure, panicked: bool, is_settled: bool) {
        self.log.add(Failed {
            queue: self.queue,
            message_id: self.message_id,
            delivery_count: self.delivery_count,
            has_key: self.has_key,
            reason: failure.chain(),
            location: failure.location(),
            panicked,
            settlement: is_settled.then(|| failure.settlement()),
        });
    }
}

/// What a panic says, as far as it is text.
fn text_of(panic: &(dyn Any + Send)) -> &str {
    let literal = panic.downcast_ref::<&str>().copied();
    let text = || panic.downcast_ref::<String>().map(String::as_str);
    literal.or_else(text).unwrap_or("not text")
}
