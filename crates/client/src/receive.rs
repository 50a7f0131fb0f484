//! Consuming with single calls instead of a `Consume` stream: receive messages, settle them by receipt, or peek at them.

use std::time::Duration;

use ticketrail_api::v1;
use tokio::time::Instant;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::data::convert;
use crate::data::delivery::{Delivery, Receipt};
use crate::data::random_id::random_id;
use crate::data::settlement::{Settled, Settlement, settle_item};
use crate::error::Result;
use crate::transport::pool::Route;

/// How many settlements one call carries.
const SETTLE_ITEMS_MAX: usize = 1_000;
/// A receive of more messages goes to any node, so that all nodes share the work of delivering.
const AT_LEADER_MESSAGES_MAX: u32 = 10;

/// What a [`Client::receive`] asks for.
#[derive(Debug, Clone, Default)]
pub struct Wanted {
    max_messages: Option<u32>,
    wait: Duration,
    max_batch_wait: Duration,
    lease: Option<Duration>,
    attempt_id: Option<String>,
    name: String,
    group: String,
    key_prefetch: Option<u32>,
}

impl Wanted {
    /// Asks for at most `max_messages` (1..1,000), without waiting.
    pub fn up_to(max_messages: u32) -> Self {
        Self {
            max_messages: Some(max_messages),
            ..Self::default()
        }
    }

    /// Sets how long to wait for the first message (0..20 s).
    #[must_use]
    pub fn wait(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    /// Sets how long to wait for a full batch once a message is ready (0..20 s). Nothing is leased meanwhile, so a caller without this
    /// option can take the messages. Nodes of release 0.1.0 do not wait.
    #[must_use]
    pub fn max_batch_wait(mut self, wait: Duration) -> Self {
        self.max_batch_wait = wait;
        self
    }

    /// Sets how long each message is leased (0..12 h), instead of the queue's `lease_duration`. Zero returns messages without taking them.
    #[must_use]
    pub fn lease(mut self, lease: Duration) -> Self {
        self.lease = Some(lease);
        self
    }

    /// Sets the id of this attempt. A later call with the same id gets the same deliveries, which recovers an answer lost in a process crash.
    /// Retries within one call reuse their id automatically.
    #[must_use]
    pub fn attempt_id(mut self, id: impl Into<String>) -> Self {
        self.attempt_id = Some(id.into());
        self
    }

    /// Sets the display name that [`Client::list_consumers`] shows: up to 255 bytes. Calls with the same name, from the same program and
    /// host, count as one consumer.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Takes the messages as a member of this consumer group. A stream needs it, and a work queue refuses it.
    #[must_use]
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.group = group.into();
        self
    }

    /// Sets the maximum number of messages per [ordering key](crate::Message::group_key): 1..1,000; default 1. Process a key's messages in
    /// order. If one fails or is released, the leases of the key's later messages end.
    #[must_use]
    pub fn key_prefetch(mut self, messages: u32) -> Self {
        self.key_prefetch = Some(messages);
        self
    }
}

