//! What a consumer's handle, its deliveries and its driver share.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use ticketrail_api::v1::ReportProgressResponse;
use ticketrail_api::v1::settle_with_output_request::Output;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::health::ConsumerHealth;
use super::ledger::{Key, Ledger, PendingSettlement};
use super::prefetch::{AdaptivePrefetch, Credit, WAIT_MAX};
use super::summary::WorkSummary;
use crate::client::Client;
use crate::data::delivery::Receipt;
use crate::data::settlement::Settlement;
use crate::error::{Error, Result};

/// The state shared by a consumer's handles and its driver. Not `Debug`, since it holds messages; handles use [`Shared::describe`].
#[derive(Default)]
pub(crate) struct Shared {
    state: Mutex<State>,
    /// The consumer group, if the queue is a stream.
    group: Option<String>,
    /// The client that reports progress. Only tests have none.
    client: Option<Client>,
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
    pub(super) queue: Arc<str>,
    /// The credit that the program set. Its limit of bytes also applies to an adaptive prefetch.
    pub(super) given: Credit,
    pub(super) adaptive: Option<AdaptivePrefetch>,
    /// The error that explains why the consumer is disconnected or has ended.
    pub(super) trouble: Option<Error>,
    /// The drain has timed out, so the message of a dropped handler is released instead of nacked.
    pub(super) interrupting: bool,
    /// Whether the messages of still-running handlers have been released, so that those handlers' results are ignored.
    abandoned: bool,
    /// No new deliveries are taken; work on the current ones continues.
    pub(super) stopping: bool,
    pub(super) closing: bool,
    pub(super) ended: bool,
    pub(super) error: Option<Error>,
}

impl State {
    pub(super) fn credit(&self) -> Credit {
        let Some(adaptive) = &self.adaptive else {
            return self.given;
        };
        let Credit { messages, bytes } = adaptive.credit();
        let bytes = self.given.bytes.or(bytes);
        Credit { messages, bytes }
    }

    /// The time until the oldest buffered message has waited `WAIT_MAX`; `None` if the buffer is empty or the prefetch is not adaptive.
    pub(super) fn overdue_in(&self, now: Instant) -> Option<Duration> {
        self.adaptive.as_ref()?;
        Some(WAIT_MAX.saturating_sub(now - self.ledger.buffered_since()?))
    }

    /// Lowers the prefetch, and releases the buffered messages once `applied` shows the lower credit. Returns whether they were released.
    /// Releasing earlier is not safe: the node could apply the release before the credit, and deliver more messages.
    pub(super) fn release_overdue(&mut self, applied: Option<Credit>) -> bool {
        let Some(adaptive) = &mut self.adaptive else {
            return false;
        };
        adaptive.fall_back();
        if applied.is_none_or(|applied| applied.messages != adaptive.credit().messages) {
            return false;
        }
        adaptive.releasing(self.ledger.buffered_offsets());
        self.ledger.release_while(|_| true);
        true
    }

    /// Releases new deliveries that would overtake those which `release_overdue` released.
    pub(super) fn keep_order(&mut self) {
        if let Some(adaptive) = &mut self.adaptive {
            self.ledger
                .release_while(|offset| adaptive.overtakes(offset));
        }
    }
}

impl Shared {
    pub(super) fn new(queue: &str, given: Credit, adaptive: Option<AdaptivePrefetch>) -> Self {
        let state = State {
            queue: queue.into(),
            given,
            adaptive,
            ..State::default()
        };
        Self {
            state: Mutex::new(state),
            ..Self::default()
        }
    }

    pub(super) fn in_group(mut self, group: &str) -> Self {
        self.group = (!group.is_empty()).then(|| group.to_owned());
        self
    }

    pub(super) fn with_client(mut self, client: &Client) -> Self {
        self.client = Some(client.clone());
        self
    }

    pub(crate) fn group(&self) -> Option<&str> {
        self.group.as_deref()
    }

    pub(crate) fn queue(&self) -> Arc<str> {
        self.lock().queue.clone()
    }

    pub(crate) fn health(self: &Arc<Self>) -> ConsumerHealth {
        ConsumerHealth(self.clone())
    }

