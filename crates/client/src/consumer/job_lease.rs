//! The lease of a delivery that a handler works on.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_api::v1::SettleOutcome;
use ticketrail_api::v1::settle_with_output_request::Output;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::leased::Lease;
use super::ledger::{Asker, Key, PendingSettlement};
use super::shared::Shared;
use crate::data::delivery::Receipt;
use crate::data::settlement::{Settled, Settlement};
use crate::error::Result;

/// The lease of a running job. If it is dropped without a settlement, the message is nacked, or released if a drain has timed out.
pub(crate) struct JobLease {
    lease: Lease,
    pub(crate) begun: Instant,
    /// Gets the cluster's answer to the settlement: see [`JobLease::answered`].
    watcher: Option<oneshot::Sender<Result<Settled>>>,
    /// Whether to send every kind of settlement even after the lease is lost. Otherwise only acks and rejects are sent then.
    pub(crate) always_sends: bool,
    /// Whether the queue keeps a result or a traceback of this delivery.
    pub(crate) keeps_result: bool,
}

impl JobLease {
    pub(super) fn new(lease: Lease, keeps_result: bool) -> Self {
        Self {
            lease,
            begun: Instant::now(),
            watcher: None,
            always_sends: false,
            keeps_result,
        }
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.lease.shared
    }

    pub(crate) fn key(&self) -> Key {
        self.lease.key
    }

    pub(crate) fn receipt(&self) -> &Receipt {
        &self.lease.receipt
    }

    /// Resolves when the settlement is answered, or when it is clear that none is sent.
    pub(crate) fn answered(&mut self) -> oneshot::Receiver<Result<Settled>> {
        let (watcher, answered) = oneshot::channel();
        self.watcher = Some(watcher);
        answered
    }

    /// Whether the lease is still valid. If `is_in_doubt`, or if the lease is not on the current stream, finds out by trying to extend it.
    pub(crate) async fn is_current(&self, is_in_doubt: bool) -> bool {
        let (is_held, is_on_stream, lease) = {
            let ledger = &mut self.shared().lock().ledger;
            let is_held = ledger.leases().is_held(self.key());
            let is_on_stream = ledger.is_on_stream(self.lease.key);
            (is_held, is_on_stream, ledger.leases().duration())
        };
        if !is_held || (is_on_stream && !is_in_doubt) {
            return is_held;
        }
        let extended = self.lease.settle_soon(Settlement::Extend(lease), "");
        matches!(extended.await, Ok(SettleOutcome::Ok))
    }

    /// Waits for the lease to end, and returns whether an operator revoked it. If so, waits a further `grace` before returning.
    pub(crate) async fn is_revoked(&self, grace: Duration) -> bool {
        let watcher = self
            .shared()
            .lock()
            .ledger
            .leases()
            .watch_revocation(self.key());
        let Some(watcher) = watcher else { return false };
        if watcher.await.is_err() {
            return false;
        }
        tokio::time::sleep(grace).await;
        true
    }

    /// Discards, without settling, a lease that ended before its handler was called.
    pub(crate) fn skip(mut self) {
        self.lease.settled = true;
        let ledger = &mut self.lease.shared.lock().ledger;
        ledger.forget(self.lease.key);
        ledger.summary().begun -= 1;
    }

    /// Releases a message that was cancelled before its handler was called, which deletes it. Returns when that is answered.
    pub(crate) async fn discard(mut self) {
        self.lease.settled = true;
        self.shared().lock().ledger.summary().begun -= 1;
        // Ignore the outcome: a cancelled message is deleted however its lease ends.
        let _ = self.lease.settle_soon(Settlement::Release, "").await;
    }

    /// Notes that a transaction is about to settle the delivery, so the end of its lease is expected.
    pub(crate) fn begin_transaction(&self) {
        self.shared().lock().ledger.expect_end(self.lease.key);
    }

    /// Records that the transaction has acknowledged the delivery, or has found its lease lost.
    pub(crate) fn end_transaction(mut self, outcome: Result<SettleOutcome>) {
        self.lease.settled = true;
        let mut state = self.lease.shared.lock();
        if let Some(adaptive) = &mut state.adaptive {
            adaptive.handled(self.begun.elapsed());
        }
        state.ledger.answer(
            self.entry(Settlement::Ack, None),
            outcome.map(Settled::without_fate),
        );
        drop(state);
        // Wake the driver, since recording the handler's time may have changed the adaptive prefetch.
        self.lease.shared.asked.notify_one();
    }

    /// Settles the delivery. Returns `false` if the lease was already lost, as in [`Shared::settle_worked`].
    pub(crate) fn settle(mut self, settlement: Settlement, reason: &str, panicked: bool) -> bool {
        self.settle_once(settlement, reason, panicked, None)
    }

    /// As [`JobLease::settle`], with a result or a traceback if there is one.
    pub(crate) fn settle_with(
        mut self,
        settlement: Settlement,
        reason: &str,
        panicked: bool,
        output: Option<Output>,
    ) -> bool {
        self.settle_once(settlement, reason, panicked, output)
    }

    fn settle_once(
        &mut self,
        settlement: Settlement,
        reason: &str,
        panicked: bool,
        output: Option<Output>,
    ) -> bool {
        self.lease.settled = true;
        let watcher = self.watcher.take();
        // The entry is built outside the lock, for which many handlers compete.
        let entry = self.entry(settlement, watcher).because(reason);
        self.shared()
            .settle_worked(entry, output, self.begun, panicked, self.always_sends)
    }

    fn entry(
        &self,
        settlement: Settlement,
        watcher: Option<oneshot::Sender<Result<Settled>>>,
    ) -> PendingSettlement {
        let asker = watcher.map_or(Asker::Worker, Asker::WaitingWorker);
        PendingSettlement::new(self.lease.key, self.receipt().clone(), settlement, asker)
    }
}

impl Drop for JobLease {
    fn drop(&mut self) {
        if self.lease.settled {
            return;
        }
        if self.shared().lock().interrupting {
            self.lease.settled = true;
            self.shared()
                .interrupted(self.lease.key, &self.lease.receipt);
        } else {
            let reason = "the handler was dropped before it ended";
            self.settle_once(Settlement::Nack(None), reason, false, None);
        }
    }
}