impl Client {
    /// Leases messages from a queue; the result may be empty. A lost answer is requested again, so no lease is left without a holder.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`, `GROUP_REQUIRED`, `GROUP_NOT_FOUND`, `WRONG_GROUP_TYPE`,
    /// `NOT_A_STREAM`; and the errors common to all calls: see
    /// [`Error`](crate::Error). A cancelled call may leave messages leased to nobody until their leases end, unless you repeat the call with
    /// the same [`attempt_id`](Wanted::attempt_id).
    pub async fn receive(&self, queue: impl Into<String>, wanted: Wanted) -> Result<Vec<Delivery>> {
        if wanted.key_prefetch > Some(1) {
            self.check_field("key_prefetch").await?;
        }
        let request = v1::ReceiveRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
            max_messages: wanted.max_messages,
            wait: Some(convert::to_proto(wanted.wait)),
            max_batch_wait: Some(convert::to_proto(wanted.max_batch_wait)),
            lease_duration: wanted.lease.map(convert::to_proto),
            receive_attempt_id: wanted.attempt_id.unwrap_or_else(random_id),
            group: wanted.group,
            consumer_name: wanted.name,
            key_prefetch: wanted.key_prefetch,
        };
        let route = match wanted.max_messages > Some(AT_LEADER_MESSAGES_MAX) {
            true => Route::AnyNode,
            false => Route::Leader,
        };
        let response = self
            .call_waiting(
                route,
                Repeat::Always,
                wanted.wait.saturating_add(wanted.max_batch_wait),
                request,
            )
            .await?;
        let now = Instant::now();
        let deliveries = response.deliveries.into_iter();
        Ok(deliveries.map(|one| Delivery::new(one, now)).collect())
    }

    /// Settles leases by their receipts, independently of each other. Returns one outcome per item, in order. More than 1,000 items are
    /// split into sequential calls. After an error some items may already be settled, but it is safe to retry all of them.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; `INVALID_FIELD` if a receipt is not from this queue: then nothing in its batch of up to 1,000 is settled;
    /// and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn settle(
        &self,
        queue: impl Into<String>,
        items: impl IntoIterator<Item = (Receipt, Settlement)>,
    ) -> Result<Vec<v1::SettleOutcome>> {
        let items = items.into_iter();
        let items = items.map(|(receipt, settlement)| settle_item(&receipt, settlement, ""));
        self.settle_items(queue.into(), items.collect())
            .await
            .map(outcomes)
    }

    /// As [`settle`](Client::settle), with the reason why the work on each message failed. The cluster keeps its first 256 bytes. Only
    /// a nack and a reject have a reason; that of other settlements is left out. The queue's name may be empty, as in
    /// [`settle_by_receipt`](Client::settle_by_receipt).
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Settlement, Wanted};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// for delivery in client.receive("orders", Wanted::up_to(1).name("kitchen")).await? {
    ///     let failed = (delivery.receipt().clone(), Settlement::Nack(None), "the oven is off");
    ///     client.settle_because("orders", [failed]).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`settle`](Client::settle).
    pub async fn settle_because(
        &self,
        queue: impl Into<String>,
        items: impl IntoIterator<Item = (Receipt, Settlement, impl AsRef<str>)>,
    ) -> Result<Vec<v1::SettleOutcome>> {
        self.settle_with_fates(queue, items).await.map(outcomes)
    }

    /// As [`settle_because`](Client::settle_because), and also returns what became of each message that was nacked or rejected.
    ///
    /// # Errors
    ///
    /// As [`settle`](Client::settle).
    pub async fn settle_with_fates(
        &self,
        queue: impl Into<String>,
        items: impl IntoIterator<Item = (Receipt, Settlement, impl AsRef<str>)>,
    ) -> Result<Vec<Settled>> {
        let items = items.into_iter();
        let items = items.map(|(receipt, how, why)| settle_item(&receipt, how, why.as_ref()));
        self.settle_items(queue.into(), items.collect()).await
    }

    async fn settle_items(
        &self,
        queue: String,
        items: Vec<v1::SettleItem>,
    ) -> Result<Vec<Settled>> {
        let mut answers = Vec::with_capacity(items.len());
        for chunk in items.chunks(SETTLE_ITEMS_MAX) {
            let request = v1::SettleRequest {
                namespace: self.namespace.clone(),
                queue: queue.clone(),
                items: chunk.to_vec(),
            };
            let mut response = self.call(Repeat::Always, request).await?;
            answers.extend((0..).zip(&response.results).map(|(index, result)| {
                Settled::new(result.outcome(), response.fates.remove(&index))
            }));
        }
        Ok(answers)
    }

    /// Acknowledges messages by their receipts.
    ///
    /// # Errors
    ///
    /// As [`settle`](Client::settle).
    pub async fn ack<'a>(
        &self,
        queue: impl Into<String>,
        receipts: impl IntoIterator<Item = &'a Receipt>,
    ) -> Result<Vec<v1::SettleOutcome>> {
        let items = receipts
            .into_iter()
            .map(|receipt| (receipt.clone(), Settlement::Ack));
        self.settle(queue, items).await
    }

    /// As [`settle`](Client::settle), without a queue name. Each receipt identifies its queue, so the receipts may be from several queues.
    ///
    /// # Errors
    ///
    /// As [`settle`](Client::settle), except that a deleted queue is reported in the item's outcome. Nodes of release 0.1.0 refuse this call.
    pub async fn settle_by_receipt(
        &self,
        items: impl IntoIterator<Item = (Receipt, Settlement)>,
    ) -> Result<Vec<v1::SettleOutcome>> {
        self.settle("", items).await
    }

    /// As [`ack`](Client::ack), without the name of the queue.
    ///
    /// # Errors
    ///
    /// As [`settle_by_receipt`](Client::settle_by_receipt).
    pub async fn ack_by_receipt<'a>(
        &self,
        receipts: impl IntoIterator<Item = &'a Receipt>,
    ) -> Result<Vec<v1::SettleOutcome>> {
        self.ack("", receipts).await
    }

    /// Returns a page of messages without changing anything. The namespace of the request is filled in.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`; `NOT_YET` for a filter on failures until the cluster is upgraded to release 0.3.0; and the errors
    /// common to all calls: see [`Error`](crate::Error).
    pub async fn peek(&self, mut request: v1::PeekRequest) -> Result<v1::PeekResponse> {
        request.namespace = self.namespace.clone();
        self.check_group(&request.group).await?;
        let filter = request.filter.as_ref();
        if let Some(filter) = filter {
            self.check_filter_known(filter).await?;
        }
        let offsets = filter.map_or_else(Vec::new, |filter| filter.offsets.clone());
        let mut page = self.call(Repeat::Always, request).await?;
        // Filter by offset here as well, because a node of release 0.2.0 ignores the filter's offsets.
        page.messages
            .retain(|message| offsets.is_empty() || offsets.contains(&message.offset));
        Ok(page)
    }
}

fn outcomes(answers: Vec<Settled>) -> Vec<v1::SettleOutcome> {
    answers.into_iter().map(|answer| answer.outcome).collect()
}
