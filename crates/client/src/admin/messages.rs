//! Operator calls on individual messages: finding them, listing their history, and deleting, moving or replacing them.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;

impl Client {
    /// Searches a part of the messages for a text, for about a second. Continue for as long as there is a `next_page_token`. An empty
    /// namespace in the request means that of this client, unless `all_namespaces` is set.
    ///
    /// ```no_run
    /// use ticketrail_client::Client;
    /// use ticketrail_client::proto::SearchMessagesRequest;
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let mut request = SearchMessagesRequest {
    ///     text: "order 4711".to_owned(),
    ///     ..SearchMessagesRequest::default()
    /// };
    /// loop {
    ///     let page = client.search_messages(request.clone()).await?;
    ///     for found in &page.matches {
    ///         println!("{}: {}", found.queue, found.excerpt);
    ///     }
    ///     if page.next_page_token.is_empty() {
    ///         break;
    ///     }
    ///     request.page_token = page.next_page_token;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`; `NOT_YET` from nodes older than release 0.3.0; and the errors common to all calls: see
    /// [`Error`](crate::Error).
    pub async fn search_messages(
        &self,
        mut request: v1::SearchMessagesRequest,
    ) -> Result<v1::SearchMessagesResponse> {
        if !request.all_namespaces {
            self.fill_namespace(&mut request.namespace);
        }
        let what = "searching messages";
        self.call_newer(what, Repeat::Always, request).await
    }

    /// Lists what happened to a message and its copies, as far as the answering node remembers. The message may have left its queue.
    ///
    /// # Errors
    ///
    /// `NOT_YET` from nodes older than release 0.3.0; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn message_events(&self, message_id: u64) -> Result<v1::ListMessageEventsResponse> {
        let request = v1::ListMessageEventsRequest {
            namespace: self.namespace.clone(),
            message_id,
        };
        let what = "listing the events of a message";
        self.call_newer(what, Repeat::Always, request).await
    }

    /// Deletes up to 1,000 messages that are ready, delayed or parked. An empty namespace in the request means that of this client.
    ///
    /// A call whose answer was lost is repeated. Its messages are then reported as `NOT_FOUND`, because the first attempt deleted them.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`; `NOT_YET` until the cluster is upgraded to release 0.3.0; and the errors common to all calls: see
    /// [`Error`](crate::Error).
    pub async fn delete_messages(
        &self,
        mut request: v1::DeleteMessagesRequest,
    ) -> Result<v1::DeleteMessagesResponse> {
        self.fill_namespace(&mut request.namespace);
        let what = "deleting single messages";
        self.call_newer(what, Repeat::Always, request).await
    }

    /// Moves up to 1,000 messages that are ready, delayed or parked to the end of another queue. The namespace and a lost answer are
    /// treated as in [`delete_messages`](Client::delete_messages).
    ///
    /// # Errors
    ///
    /// Those of [`delete_messages`](Client::delete_messages). `QUEUE_NOT_FOUND` may also mean the target.
    pub async fn move_messages(
        &self,
        mut request: v1::MoveMessagesRequest,
    ) -> Result<v1::MoveMessagesResponse> {
        self.fill_namespace(&mut request.namespace);
        let what = "moving single messages";
        self.call_newer(what, Repeat::Always, request).await
    }

    /// Publishes a message to the end of a queue and deletes a ready, delayed or parked message of that queue, in one command. An empty
    /// namespace in the request means that of this client.
    ///
    /// # Errors
    ///
    /// `MESSAGE_NOT_FOUND`: the old message is gone or leased. If the [outcome is unknown](crate::Error::is_outcome_unknown), too, an
    /// earlier attempt may have replaced it. `NOT_YET` until the cluster is upgraded to release 0.3.0. Those of [`Client::publish`].
    pub async fn replace_message(
        &self,
        mut request: v1::ReplaceMessageRequest,
    ) -> Result<v1::ReplaceMessageResponse> {
        self.fill_namespace(&mut request.namespace);
        let what = "replacing a message";
        // A second attempt does not find the old message, so nothing is published twice.
        self.call_newer(what, Repeat::Always, request).await
    }
}
