//! Consuming over a stream: a handle that is a stream of deliveries, and a task that owns the connection.

mod builder;
mod consumed_queue;
mod driver;
mod exceptions;
mod finished;
mod health;
mod job_lease;
mod leased;
mod leases;
mod ledger;
mod prefetch;
mod ranges;
mod renewals;
mod session;
mod shared;
mod summary;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::Stream;
use tokio::task::JoinHandle;

use crate::data::delivery::Delivery;
use crate::error::{Error, Result};
pub use builder::ConsumerBuilder;
pub use consumed_queue::ConsumedQueue;
pub use health::ConsumerHealth;
pub(crate) use job_lease::JobLease;
pub use leased::{Leased, Settling};
pub(crate) use ledger::Key;
pub(crate) use prefetch::AdaptivePrefetch;
pub(crate) use shared::Shared;
pub use summary::WorkSummary;

/// The timeout for a graceful close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// A subscription to one queue. Each delivery must be settled: see [`Leased`].
///
/// If the connection breaks, the consumer reconnects to another node and keeps its leases, so work in progress continues.
/// It waits for an unreachable cluster forever, unless you set [`give_up_after`](ConsumerBuilder::give_up_after).
/// A permanent error, such as a deleted queue, ends the consumer; the error names the queue.
///
/// Call [`close`](Consumer::close) when you are done. A dropped consumer closes in the background, if the runtime lives long enough.
/// If the process dies, its messages stay leased during the session's grace period.
pub struct Consumer {
    shared: Arc<Shared>,
    queue: ConsumedQueue,
    task: Option<JoinHandle<()>>,
}

impl Consumer {
    /// The next delivery; `None` after the end.
    pub async fn next(&mut self) -> Option<Result<Leased>> {
        self.next_where(|_| true).await
    }

    /// Waits for the oldest delivery that `is_chosen` accepts. Only a new delivery wakes the future.
    pub(crate) async fn next_where(
        &mut self,
        is_chosen: impl Fn(&Delivery) -> bool,
    ) -> Option<Result<Leased>> {
        std::future::poll_fn(move |context| self.poll_delivery(context, &is_chosen)).await
    }

    /// The consumer's queue. For an [exclusive](ConsumerBuilder::exclusive) queue, give its name to the clients that should send replies to it.
    pub fn queue(&self) -> ConsumedQueue {
        self.queue.clone()
    }

    /// A handle for a health check.
    pub fn health(&self) -> ConsumerHealth {
        self.shared.health()
    }

    /// Changes the maximum number of unsettled deliveries. Lowering it does not release deliveries already received.
    pub fn set_prefetch(&self, prefetch: u32) {
        self.shared.lock().given.messages = prefetch;
        self.shared.asked.notify_one();
    }

    /// Stops deliveries: buffered ones are released at once, uncounted, and [`next`](Consumer::next) returns `None` from
    /// now on. Those already taken are still held: settle them before [`close`](Consumer::close), or they count as failed.
    pub fn stop(&self) {
        self.shared.stop();
    }

    /// Finishes the pending settlements, releases all unsettled deliveries without counting them, and ends the session. After a
    /// [`stop`](Consumer::stop), deliveries that were taken but not settled count as failed instead: first release those that
    /// nobody worked on.
    ///
    /// If this future is cancelled, closing continues in the background.
    ///
    /// # Errors
    ///
    /// The error that ended the consumer earlier; `CLOSED` if closing took more than 10 s: then the outcome of pending
    /// settlements is unknown.
    pub async fn close(mut self) -> Result<()> {
        self.begin_close();
        if let Some(mut task) = self.task.take()
            && tokio::time::timeout(CLOSE_TIMEOUT, &mut task)
                .await
                .is_err()
        {
            task.abort();
            // The driver was aborted, so fail the pending settlements here: nothing else would answer them.
            self.shared.end(None);
            return Err(Error::closed("consumer").with_queue(&self.shared.queue()));
        }
        self.shared.lock().error.take().map_or(Ok(()), Err)
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    fn begin_close(&self) {
        self.shared.lock().closing = true;
        self.shared.asked.notify_one();
    }

    fn poll_delivery(
        &mut self,
        context: &mut Context<'_>,
        is_chosen: impl Fn(&Delivery) -> bool,
    ) -> Poll<Option<Result<Leased>>> {
        self.shared.delivered.register(context.waker());
        let mut state = self.shared.lock();
        // After a stop, hand out no more deliveries: late arrivals are released instead.
        if !state.stopping
            && let Some((key, delivery)) = state.ledger.take_where(is_chosen)
        {
            let shared = self.shared.clone();
            return Poll::Ready(Some(Ok(Leased::new(key, delivery, shared))));
        }
        if !state.ended && !state.stopping {
            return Poll::Pending;
        }
        Poll::Ready(state.error.take().map(Err))
    }
}

impl Stream for Consumer {
    type Item = Result<Leased>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_delivery(context, |_| true)
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shared.describe("Consumer", f)
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.begin_close();
    }
}

#[cfg(test)]
impl Consumer {
    /// A consumer that holds the given number of deliveries, and has no node.
    pub(crate) fn holding(deliveries: u64) -> Self {
        let delivery = |delivery_id: u64| ticketrail_api::v1::Delivery {
            delivery_id,
            receipt: delivery_id.to_string().into(),
            ..Default::default()
        };
        let shared = Arc::new(Shared::default());
        let now = tokio::time::Instant::now();
        let deliveries = (1..=deliveries)
            .map(|id| Delivery::new(delivery(id), now))
            .collect();
        shared.lock().ledger.deliver(deliveries, now);
        let (_, names) = tokio::sync::watch::channel("orders".to_owned());
        Self {
            shared,
            queue: ConsumedQueue::new(names),
            task: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_consumer_that_stops_gives_back_what_was_not_taken_and_holds_the_rest() {
        let mut consumer = Consumer::holding(3);
        let taken = consumer.next().await.unwrap().unwrap();
        consumer.stop();
        assert!(consumer.next().await.is_none());
        let (_, taken) = taken.split();
        let mut state = consumer.shared().lock();
        let released = state.ledger.next_frame();
        let ids = (released[0].first_delivery_id, released[0].last_delivery_id);
        assert_eq!((released.len(), ids), (1, (2, 3)));
        assert!(state.ledger.leases().is_held(taken.key()));
    }
}
