//! What has become of a message: asking, waiting and cancelling, and the calls with which a worker stores progress and results.

use std::time::Duration;

use ticketrail_api::v1::settle_with_output_request::Output;
use ticketrail_api::v1::{
    self, MessageStatusKind, cancel_message_request, get_message_status_request,
};
use tokio::time::{Instant, sleep_until};

use crate::client::call::Repeat;
use crate::client::{Client, FOR_EVER};
use crate::data::convert::{millis, to_proto};
use crate::data::delivery::Receipt;
use crate::data::job_result::IntoJobResult;
use crate::data::settlement::{Settled, Settlement, settle_item};
use crate::error::{Error, Result};
use crate::transport::pool::Route;
use crate::transport::retry::Backoff;

/// The largest body of a result, in bytes.
pub const RESULT_BYTES_MAX: usize = 1 << 20;
/// The longest that a node waits in one call.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// Identifies a message in a queue. A number converts into an id, and text into a deduplication id.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum MessageRef {
    /// The id that its publish returned.
    Id(u64),
    /// Its [deduplication id](crate::Message::deduplication_id). If several messages had it, the newest is meant.
    DeduplicationId(String),
}

/// Whether a message with this status has ended, so that [`Client::wait_for_message`] returns. A dead message can still be redriven.
pub fn has_ended(status: &v1::MessageStatus) -> bool {
    status.kind >= MessageStatusKind::Done.into()
}

impl Client {
    /// The status of a message that was published or routed to a work queue. With [`keep_results`](crate::QueueOptions::keep_results),
    /// that includes how it ended and its result. Any other queue reports a message that has left as `Gone`.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; `INVALID_FIELD` for a stream; `NOT_YET` until the cluster is upgraded to release 0.4.0; and the errors common to
    /// all calls: see [`Error`].
    pub async fn message_status(
        &self,
        queue: impl Into<String>,
        message: impl Into<MessageRef>,
    ) -> Result<v1::MessageStatus> {
        let (queue, message) = (queue.into(), message.into());
        self.status_within(&queue, &message, Duration::ZERO).await
    }

