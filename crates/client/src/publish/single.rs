//! Publishing one message with one short call.

use std::future::IntoFuture;

use futures_util::future::BoxFuture;
use ticketrail_api::Reason;
use tonic::Code;

use super::{Publication, Published};
use crate::client::Client;
use crate::data::message::Message;
use crate::error::{Error, Result};

/// One message that is about to be published. Await it to get the confirm.
///
/// It is stored once, however often the client has to try. For many messages use a [`Producer`](crate::Producer), or
/// [`Client::publish`] for a batch that is all or nothing. The errors are those of [`Client::publish`].
#[derive(Debug)]
#[must_use = "nothing is published until this is awaited"]
pub struct Publishing {
    client: Client,
    publication: Publication,
    request_id: Option<String>,
}

impl Client {
    /// Publishes one message to a queue. A queue that does not exist is refused with `UNROUTABLE`.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Message};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// client.publish_to("orders", "one coffee").await?;
    ///
    /// let order = Message::new(r#"{"cups":2}"#).header("city", "Bern");
    /// let published = client.publish_to("orders", order).request_id("order-7").await?;
    /// println!("message {}, stored before: {}", published.message_id, published.duplicate);
    /// # Ok(())
    /// # }
    /// ```
    pub fn publish_to(&self, queue: impl Into<String>, message: impl Into<Message>) -> Publishing {
        Publishing::new(self, Publication::to_queue(queue, message))
    }

    /// Publishes one message to each queue that the bindings of an exchange lead to. A message that reaches no queue is refused with
    /// `UNROUTABLE`, unless it is [`optional`](Publishing::optional).
    pub fn publish_to_exchange(
        &self,
        exchange: impl Into<String>,
        routing_key: impl Into<String>,
        message: impl Into<Message>,
    ) -> Publishing {
        Publishing::new(
            self,
            Publication::to_exchange(exchange, routing_key, message),
        )
    }
}

impl Publishing {
    fn new(client: &Client, publication: Publication) -> Self {
        Self {
            client: client.clone(),
            publication,
            request_id: None,
        }
    }

    /// Sets a request id of 1 to 128 bytes, such as an order number, so that you can safely repeat the call, even from another process.
    ///
    /// **The cluster remembers the id for 5 minutes.** Within that time the same message is not stored again, and its confirm is a
    /// [`duplicate`](Published::duplicate). A different message is refused with `REQUEST_ID_REUSED`. After that time the message is
    /// stored again. If repeats can come later, make the handler idempotent, or use a [named producer](crate::ProducerBuilder).
    ///
    /// An empty id is refused with `INVALID_FIELD`.
    pub fn request_id(mut self, id: impl Into<String>) -> Self {
        self.request_id = Some(id.into());
        self
    }

    /// Drops the message if the exchange has no queue for it: see [`Publication::optional`].
    pub fn optional(mut self) -> Self {
        self.publication = self.publication.optional();
        self
    }

    async fn send(self) -> Result<Published> {
        let (client, batch) = (self.client, [self.publication]);
        let mut results = match self.request_id {
            None => client.publish(batch).await?,
            Some(id) if id.is_empty() => return Err(empty_request_id()),
            Some(id) => client.publish_with_request_id(id, batch).await?,
        };
        results.pop().ok_or_else(|| {
            let message = "the node answered a publish without a result";
            Error::new(Code::Internal, Reason::Internal.as_str(), message)
                .with_outcome_unknown(true)
        })
    }
}

impl IntoFuture for Publishing {
    type Output = Result<Published>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

fn empty_request_id() -> Error {
    let message = "`request_id` is empty, so a repeat would be stored again: give 1 to 128 bytes, or leave it out";
    Error::invalid(Reason::InvalidField.as_str(), message).with_field("request_id")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_empty_request_id_is_refused_before_anything_is_sent() {
        let client = Client::connect_lazy("127.0.0.1:1").unwrap();
        let publishing = client.publish_to("orders", "tea").request_id("");
        let error = publishing.await.unwrap_err();
        assert!(error.is(Reason::InvalidField) && !error.is_outcome_unknown());
        assert_eq!(error.field(), Some("request_id"));
    }

    #[tokio::test]
    async fn debug_is_short_and_has_no_body() {
        let client = Client::connect_lazy("127.0.0.1:1").unwrap();
        let message = Message::new("secret".repeat(1_000)).header("token", "secret");
        let shown = format!("{:?}", client.publish_to("orders", message));
        assert!(shown.contains("orders") && shown.contains("127.0.0.1:1"));
        assert!(!shown.contains("secret") && shown.len() < 500, "{shown}");
    }
}
