//! Settling deliveries and publishing messages in one call, all or nothing.

use ticketrail_api::Reason;
use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::data::delivery::Receipt;
use crate::data::message::Message;
use crate::data::random_id::random_id;
use crate::data::settlement::{Settlement, settle_item};
use crate::error::{Error, Result};
use crate::publish::{Publication, Published};

/// Settlements and messages that take effect together: see [`Client::transact`].
#[derive(Debug, Clone, Default)]
#[must_use = "nothing is done until it is passed to `Client::transact`"]
pub struct Transaction {
    settlements: Vec<v1::SettleItem>,
    items: Vec<v1::PublishItem>,
    request_id: Option<String>,
}

/// A transaction that is fsynced on a majority of the nodes.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Transacted {
    /// One result for each message, in order.
    pub published: Vec<Published>,
    /// Whether the transaction was already committed: by an earlier call, or by an attempt of this call whose answer was lost.
    pub duplicate: bool,
    /// The log position at which the transaction was committed. For a duplicate, this is later than the original commit.
    pub position: Option<v1::CommitPosition>,
}

impl Transaction {
    /// An empty transaction. It needs at least one settlement or message.
    pub fn new() -> Self {
        Self::default()
    }

    /// Acknowledges a delivery.
    pub fn ack(self, receipt: &Receipt) -> Self {
        self.settle(receipt, Settlement::Ack)
    }

    /// Settles a delivery in any way except [`Settlement::Extend`]. A transaction has up to 1,000 settlements, each for a different message.
    pub fn settle(self, receipt: &Receipt, settlement: Settlement) -> Self {
        self.settle_because(receipt, settlement, "")
    }

    /// As [`settle`](Self::settle), with the reason why the work failed, as in [`Client::settle_because`].
    pub fn settle_because(
        mut self,
        receipt: &Receipt,
        settlement: Settlement,
        reason: &str,
    ) -> Self {
        self.settlements
            .push(settle_item(receipt, settlement, reason));
        self
    }

    /// Publishes a message. A transaction has up to 100 messages and 4 MiB.
    pub fn publish(mut self, publication: Publication) -> Self {
        self.items.push(publication.into());
        self
    }

    /// Publishes a message to a queue or a stream.
    pub fn publish_to(self, queue: impl Into<String>, message: impl Into<Message>) -> Self {
        self.publish(Publication::to_queue(queue, message))
    }

    /// Sets an idempotency key of 1 to 128 bytes, so that you can safely repeat the call, even from another process.
    ///
    /// The cluster remembers the id for 5 minutes, not counting time without a leader. Within that time a repeated transaction gets the
    /// original answer. Later, a repeat is refused if it has a settlement; otherwise its messages are stored again.
    pub fn request_id(mut self, id: impl Into<String>) -> Self {
        self.request_id = Some(id.into());
        self
    }
}

impl Client {
    /// Settles deliveries and publishes messages, on any queues and streams of the namespace. All of it takes effect, or nothing does.
    ///
    /// It takes effect once, however often it is tried: each attempt has the same request id. If a queue is full, it waits within the
    /// [`timeout`](crate::ClientOptions::timeout). For a worker that does this with each delivery, see
    /// [`transform`](crate::ConsumerBuilder::transform).
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Reason, Transaction, Wanted};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// for order in client.receive("orders", Wanted::up_to(1)).await? {
    ///     let transaction = Transaction::new()
    ///         .ack(order.receipt())
    ///         .publish_to("invoices", order.body().clone());
    ///     match client.transact(transaction).await {
    ///         Ok(done) => println!("invoice {}", done.published[0].message_id),
    ///         Err(error) if !error.refused_settlements().is_empty() => println!("another worker has it"),
    ///         Err(error) => return Err(error),
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `TRANSACTION_REFUSED`: [`refused_settlements`](Error::refused_settlements) and
    /// [`refused_publications`](Error::refused_publications) name each wrong item. `INVALID_FIELD`, `REQUEST_ID_REUSED`, `OVERLOADED`;
    /// `NOT_YET` until the cluster is upgraded to release 0.3.0; and the errors common to all calls: see [`Error`].
    pub async fn transact(&self, transaction: Transaction) -> Result<Transacted> {
        let request_id = transaction.request_id.unwrap_or_else(random_id);
        if request_id.is_empty() {
            let message = "`request_id` is empty: give 1 to 128 bytes, or leave it out";
            let error = Error::invalid(Reason::InvalidField.as_str(), message);
            return Err(error.with_field("request_id"));
        }
        let request = v1::TransactRequest {
            namespace: self.namespace.clone(),
            settlements: transaction.settlements,
            items: transaction.items,
            request_id,
        };
        let (what, repeat) = ("a transaction", Repeat::WithOwnRequestId);
        let response = self.call_newer(what, repeat, request).await?;
        let position = response.position;
        let published = response.results.into_iter().map(|result| Published {
            message_id: result.message_id,
            queues: result.queues,
            duplicate: result.duplicate,
            sequence: 0,
            position,
        });
        Ok(Transacted {
            published: published.collect(),
            duplicate: response.duplicate,
            position,
        })
    }
}