    /// Writes the `Debug` output of a handle whose type is called `name`.
    pub(crate) fn describe(&self, name: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.lock();
        let (queue, prefetch, ended) = (state.queue.clone(), state.credit().messages, state.ended);
        drop(state);
        f.debug_struct(name)
            .field("queue", &queue)
            .field("prefetch", &prefetch)
            .field("ended", &ended)
            .finish_non_exhaustive()
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state
            .lock()
            .expect("nothing panics while it holds this lock")
    }

    /// Stops taking deliveries, and releases the buffered ones.
    pub(crate) fn stop(&self) {
        let mut state = self.lock();
        state.stopping = true;
        state.ledger.release_buffer();
        drop(state);
        self.asked.notify_one();
    }

    /// From now on, the message of a handler that is dropped is released.
    pub(crate) fn begin_interrupting(&self) {
        self.lock().interrupting = true;
    }

    /// Releases the message of a handler that was dropped before its end.
    pub(super) fn interrupted(&self, key: Key, receipt: &Receipt) {
        let mut state = self.lock();
        if !state.abandoned {
            state.ledger.interrupt(key, receipt.clone());
        }
        drop(state);
        self.asked.notify_one();
    }

    /// Releases the messages of handlers that cannot be dropped, because they block their threads.
    pub(crate) fn abandon_handlers(&self) {
        let mut state = self.lock();
        state.abandoned = true;
        state.ledger.release_buffer();
        state.ledger.interrupt_unsettled();
        drop(state);
        self.asked.notify_one();
    }

