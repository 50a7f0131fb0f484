//! Lists the message keys (`group_key`) that have messages waiting in a queue or a consumer group.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;
use crate::streams::ConsumerGroup;

impl Client {
    /// Lists the 20 [ordering keys](crate::Message::group_key) of a work queue that have waited longest. Each comes with the message
    /// that it waits for. A key waits if it has a message behind another one, or if a parked message blocks it.
    ///
    /// ```no_run
    /// use ticketrail_client::Client;
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// for key in client.keys("orders").await?.keys {
    ///     let head = key.head.unwrap_or_default();
    ///     println!("{} of {} wait for message {}", key.waiting, key.key, head.message_id);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`list_keys`](Client::list_keys).
    pub async fn keys(&self, queue: impl Into<String>) -> Result<v1::ListKeysResponse> {
        self.group(queue, "").keys().await
    }

    /// As [`keys`](Client::keys), with a choice of keys, order and number. An empty namespace in the request means that of this client.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `GROUP_REQUIRED`, `GROUP_NOT_FOUND`, `NOT_A_STREAM`, `INVALID_FIELD`; `NOT_YET` from nodes older than release
    /// 0.3.0; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_keys(
        &self,
        mut request: v1::ListKeysRequest,
    ) -> Result<v1::ListKeysResponse> {
        self.fill_namespace(&mut request.namespace);
        let what = "listing keys";
        self.call_newer(what, Repeat::Always, request).await
    }
}

impl ConsumerGroup {
    /// As [`Client::keys`], for this group.
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`].
    pub async fn keys(&self) -> Result<v1::ListKeysResponse> {
        let request = v1::ListKeysRequest {
            queue: self.stream.clone(),
            group: self.name.clone(),
            ..Default::default()
        };
        self.client.list_keys(request).await
    }
}
