//! A delivery that a consumer holds, and the answer to its settlement.

use std::fmt::{self, Display};
use std::future::Future;
use std::ops::Deref;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use ticketrail_api::v1::settle_with_output_request::Output;
use ticketrail_api::v1::{ReportProgressResponse, SettleOutcome};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::job_lease::JobLease;
use super::ledger::{Asker, Key, PendingSettlement};
use super::shared::Shared;
use crate::data::delivery::{Delivery, Receipt};
use crate::data::job_result::IntoJobResult;
use crate::data::settlement::Settlement;
use crate::error::{Error, Result};

/// A delivery that this consumer holds. It dereferences to [`Delivery`].
///
/// Settle it once. The settling methods do not need to be awaited: settlements travel in the background, many in one frame; await
/// one to know that it is committed. A `Leased` that is dropped keeps its lease until that expires, and then counts as failed.
pub struct Leased {
    delivery: Delivery,
    lease: Lease,
}

/// The right to settle a delivery. If it is dropped unsettled, the lease is no longer extended, and eventually expires.
pub(super) struct Lease {
    pub(super) key: Key,
    pub(super) receipt: Receipt,
    pub(super) shared: Arc<Shared>,
    pub(super) settled: bool,
}

impl Leased {
    pub(super) fn new(key: Key, delivery: Delivery, shared: Arc<Shared>) -> Self {
        let lease = Lease {
            key,
            receipt: delivery.receipt().clone(),
            shared,
            settled: false,
        };
        Self { delivery, lease }
    }

    /// Acknowledges the message, which removes it permanently.
    pub fn ack(self) -> Settling {
        self.settle(Settlement::Ack)
    }

    /// Acknowledges the message, and stores its result in the same log entry. A result that cannot be stored is logged, and the
    /// message is acknowledged without it: it exceeds 1 MiB or the namespace's quota, or the delivery
    /// [keeps none](Delivery::keeps_result). The message's status then has the reason in `result_dropped`.
    ///
    /// With a result over 16 KiB, this settlement does not renew the leases of later deliveries.
    pub fn ack_with_result(mut self, result: impl IntoJobResult) -> Settling {
        let output = result.into_job_result().map(Output::Result);
        self.lease.settled = true;
        self.lease.settle_soon_with(Settlement::Ack, "", output)
    }

    /// Reports a failure: the message returns to its old place in the queue, after the queue's backoff.
    pub fn nack(self) -> Settling {
        self.settle(Settlement::Nack(None))
    }

    /// Reports a failure: the message returns to its old place in the queue after this time (0..1 year, whole milliseconds).
    pub fn nack_after(self, delay: Duration) -> Settling {
        self.settle(Settlement::Nack(Some(delay)))
    }

    /// Reports a permanent failure: the message goes to the dead-letter queue.
    pub fn reject(self) -> Settling {
        self.settle(Settlement::Reject)
    }

    /// As [`nack`](Self::nack), with the reason why the work failed, such as an error. Operators see its first 256 bytes with the
    /// message.
    pub fn nack_because(self, reason: impl Display) -> Settling {
        self.settle_because(Settlement::Nack(None), reason)
    }

    /// As [`nack_after`](Self::nack_after), with a reason as in [`nack_because`](Self::nack_because).
    pub fn nack_after_because(self, delay: Duration, reason: impl Display) -> Settling {
        self.settle_because(Settlement::Nack(Some(delay)), reason)
    }

    /// As [`reject`](Self::reject), with a reason as in [`nack_because`](Self::nack_because).
    pub fn reject_because(self, reason: impl Display) -> Settling {
        self.settle_because(Settlement::Reject, reason)
    }

    /// Returns an unstarted message to its old place. The delivery is not counted.
    pub fn release(self) -> Settling {
        self.settle(Settlement::Release)
    }

    /// Returns the message to its old place after `delay` (0..1 year, whole milliseconds), without counting the delivery.
    /// The delay is ignored while the cluster is being upgraded from release 0.1.0.
    pub fn release_after(self, delay: Duration) -> Settling {
        self.settle(Settlement::ReleaseAfter(delay))
    }

    /// Settles the delivery. With [`Settlement::Extend`], this handle is still consumed, but the message stays leased.
    /// An out-of-bounds duration settles nothing, and fails with `INVALID_FIELD`.
    pub fn settle(mut self, settlement: Settlement) -> Settling {
        self.lease.settled = settlement.check().is_ok();
        self.lease.settle_soon(settlement, "")
    }

    /// Like [`settle`](Self::settle), with a reason as in [`nack_because`](Self::nack_because).
    /// The reason is ignored unless the settlement is a nack or a reject.
    pub fn settle_because(mut self, settlement: Settlement, reason: impl Display) -> Settling {
        let reason = reason.to_string();
        self.lease.settled = settlement.check().is_ok();
        self.lease.settle_soon(settlement, &reason)
    }

    /// As [`settle_because`](Self::settle_because), with a traceback for the message's [status](crate::Client::message_status). The
    /// traceback is ignored unless the settlement is a nack or a reject. One that cannot be stored is logged and left out.
    pub fn fail_with_traceback(
        mut self,
        settlement: Settlement,
        reason: impl Display,
        traceback: impl Into<String>,
    ) -> Settling {
        let (reason, traceback) = (reason.to_string(), traceback.into());
        let output = settlement
            .is_failure()
            .then_some(Output::Traceback(traceback));
        self.lease.settled = settlement.check().is_ok();
        self.lease.settle_soon_with(settlement, &reason, output)
    }

