//! What a handler is called with.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::consumer::Shared;
use crate::data::delivery::Delivery;

/// A delivery that a handler works on. It dereferences to [`Delivery`].
///
/// It is settled by what the handler returns; see [`Worker`](crate::Worker). Its `Debug` shows neither the body nor the headers.
pub struct Job {
    delivery: Delivery,
    shared: Arc<Shared>,
}

impl Job {
    pub(super) fn new(delivery: Delivery, shared: Arc<Shared>) -> Self {
        Self { delivery, shared }
    }

    /// A token that is cancelled when the lease is lost: stop then, since another consumer may receive the message. What the
    /// handler returns after that takes effect only if it is `Ok` or a reject, and the message has not been redelivered.
    ///
    /// It is cancelled when the cluster reports the loss, when the session could not be resumed on another node, when a drain
    /// interrupts the handler, and when the consumer ended. It is also cancelled when the lease could not be extended before its
    /// locally known expiry. If the lease turns out to be valid, the handler's result still takes effect.
    ///
    /// ```no_run
    /// # use ticketrail_client::{Client, Failure};
    /// # async fn cook(_: &[u8]) -> Result<(), Failure> { Ok(()) }
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// client
    ///     .consumer("orders")
    ///     .handle(|job| async move {
    ///         match job.lease_lost().run_until_cancelled(cook(job.body())).await {
    ///             Some(cooked) => cooked,
    ///             None => Err(Failure::new("somebody else cooks it")),
    ///         }
    ///     })
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn lease_lost(&self) -> CancellationToken {
        self.shared.lease_lost(self.delivery.receipt())
    }
}

impl fmt::Debug for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let queue = self.shared.queue();
        self.delivery.describe("Job", Some(&queue), f)
    }
}

impl Deref for Job {
    type Target = Delivery;

    fn deref(&self) -> &Delivery {
        &self.delivery
    }
}
