//! Publishing without a stream: one batch, all or nothing; and cancelling delayed messages.

pub(crate) mod single;

use std::sync::Once;

use ticketrail_api::Reason;
use ticketrail_api::v1;
use tokio::time::Instant;

use crate::client::Client;
use crate::client::call::{Repeat, is_full_of_request_ids};
use crate::data::message::Message;
use crate::data::random_id::random_id;
use crate::error::{Error, Result};

/// The maximum number of delayed messages that one call can cancel.
const CANCELLED_MAX: usize = 1_000;

/// One message and where it goes.
#[derive(Debug, Clone)]
pub struct Publication(pub(crate) v1::PublishItem);

impl Publication {
    /// A message for the queue of this name; refused with `UNROUTABLE` if it does not exist.
    pub fn to_queue(queue: impl Into<String>, message: impl Into<Message>) -> Self {
        Self::to_exchange(String::new(), queue, message)
    }

    /// A message for each queue that this exchange's bindings lead to; refused with `UNROUTABLE` if there is none, unless it is
    /// [`optional`](Self::optional). The routing key is up to 255 bytes; fanout and headers exchanges do not look at it.
    pub fn to_exchange(
        exchange: impl Into<String>,
        routing_key: impl Into<String>,
        message: impl Into<Message>,
    ) -> Self {
        Self(v1::PublishItem {
            exchange: exchange.into(),
            routing_key: routing_key.into(),
            mandatory: true,
            message: Some(message.into().into()),
        })
    }

    /// Lets an exchange drop the message if it matches no queue. The drop is counted, and confirmed with [`queues`](Published::queues)
    /// set to 0. Publishing directly to a missing queue still fails, since the name may be misspelt.
    #[must_use]
    pub fn optional(mut self) -> Self {
        self.0.mandatory = false;
        self
    }
}

impl From<Publication> for v1::PublishItem {
    fn from(publication: Publication) -> Self {
        publication.0
    }
}

/// The confirmation of a published message, which has been fsynced on a majority of the nodes.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Published {
    /// The message's id: unique in the cluster, increasing within a namespace. 0 for a duplicate whose first publish is too
    /// long ago for its id to be remembered.
    pub message_id: u64,
    /// The number of queues that received the message.
    pub queues: u32,
    /// Whether the message was not stored again, because an earlier call, or an attempt whose answer was lost, had already stored it.
    /// Also true if all its queues remember its [`deduplication_id`](Message::deduplication_id).
    pub duplicate: bool,
    /// The producer's sequence; 0 without one.
    pub sequence: u64,
    /// The log position at which the message was committed; `None` for a duplicate sent on a publish stream.
    pub position: Option<v1::CommitPosition>,
}

impl Client {
    /// Publishes a batch of 1..100 messages and up to 4 MiB, all or nothing. Returns one result per message, in order. For a single message,
    /// use [`publish_to`](Client::publish_to).
    ///
    /// The batch is stored only once: all attempts carry the same random `request_id`, so the client can retry even after an unknown outcome.
    /// It then retries for at most 4 more minutes, because the cluster forgets the id after 5. If a queue is full, the call waits for space,
    /// up to the [`timeout`](crate::ClientOptions::timeout). To repeat the call safely yourself, choose the id with
    /// [`publish_with_request_id`](Client::publish_with_request_id).
    ///
    /// A cluster accepts no request ids while it is being upgraded from release 0.1.0, or once it has received 4,000,000 within 5 minutes.
    /// The client then retries only after failures that are known to have stored nothing.
    ///
    /// # Errors
    ///
    /// `UNROUTABLE`, `EXCHANGE_NOT_FOUND`, `TOO_MANY_COPIES`, `QUEUE_FULL`, `QUEUE_TOO_SMALL`, `TOO_MANY_KEYS`,
    /// `TOO_MANY_DEDUPLICATION_IDS`, `KEY_REQUIRED`, `OVERLOADED`, `INVALID_FIELD`; and the errors common to all calls: see
    /// [`Error`](crate::Error).
    /// If one message is refused, the whole batch fails, and the error's [field](crate::Error::field) identifies that message.
    pub async fn publish(
        &self,
        batch: impl IntoIterator<Item = Publication>,
    ) -> Result<Vec<Published>> {
        let begun = Instant::now();
        let mut request = v1::PublishRequest {
            request_id: random_id(),
            ..self.publish_request(batch)
        };
        match self
            .send_batch(Repeat::WithRequestId, request.clone())
            .await
        {
            Err(error) if takes_no_request_id(&error) => {
                request.request_id.clear();
                let rest = Self {
                    timeout: self.timeout.saturating_sub(begun.elapsed()),
                    ..self.clone()
                };
                rest.send_batch(Repeat::IfNothingDone, request).await
            }
            answer => answer,
        }
    }