    /// Stores how far the work has come, as [`Job::report_progress`](crate::Job::report_progress) does.
    ///
    /// # Errors
    ///
    /// As [`Client::report_progress`](crate::Client::report_progress).
    pub async fn report_progress<'a>(
        &self,
        fraction: impl Into<Option<f64>>,
        note: impl Into<Option<&'a str>>,
    ) -> Result<ReportProgressResponse> {
        let (shared, fraction, note) = (&self.lease.shared, fraction.into(), note.into());
        shared
            .report_progress(self.lease.key, self.receipt(), fraction, note)
            .await
    }

    /// A token that is cancelled when somebody [cancels the message](crate::Client::cancel_message). Stop working on it then, and nack
    /// it: it is not retried. An ack still counts.
    pub fn cancel_requested(&self) -> CancellationToken {
        self.lease.shared.cancel_requested(self.lease.key)
    }

    /// Extends the lease to last for `lease` from now (1 ms..12 h).
    pub fn extend(&self, lease: Duration) -> Settling {
        self.lease.settle_soon(Settlement::Extend(lease), "")
    }

    /// A token that is cancelled when the lease is lost. Stop working on the message then, since another consumer may receive it.
    ///
    /// The token is cancelled when the cluster reports the loss, when the session cannot be resumed on another node, when the
    /// consumer ends, or when the lease runs out with no extension or renewal while no node is reachable.
    /// Settling the delivery does not cancel it.
    pub fn lease_lost(&self) -> CancellationToken {
        self.lease.shared.lease_lost(self.lease.key)
    }

    /// Separates the delivery, which a handler gets, from the lease, which the worker settles.
    pub(crate) fn split(self) -> (Delivery, JobLease) {
        let lease = JobLease::new(self.lease, self.delivery.keeps_result());
        (self.delivery, lease)
    }
}

impl Lease {
    pub(super) fn settle_soon(&self, settlement: Settlement, reason: &str) -> Settling {
        self.settle_soon_with(settlement, reason, None)
    }

    fn settle_soon_with(
        &self,
        settlement: Settlement,
        reason: &str,
        output: Option<Output>,
    ) -> Settling {
        let (reply, answer) = oneshot::channel();
        if let Err(error) = settlement.check() {
            // The send cannot fail: the receiver `answer` is still alive.
            let _ = reply.send(Err(error));
            return Settling { answer };
        }
        let asker = Asker::Caller(reply);
        let entry = PendingSettlement::new(self.key, self.receipt.clone(), settlement, asker);
        self.shared.settle_soon(entry.because(reason), output);
        Settling { answer }
    }
}

impl Deref for Leased {
    type Target = Delivery;

    fn deref(&self) -> &Delivery {
        &self.delivery
    }
}

impl fmt::Debug for Leased {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let queue = self.lease.shared.queue();
        self.delivery.describe("Leased", Some(&queue), f)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if !self.settled {
            let mut state = self.shared.lock();
            state.ledger.forget(self.key);
            state.ledger.has_dropped = true;
        }
    }
}

/// Resolves when the settlement is committed. Dropping it does not cancel the settlement.
///
/// [`SettleOutcome::LeaseLost`] means that the message may be worked on again by someone else.
///
/// # Errors
///
/// `INVALID_FIELD` if a duration is out of bounds: then nothing was sent. `CLOSED` if the consumer ended before the answer came:
/// then the outcome is unknown. Any error that the cluster returns, such as `QUEUE_NOT_FOUND`. If no node is reachable, the
/// settlement is retried until the consumer ends.
pub struct Settling {
    answer: oneshot::Receiver<Result<SettleOutcome>>,
}

impl fmt::Debug for Settling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settling").finish_non_exhaustive()
    }
}

impl Future for Settling {
    type Output = Result<SettleOutcome>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let answer = Pin::new(&mut self.answer).poll(context);
        answer.map(|answer| answer.unwrap_or_else(|_| Err(Error::closed("consumer"))))
    }
}

#[cfg(test)]
mod tests {
    use super::super::Consumer;
    use super::*;

    #[tokio::test]
    async fn a_duration_out_of_bounds_is_answered_here_and_never_sent() {
        let mut consumer = Consumer::holding(1);
        let leased = consumer.next().await.unwrap().unwrap();
        let shared = consumer.shared().clone();
        let key = leased.lease.key;
        for extension in [Duration::ZERO, Duration::MAX] {
            let error = leased.extend(extension).await.unwrap_err();
            assert_eq!(error.reason(), "INVALID_FIELD");
        }
        assert!(shared.lock().ledger.leases().is_held(key));
        let error = leased.nack_after(Duration::MAX).await.unwrap_err();
        assert_eq!(error.reason(), "INVALID_FIELD");
        let mut state = shared.lock();
        assert!(state.ledger.next_frame().is_empty());
        assert!(!state.ledger.leases().is_held(key), "it is let go of");
    }
}
