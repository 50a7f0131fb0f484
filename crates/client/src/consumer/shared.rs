//! What a consumer's handle, its deliveries and its driver share.

use std::sync::{Mutex, MutexGuard};

use futures::task::AtomicWaker;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use super::ledger::{Asker, Key, Ledger, PendingSettlement};
use super::tally::WorkSummary;
use crate::delivery::Receipt;
use crate::error::Error;
use crate::receive::Settlement;

#[derive(Debug, Default)]
pub(crate) struct Shared {
    state: Mutex<State>,
    /// Wakes whoever waits for a delivery.
    pub(super) delivered: AtomicWaker,
    /// Wakes the driver.
    pub(super) asked: Notify,
    /// Wakes [`Shared::watch_leases`].
    watched: Notify,
    /// Cancelled after `State::ended` was set.
    ended: CancellationToken,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) ledger: Ledger,
    pub(super) prefetch: Option<u32>,
    /// Nothing more is taken; what was taken is still worked on.
    pub(super) stopping: bool,
    pub(super) closing: bool,
    pub(super) ended: bool,
    pub(super) error: Option<Error>,
}

impl Shared {
    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state
            .lock()
            .expect("nothing panics while it holds this lock")
    }

    /// Takes nothing more, and gives back what nobody took.
    pub(crate) fn stop(&self) {
        let mut state = self.lock();
        state.stopping = true;
        state.ledger.release_buffer();
        drop(state);
        self.asked.notify_one();
    }

    pub(crate) fn end(&self, error: Option<Error>) {
        let mut state = self.lock();
        state.ended = true;
        state.error = error;
        for entry in state.ledger.take_all() {
            state.ledger.answer(entry, Err(Error::closed("consumer")));
        }
        state.ledger.leases().lose_all();
        drop(state);
        self.delivered.wake();
        self.ended.cancel();
    }

    /// Resolves when the consumer has ended: nothing more is delivered or settled.
    pub(crate) async fn ended(&self) {
        self.ended.cancelled().await;
    }

    /// After the end the asker is dropped with the entry, and hears of it so.
    pub(super) fn settle_soon(&self, entry: PendingSettlement) {
        let mut state = self.lock();
        if !state.ended {
            state.ledger.settle_soon(entry);
        }
        drop(state);
        self.asked.notify_one();
    }

    /// Nobody works on this delivery any more.
    pub(super) fn forget(&self, key: Key, receipt: &Receipt) {
        self.lock().ledger.forget(key, receipt);
    }

    /// Settles what a handler worked on; `false` where its lease was lost before. An ack and a reject are sent all the same: they
    /// count as long as nobody else got the message.
    pub(super) fn settle_worked(
        &self,
        key: Key,
        receipt: &Receipt,
        settlement: Settlement,
        reason: &str,
        panicked: bool,
    ) -> bool {
        // Made before the lock is taken: many handlers end at a time.
        let entry =
            PendingSettlement::new(key, receipt.clone(), settlement, Asker::Worker).because(reason);
        let may_be_late = matches!(settlement, Settlement::Ack | Settlement::Reject);
        let mut state = self.lock();
        let is_held = state.ledger.leases().is_held(receipt);
        let is_sent = is_held || (may_be_late && !state.ended);
        let summary = state.ledger.summary();
        summary.panicked += u64::from(panicked);
        summary.lost += u64::from(!is_sent);
        if is_sent {
            state.ledger.settle_soon(entry);
        }
        drop(state);
        if is_sent {
            self.asked.notify_one();
        }
        is_held
    }

    pub(crate) fn summary(&self) -> WorkSummary {
        *self.lock().ledger.summary()
    }

    /// A token that is cancelled when the lease is lost.
    pub(crate) fn lease_lost(&self, receipt: &Receipt) -> CancellationToken {
        let (lost, earlier) = self.lock().ledger.leases().watch(receipt);
        if earlier {
            self.watched.notify_one();
        }
        lost
    }

    /// Tells of leases that end while there is no node to say so. Never returns.
    pub(super) async fn watch_leases(&self) {
        loop {
            let next = self.lock().ledger.leases().overdue(Instant::now());
            let due = async {
                match next {
                    Some(next) => sleep_until(next).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = due => {}
                () = self.watched.notified() => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Consumer;
    use super::*;

    #[tokio::test]
    async fn what_a_handler_did_is_told_by_receipt_where_its_lease_was_lost() {
        let settlements = [
            (Settlement::Ack, true),
            (Settlement::Reject, true),
            (Settlement::Nack(None), false),
        ];
        for (settlement, is_told) in settlements {
            let mut consumer = Consumer::holding(1);
            let (_, worked) = consumer.next().await.unwrap().unwrap().split();
            let shared = consumer.shared().clone();
            shared.lock().ledger.lost(&[1]);
            assert!(!worked.settle(settlement, "", false), "{settlement:?}");
            let mut state = shared.lock();
            assert!(state.ledger.next_frame().is_empty());
            let call = state.ledger.next_call().map(|call| call.items[0].1);
            assert_eq!(call, is_told.then_some(settlement));
            assert_eq!(state.ledger.summary().lost, u64::from(!is_told));
        }
    }
}
