//! What an operator does to a queue, or to a consumer group.

use ticketrail_api::v1;

use crate::call::Repeat;
use crate::client::Client;
use crate::error::Result;
use crate::streams::ConsumerGroup;

impl Client {
    /// Removes the ready messages of a queue for good, and the delayed ones on request. A stream loses all that it keeps, for all
    /// its groups.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    /// Not repeated where the outcome is unknown: messages may have come since.
    pub async fn purge_queue(
        &self,
        queue: impl Into<String>,
        include_delayed: bool,
    ) -> Result<v1::PurgeQueueResponse> {
        let request = v1::PurgeQueueRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
            include_delayed,
        };
        self.call(Repeat::IfNothingDone, request).await
    }

    /// The counts of a queue, exact at one point of the log.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn queue_stats(&self, queue: impl Into<String>) -> Result<v1::QueueStats> {
        self.group(queue, "").stats().await
    }

    /// Who works on queues: consumers with a stream, and programs that call [`receive`](Client::receive). An empty namespace in the
    /// request means that of this client, unless `all_namespaces` is set.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; `NOT_YET` from nodes older than release 0.3.0; and what any call may end with: see [`Error`](crate::Error).
    pub async fn list_consumers(
        &self,
        mut request: v1::ListConsumersRequest,
    ) -> Result<v1::ListConsumersResponse> {
        if !request.all_namespaces {
            self.fill_namespace(&mut request.namespace);
        }
        self.check_group(&request.group).await?;
        let what = "listing consumers";
        self.call_newer(what, Repeat::Always, request).await
    }

    /// Who holds messages of a queue, most of them first: consumers, and those who received them by a call. Up to 1,000; the answer says
    /// how many there are.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn lease_holders(&self, queue: impl Into<String>) -> Result<v1::ListLeasesResponse> {
        self.group(queue, "").lease_holders().await
    }

    /// Takes messages back from one of those who hold them, or from all; how many. They are ready again at their old places, and this
    /// delivery does not count.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, LeasesOf};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// for holder in client.lease_holders("orders").await?.holders {
    ///     println!("{} messages at {}", holder.messages, holder.client);
    /// }
    /// let ended = client.end_leases("orders", LeasesOf::Everybody(true)).await?;
    /// println!("{ended} messages are ready again");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    /// Not repeated where the outcome is unknown: they may have got others since. Asking again does the rest.
    pub async fn end_leases(
        &self,
        queue: impl Into<String>,
        holder: v1::end_leases_request::Holder,
    ) -> Result<u64> {
        self.group(queue, "").end_leases(holder).await
    }

    /// Stops granting; publishing goes on.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn pause_queue(&self, queue: impl Into<String>) -> Result<v1::PauseQueueResponse> {
        self.group(queue, "").pause().await
    }

    /// Grants again.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn resume_queue(&self, queue: impl Into<String>) -> Result<v1::ResumeQueueResponse> {
        self.group(queue, "").resume().await
    }
}

impl ConsumerGroup {
    /// Stops the deliveries of this group. Other groups go on, and so does retention.
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`].
    pub async fn pause(&self) -> Result<v1::PauseQueueResponse> {
        self.client.check_group(&self.name).await?;
        let request = v1::PauseQueueRequest {
            namespace: self.client.namespace.clone(),
            queue: self.stream.clone(),
            group: self.name.clone(),
        };
        self.client.call(Repeat::Always, request).await
    }

    /// Delivers again.
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`].
    pub async fn resume(&self) -> Result<v1::ResumeQueueResponse> {
        self.client.check_group(&self.name).await?;
        let request = v1::ResumeQueueRequest {
            namespace: self.client.namespace.clone(),
            queue: self.stream.clone(),
            group: self.name.clone(),
        };
        self.client.call(Repeat::Always, request).await
    }

    /// Its counts, as [`Client::queue_stats`] gives them.
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`].
    pub async fn stats(&self) -> Result<v1::QueueStats> {
        self.client.check_group(&self.name).await?;
        let request = v1::GetQueueStatsRequest {
            namespace: self.client.namespace.clone(),
            queue: self.stream.clone(),
            group: self.name.clone(),
        };
        let response = self.client.call(Repeat::Always, request).await?;
        Ok(response.stats.unwrap_or_default())
    }

    /// Who holds its messages, as in [`Client::lease_holders`].
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`].
    pub async fn lease_holders(&self) -> Result<v1::ListLeasesResponse> {
        self.client.check_group(&self.name).await?;
        let request = v1::ListLeasesRequest {
            namespace: self.client.namespace.clone(),
            queue: self.stream.clone(),
            group: self.name.clone(),
        };
        self.client.call(Repeat::Always, request).await
    }

    /// Takes messages back from their holders, as [`Client::end_leases`] does.
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`].
    pub async fn end_leases(&self, holder: v1::end_leases_request::Holder) -> Result<u64> {
        self.client.check_group(&self.name).await?;
        let request = v1::EndLeasesRequest {
            namespace: self.client.namespace.clone(),
            queue: self.stream.clone(),
            group: self.name.clone(),
            holder: Some(holder),
        };
        let response = self.client.call(Repeat::IfNothingDone, request).await?;
        Ok(response.ended)
    }
}
