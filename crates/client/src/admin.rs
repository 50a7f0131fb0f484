//! What an operator does to a queue.

use ticketrail_proto::v1;

use crate::call::Repeat;
use crate::client::Client;
use crate::error::Result;

impl Client {
    /// Removes the ready messages of a queue for good, and the delayed ones on request.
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
        self.call(Repeat::IfNothingDone, request, async |channel, request| {
            Self::admin(channel).purge_queue(request).await
        })
        .await
    }

    /// The counts of a queue, exact at one point of the log.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn queue_stats(&self, queue: impl Into<String>) -> Result<v1::QueueStats> {
        let request = v1::GetQueueStatsRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
        };
        let response = self
            .call(Repeat::Always, request, async |channel, request| {
                Self::admin(channel).get_queue_stats(request).await
            })
            .await?;
        Ok(response.stats.unwrap_or_default())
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
        let what = "listing consumers";
        self.call_newer(what, Repeat::Always, request, async |channel, request| {
            Self::consumer_service(channel)
                .list_consumers(request)
                .await
        })
        .await
    }

    /// Who holds messages of a queue, most of them first: consumers, and those who received them by a call. Up to 1,000; the answer says
    /// how many there are.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn lease_holders(&self, queue: impl Into<String>) -> Result<v1::ListLeasesResponse> {
        let request = v1::ListLeasesRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
        };
        self.call(Repeat::Always, request, async |channel, request| {
            Self::admin(channel).list_leases(request).await
        })
        .await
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
        let request = v1::EndLeasesRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
            holder: Some(holder),
        };
        let response = self
            .call(Repeat::IfNothingDone, request, async |channel, request| {
                Self::admin(channel).end_leases(request).await
            })
            .await?;
        Ok(response.ended)
    }

    /// Stops granting; publishing goes on.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn pause_queue(&self, queue: impl Into<String>) -> Result<v1::PauseQueueResponse> {
        let request = v1::PauseQueueRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
        };
        self.call(Repeat::Always, request, async |channel, request| {
            Self::admin(channel).pause_queue(request).await
        })
        .await
    }

    /// Grants again.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn resume_queue(&self, queue: impl Into<String>) -> Result<v1::ResumeQueueResponse> {
        let request = v1::ResumeQueueRequest {
            namespace: self.namespace.clone(),
            queue: queue.into(),
        };
        self.call(Repeat::Always, request, async |channel, request| {
            Self::admin(channel).resume_queue(request).await
        })
        .await
    }
}