    pub(crate) fn end(&self, error: Option<Error>) {
        let mut state = self.lock();
        state.ended = true;
        state.trouble.clone_from(&error);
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

    /// Queues a settlement. If the consumer has ended, drops `entry` instead, which wakes anyone awaiting its outcome.
    pub(super) fn settle_soon(&self, entry: PendingSettlement, output: Option<Output>) {
        let mut state = self.lock();
        if !state.ended {
            state.ledger.settle_soon_with(entry, output);
        }
        drop(state);
        self.asked.notify_one();
    }

    /// Queues the settlement of a finished job. Returns `false` if its lease was already lost.
    /// An ack or a reject is sent even then: it counts as long as nobody else got the message.
    pub(super) fn settle_worked(
        &self,
        entry: PendingSettlement,
        output: Option<Output>,
        begun: Instant,
        panicked: bool,
        always_sends: bool,
    ) -> bool {
        let may_be_late =
            always_sends || matches!(entry.settlement, Settlement::Ack | Settlement::Reject);
        let mut state = self.lock();
        if state.abandoned {
            return false;
        }
        if let Some(adaptive) = &mut state.adaptive {
            adaptive.handled(entry.asked - begun);
        }
        let is_held = state.ledger.leases().is_held(entry.key);
        let is_sent = is_held || (may_be_late && !state.ended);
        let summary = state.ledger.summary();
        summary.panicked += u64::from(panicked);
        summary.lost += u64::from(!is_sent);
        if is_sent {
            state.ledger.settle_soon_with(entry, output);
            drop(state);
            self.asked.notify_one();
        }
        is_held
    }

    pub(crate) fn summary(&self) -> WorkSummary {
        *self.lock().ledger.summary()
    }

    /// A token that is cancelled when the lease is lost.
    pub(crate) fn lease_lost(&self, key: Key) -> CancellationToken {
        let (lost, earlier) = self.lock().ledger.leases().watch(key);
        if earlier {
            self.watched.notify_one();
        }
        lost
    }

    /// A token that is cancelled when somebody cancels the message.
    pub(crate) fn cancel_requested(&self, key: Key) -> CancellationToken {
        self.lock().ledger.leases().watch_cancellation(key)
    }

    /// Stores the progress of a delivery. The answer may tell of a cancellation before the stream does.
    pub(crate) async fn report_progress(
        &self,
        key: Key,
        receipt: &Receipt,
        fraction: Option<f64>,
        note: Option<&str>,
    ) -> Result<ReportProgressResponse> {
        let client = self.client.as_ref();
        let client = client.ok_or_else(|| Error::closed("consumer"))?;
        let answer = client.report_progress(receipt, fraction, note).await?;
        if answer.cancel_requested {
            self.cancel_requested(key).cancel();
        }
        Ok(answer)
    }

    /// Cancels the `lease_lost` tokens of expired leases by the local clock, so that this works with no node reachable. Never returns.
    pub(super) async fn watch_leases(&self) {
        loop {
            let next = self.lock().ledger.leases().overdue(Instant::now());
            let watched = self.watched.notified();
            match next {
                Some(next) => timeout_at(next, watched).await.unwrap_or(()),
                None => watched.await,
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
            let (_, lease) = consumer.next().await.unwrap().unwrap().split();
            let shared = consumer.shared().clone();
            shared.lock().ledger.lost(&[1], false);
            assert!(!lease.settle(settlement, "", false), "{settlement:?}");
            let mut state = shared.lock();
            assert!(state.ledger.next_frame().is_empty());
            let call = state.ledger.next_call().map(|call| call.items[0].1);
            assert_eq!(call, is_told.then_some(settlement));
            assert_eq!(state.ledger.summary().lost, u64::from(!is_told));
        }
    }

    #[tokio::test]
    async fn a_nack_is_answered_with_its_fate_if_the_node_names_one() {
        use ticketrail_api::v1;
        let mut consumer = Consumer::holding(3);
        let mut answers = Vec::new();
        for _ in 0..3 {
            let (_, mut lease) = consumer.next().await.unwrap().unwrap().split();
            answers.push(lease.answered());
            lease.settle(Settlement::Nack(None), "", false);
        }
        let parked = Some(v1::Fate {
            kind: v1::FateKind::Parked.into(),
            ..Default::default()
        });
        let named = v1::DeliveryFate {
            first_delivery_id: 2,
            last_delivery_id: 3,
            fate: parked.clone(),
            ..Default::default()
        };
        let ledger = &mut consumer.shared().lock().ledger;
        ledger.next_frame();
        ledger.settled(v1::ConsumeSettled {
            through_settlement: 1,
            fates: vec![named],
            ..Default::default()
        });
        let fates = answers
            .iter_mut()
            .map(|answer| answer.try_recv().unwrap().unwrap().fate);
        assert_eq!(fates.collect::<Vec<_>>(), [None, parked.clone(), parked]);
    }

    #[test]
    fn what_waited_a_second_is_released_and_is_not_overtaken() {
        let now = Instant::now();
        let deliver = |state: &mut State, delivery_id: u64, offset| {
            let delivery = ticketrail_api::v1::Delivery {
                delivery_id,
                offset,
                receipt: delivery_id.to_string().into(),
                ..Default::default()
            };
            state
                .ledger
                .deliver(vec![crate::Delivery::new(delivery, now)], now);
            state.keep_order();
        };
        let mut adaptive = AdaptivePrefetch::new(1);
        (0..8).for_each(|_| adaptive.handled(Duration::ZERO));
        let shared = Shared::new("orders", Credit::default(), Some(adaptive));
        let mut state = shared.lock();
        deliver(&mut state, 1, 10);
        assert_eq!(state.overdue_in(now), Some(WAIT_MAX));
        assert_eq!(state.overdue_in(now + WAIT_MAX), Some(Duration::ZERO));
        let (high, low) = (state.credit(), AdaptivePrefetch::new(1).credit());
        assert!(!state.release_overdue(Some(high)) && !state.release_overdue(None));
        assert_eq!((high.messages, state.credit()), (8, low));
        assert!(state.ledger.next_frame().is_empty(), "the credit is first");
        assert!(state.release_overdue(Some(low)));

        // This delivery was already in transit when the first was released, so it must be released too.
        deliver(&mut state, 2, 11);
        assert!(state.ledger.take().is_none());
        let released = state.ledger.next_frame().remove(0);
        assert_eq!(
            (released.first_delivery_id, released.last_delivery_id),
            (1, 2)
        );
        assert_eq!(released.kind(), Settlement::Release.kind());
        deliver(&mut state, 3, 10);
        assert_eq!(state.ledger.take().unwrap().1.offset(), 10);
    }
}