    /// Waits until a message [has ended](has_ended), and returns its status. When `timeout` is over, it returns the status as it is.
    /// `Duration::MAX` waits forever. The wait continues through failovers and outages.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use ticketrail_client::{Client, MessageStatusKind};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let id = client.publish_to("reports", "shop 7").await?.message_id;
    /// let status = client.wait_for_message("reports", id, Duration::from_secs(600)).await?;
    /// match status.kind() {
    ///     MessageStatusKind::Done if !status.result_dropped.is_empty() => println!("dropped: {}", status.result_dropped),
    ///     MessageStatusKind::Done => println!("{:?}", status.result),
    ///     _ => println!("not done: {:?}", status.kind()),
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`message_status`](Client::message_status). An outage is an error only if it lasts beyond `timeout`. Noticing that can take
    /// as long as any call: see [`ClientOptions::timeout`](crate::ClientOptions::timeout).
    pub async fn wait_for_message(
        &self,
        queue: impl Into<String>,
        message: impl Into<MessageRef>,
        timeout: Duration,
    ) -> Result<v1::MessageStatus> {
        let (queue, message) = (queue.into(), message.into());
        let deadline = Instant::now() + timeout.min(FOR_EVER);
        let left = || deadline.saturating_duration_since(Instant::now());
        let mut backoff = Backoff::default();
        loop {
            let wait = left().min(WAIT_MAX);
            match self.status_within(&queue, &message, wait).await {
                Ok(status) if has_ended(&status) || millis(left()) == 0 => return Ok(status),
                Ok(_) => backoff.reset(),
                Err(error) if error.is_transient() && !wait.is_zero() => {
                    let pause = backoff.next(error.retry_after());
                    sleep_until(deadline.min(Instant::now() + pause)).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn status_within(
        &self,
        queue: &str,
        message: &MessageRef,
        wait: Duration,
    ) -> Result<v1::MessageStatus> {
        use get_message_status_request::Key;
        let request = v1::GetMessageStatusRequest {
            namespace: self.namespace.clone(),
            queue: queue.to_owned(),
            key: Some(match message.clone() {
                MessageRef::Id(id) => Key::MessageId(id),
                MessageRef::DeduplicationId(id) => Key::DeduplicationId(id),
            }),
            wait: Some(to_proto(wait)),
        };
        let call = || self.call_waiting(Route::AnyNode, Repeat::Always, wait, request.clone());
        let response = self.past_older_nodes("the status of a message", call);
        Ok(response.await?.status.unwrap_or_default())
    }

    /// Cancels a message, and returns its status afterwards. A message that waits is deleted. One in flight stays so, with
    /// `cancel_requested`: its worker [is told](crate::Job::cancel_requested), and it is not retried. One that has ended stays as it is.
    ///
    /// # Errors
    ///
    /// As [`message_status`](Client::message_status).
    pub async fn cancel_message(
        &self,
        queue: impl Into<String>,
        message: impl Into<MessageRef>,
    ) -> Result<v1::MessageStatus> {
        use cancel_message_request::Key;
        let request = v1::CancelMessageRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
            key: Some(match message.into() {
                MessageRef::Id(id) => Key::MessageId(id),
                MessageRef::DeduplicationId(id) => Key::DeduplicationId(id),
            }),
        };
        let response = self.call_newer("cancelling a message", Repeat::Always, request);
        Ok(response.await?.status.unwrap_or_default())
    }

    /// Stores how far the work on a leased message has come: the finished `fraction` (0 to 1), and a `note` of up to 4 KiB. `None` keeps
    /// the previous value. The lease is not extended. The answer says whether the lease was lost, or the message cancelled.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD`, also for a message of a stream; `NOT_YET` until the cluster is upgraded to release 0.4.0; and the errors common to
    /// all calls: see [`Error`].
    pub async fn report_progress<'a>(
        &self,
        receipt: &Receipt,
        fraction: impl Into<Option<f64>>,
        note: impl Into<Option<&'a str>>,
    ) -> Result<v1::ReportProgressResponse> {
        let request = v1::ReportProgressRequest {
            receipt: receipt.as_bytes().clone(),
            progress: Some(v1::Progress {
                fraction: fraction.into(),
                note: note.into().map(str::to_owned),
            }),
        };
        self.call_newer("reporting progress", Repeat::Always, request)
            .await
    }

    /// Acknowledges a message by its receipt, and stores its result in the same log entry.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` if the result exceeds 1 MiB, or the delivery [keeps none](crate::Delivery::keeps_result); `QUEUE_FULL` if it
    /// exceeds the namespace's quota. The message is not acknowledged then. And the errors common to all calls: see [`Error`].
    pub async fn ack_with_result(
        &self,
        receipt: &Receipt,
        result: impl IntoJobResult,
    ) -> Result<v1::SettleOutcome> {
        let Some(result) = result.into_job_result() else {
            let outcomes = self.ack_by_receipt([receipt]).await?;
            return Ok(outcomes.first().copied().unwrap_or_default());
        };
        let item = settle_item(receipt, Settlement::Ack, "");
        let settled = self.settle_with_output(item, Output::Result(result));
        Ok(settled.await?.outcome)
    }

    /// Nacks or rejects a message by its receipt, with a `reason` as in [`settle_because`](Client::settle_because), and a traceback
    /// for its status. Of a traceback over 16 KiB, the cluster keeps the first and the last 8 KiB.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` for another kind of settlement; `QUEUE_FULL` if the traceback exceeds the namespace's quota. The message is not
    /// settled then. And the errors common to all calls: see [`Error`].
    pub async fn fail_with_traceback(
        &self,
        receipt: &Receipt,
        settlement: Settlement,
        reason: &str,
        traceback: impl Into<String>,
    ) -> Result<Settled> {
        let item = settle_item(receipt, settlement, reason);
        let output = Output::Traceback(traceback.into());
        self.settle_with_output(item, output).await
    }

    pub(crate) async fn settle_with_output(
        &self,
        item: v1::SettleItem,
        output: Output,
    ) -> Result<Settled> {
        if let Output::Result(result) = &output
            && result.body.len() > RESULT_BYTES_MAX
        {
            let bytes = result.body.len();
            let text = format!(
                "the result has {bytes} bytes, and the limit is 1 MiB; store it elsewhere, and return its address"
            );
            return Err(Error::invalid("INVALID_FIELD", text).with_field("result.body"));
        }
        let request = v1::SettleWithOutputRequest {
            item: Some(item),
            output: Some(output),
        };
        let what = "storing a result or a traceback";
        let response = self.call_newer(what, Repeat::UnlessFull, request).await?;
        Ok(Settled::new(response.outcome(), response.fate))
    }
}

impl From<u64> for MessageRef {
    fn from(id: u64) -> Self {
        Self::Id(id)
    }
}

impl From<&str> for MessageRef {
    fn from(deduplication_id: &str) -> Self {
        Self::DeduplicationId(deduplication_id.to_owned())
    }
}

impl From<String> for MessageRef {
    fn from(deduplication_id: String) -> Self {
        Self::DeduplicationId(deduplication_id)
    }
}