    /// As [`publish`](Client::publish), under an id of your own: up to 128 bytes, such as a random UUID, one for each batch. A repeated call
    /// within 5 minutes with the same id and the same batch, even from another process, gets the first answer, with
    /// [`duplicate`](Published::duplicate), and nothing is stored twice.
    ///
    /// **After 5 minutes the id is forgotten**, and the same batch is stored again. An empty id gives no protection: the batch is sent
    /// without one, and the process logs one warning.
    ///
    /// ```no_run
    /// use std::time::{Duration, Instant};
    /// use ticketrail_client::{Client, Publication};
    ///
    /// # async fn example(client: Client, payment_id: &str) -> ticketrail_client::Result<()> {
    /// let receipt = || Publication::to_queue("receipts", "4 euros");
    /// // After 5 minutes the id is forgotten, and the same would be stored again.
    /// let begun = Instant::now();
    /// let is_known = || begun.elapsed() < Duration::from_secs(240);
    /// let mut answer = client.publish_with_request_id(payment_id, [receipt()]).await;
    /// while is_known() && answer.as_ref().is_err_and(|error| error.is_outcome_unknown()) {
    ///     answer = client.publish_with_request_id(payment_id, [receipt()]).await;
    /// }
    /// println!("stored once, as message {}", answer?[0].message_id);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`publish`](Client::publish); `REQUEST_ID_REUSED` if the id was used for another batch; `NOT_YET` while the cluster is being
    /// upgraded from release 0.1.0, which knows no such ids.
    pub async fn publish_with_request_id(
        &self,
        request_id: impl Into<String>,
        batch: impl IntoIterator<Item = Publication>,
    ) -> Result<Vec<Published>> {
        let request = v1::PublishRequest {
            request_id: request_id.into(),
            ..self.publish_request(batch)
        };
        let repeat = match request.request_id.is_empty() {
            true => {
                warn_of_an_empty_request_id();
                Repeat::IfNothingDone
            }
            false => Repeat::WithOwnRequestId,
        };
        self.send_batch(repeat, request).await
    }

    /// Removes messages whose publish delay is not over, from one queue or from all. Returns the ids of those that are not, or no longer,
    /// waiting. More than 1,000 go in several calls, sequentially.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use ticketrail_client::{Client, Message, Publication};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let reminder = Message::new("call Ada").delay(Duration::from_secs(3_600));
    /// let published = client.publish([Publication::to_queue("reminders", reminder)]).await?;
    /// let too_late = client.cancel_delayed(Some("reminders"), [published[0].message_id]).await?;
    /// assert!(too_late.is_empty());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; `INVALID_FIELD` if no queue is named and over 1,000 have delayed messages; and the errors common to all calls: see
    /// [`Error`](crate::Error). The call is not retried if its outcome is unknown, since a retry would report the cancelled messages as not
    /// waiting. Calling again is safe.
    pub async fn cancel_delayed(
        &self,
        queue: Option<&str>,
        message_ids: impl IntoIterator<Item = u64>,
    ) -> Result<Vec<u64>> {
        let message_ids: Vec<u64> = message_ids.into_iter().collect();
        let mut missing = Vec::new();
        for chunk in message_ids.chunks(CANCELLED_MAX) {
            let request = v1::CancelDelayedRequest {
                namespace: self.namespace.clone(),
                queue: queue.unwrap_or_default().to_owned(),
                message_ids: chunk.to_vec(),
            };
            let response = self.call(Repeat::IfNothingDone, request).await?;
            missing.extend(response.missing_message_ids);
        }
        Ok(missing)
    }

    /// Builds a request without an id or sequence by which the cluster could recognize a retry.
    pub(crate) fn publish_request(
        &self,
        batch: impl IntoIterator<Item = Publication>,
    ) -> v1::PublishRequest {
        v1::PublishRequest {
            namespace: self.namespace.clone(),
            items: batch.into_iter().map(Into::into).collect(),
            producer: None,
            request_id: String::new(),
        }
    }

    pub(crate) async fn send_batch(
        &self,
        repeat: Repeat,
        request: v1::PublishRequest,
    ) -> Result<Vec<Published>> {
        let producer = request.producer.as_ref();
        let first_sequence = producer.map(|producer| producer.first_sequence);
        let response = self.call(repeat, request).await?;
        let position = response.position;
        let results = (0..).zip(response.results);
        let published = results.map(|(place, result)| Published {
            message_id: result.message_id,
            queues: result.queues,
            duplicate: result.duplicate,
            sequence: first_sequence.map_or(0, |first| first + place),
            position,
        });
        Ok(published.collect())
    }
}

/// Warns once about an empty request id. It is not an error, because release 0.2.0 of this crate accepted it.
fn warn_of_an_empty_request_id() {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!(
            "`request_id` is empty, so a repeated publish is stored again: give 1 to 128 bytes"
        );
    });
}

/// Whether the cluster refused the request id and stored nothing, because it is being upgraded from release 0.1.0 or holds too many ids.
fn takes_no_request_id(error: &Error) -> bool {
    let not_yet = error.is(Reason::NotYet) && error.field() == Some("request_id");
    (not_yet || is_full_of_request_ids(error)) && !error.is_outcome_unknown()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(reason: &str, field: &str) -> Error {
        Error::from(&v1::Refusal {
            reason: reason.to_owned(),
            field: field.to_owned(),
            ..Default::default()
        })
    }

    #[test]
    fn a_batch_goes_without_its_request_id_only_where_surely_nothing_was_stored() {
        let not_yet = refused("NOT_YET", "request_id");
        assert!(takes_no_request_id(&not_yet));
        // After an unknown outcome the request id must be kept: an earlier attempt may have been stored under it.
        let unsure = not_yet.with_outcome_unknown(true);
        assert!(!takes_no_request_id(&unsure));
        let other = refused("NOT_YET", "items[0].message.properties.group_key");
        assert!(!takes_no_request_id(&other));
        assert!(!takes_no_request_id(&refused(
            "INVALID_FIELD",
            "request_id"
        )));
    }
}
