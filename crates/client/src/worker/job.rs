//! What a handler is called with.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use ticketrail_api::v1::ReportProgressResponse;
use tokio_util::sync::CancellationToken;

use crate::consumer::{JobLease, Key, Shared};
use crate::data::delivery::Delivery;
use crate::error::Result;

/// A delivery that a handler works on. It dereferences to [`Delivery`].
///
/// It is settled by what the handler returns; see [`Worker`](crate::Worker). Its `Debug` shows neither the body nor the headers.
pub struct Job {
    delivery: Delivery,
    key: Key,
    shared: Arc<Shared>,
}

impl Job {
    pub(super) fn new(delivery: Delivery, lease: &JobLease) -> Self {
        Self {
            delivery,
            key: lease.key(),
            shared: lease.shared().clone(),
        }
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
        self.shared.lease_lost(self.key)
    }

    /// A token that is cancelled when somebody [cancels the message](crate::Client::cancel_message). Check it with `is_cancelled()`, or
    /// await `cancelled()`. Stop then, and return any error: the message is deleted instead of retried. `Ok` still counts as done.
    pub fn cancel_requested(&self) -> CancellationToken {
        self.shared.cancel_requested(self.key)
    }

    /// Stores how far the work has come: the finished `fraction` (0 to 1), and a `note` of up to 4 KiB. `None` keeps the previous
    /// value. The message's [status](crate::Client::message_status) shows both, and its next delivery gets them as
    /// [`progress`](Delivery::progress). Each call waits for a commit, so report about once a second at most.
    ///
    /// ```no_run
    /// use ticketrail_client::{Failure, Job};
    ///
    /// # async fn render(_: u32) {}
    /// async fn print_book(job: Job) -> Result<(), Failure> {
    ///     let note = job.progress().and_then(|progress| progress.note.as_deref());
    ///     for page in note.unwrap_or("0").parse::<u32>()? + 1..=200 {
    ///         if job.cancel_requested().is_cancelled() {
    ///             return Err("cancelled".into());
    ///         }
    ///         render(page).await;
    ///         job.report_progress(f64::from(page) / 200.0, page.to_string().as_str()).await?;
    ///     }
    ///     Ok(())
    /// }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Client::report_progress`](crate::Client::report_progress).
    pub async fn report_progress<'a>(
        &self,
        fraction: impl Into<Option<f64>>,
        note: impl Into<Option<&'a str>>,
    ) -> Result<ReportProgressResponse> {
        let (shared, fraction, note) = (&self.shared, fraction.into(), note.into());
        shared
            .report_progress(self.key, self.receipt(), fraction, note)
            .await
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
