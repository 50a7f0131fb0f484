//! What an operator does to a queue, or to a consumer group.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;
use crate::streams::ConsumerGroup;

impl Client {
    /// Permanently removes a queue's ready messages, and optionally its delayed ones. Purging a stream removes all its retained messages,
    /// for all its groups.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    /// Not retried if the outcome is unknown: new messages may have arrived since.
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
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn queue_stats(&self, queue: impl Into<String>) -> Result<v1::QueueStats> {
        self.group(queue, "").stats().await
    }

    /// Lists workers: streaming consumers, and programs that call [`receive`](Client::receive). An empty namespace in the request means
    /// that of this client, unless `all_namespaces` is set.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; `NOT_YET` from nodes older than release 0.3.0; and the errors common to all calls: see [`Error`](crate::Error).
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

    /// Lists who holds leases on a queue's messages, most messages first: streaming consumers, and callers of `receive`. Returns up to
    /// 1,000 holders, and the total number of holders.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn lease_holders(&self, queue: impl Into<String>) -> Result<v1::ListLeasesResponse> {
        self.group(queue, "").lease_holders().await
    }

    /// Takes messages back from one holder or from all, and returns their number. They are ready again at their old places, and this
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
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    /// Not retried if the outcome is unknown: the holders may have received other messages since. Call again to end the rest.
    pub async fn end_leases(
        &self,
        queue: impl Into<String>,
        holder: v1::end_leases_request::Holder,
    ) -> Result<u64> {
        self.group(queue, "").end_leases(holder).await
    }

    /// Pauses a queue's deliveries; publishing continues.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn pause_queue(&self, queue: impl Into<String>) -> Result<v1::PauseQueueResponse> {
        self.group(queue, "").pause().await
    }

    /// Resumes a queue's deliveries.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn resume_queue(&self, queue: impl Into<String>) -> Result<v1::ResumeQueueResponse> {
        self.group(queue, "").resume().await
    }
}

impl ConsumerGroup {
    /// Pauses deliveries to this group. Other groups and the stream's retention are not affected.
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

    /// Resumes the deliveries of this group.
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

    /// Returns the group's counts, as [`Client::queue_stats`] does.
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

    /// Lists the holders of the group's messages, as [`Client::lease_holders`] does.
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
