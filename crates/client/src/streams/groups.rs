//! Declaring streams and their groups, and listing the groups.

use ticketrail_api::v1;

use super::StreamPosition;
use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::error::{Error, Result};
use crate::topology::{PAGE_SIZE, QueueOptions};

impl Client {
    /// Creates a stream unless it exists with the same settings.
    ///
    /// The options set its retention: [`max_age`](QueueOptions::max_age), [`max_bytes`](QueueOptions::max_bytes),
    /// [`max_messages`](QueueOptions::max_messages), [`max_partition_bytes`](QueueOptions::max_partition_bytes) and
    /// [`compact`](QueueOptions::compact), or else [`keep_forever`](QueueOptions::keep_forever). Delivery settings
    /// belong to [each group](Client::declare_group). The calls that show, change, purge and delete a queue also accept a stream.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` if the options set no retention; `NOT_YET` until the cluster is upgraded to release 0.3.0; and the errors of
    /// [`declare_queue`](Client::declare_queue).
    pub async fn declare_stream(
        &self,
        name: impl Into<String>,
        options: QueueOptions,
    ) -> Result<v1::CreateQueueResponse> {
        self.declare_queue(name, options.of_stream()).await
    }

    /// Creates a consumer group at `start`, unless it exists with the same settings. An existing group is not moved. So a program can
    /// declare its group each time it starts. A setting that an operator has changed stays, and is logged once.
    ///
    /// A group takes the options about deliveries, such as the lease, retries and dead letters, and also `idle_expiry`.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` for any other option; and as [`create_group`](Client::create_group).
    pub async fn declare_group(
        &self,
        stream: impl Into<String>,
        name: impl Into<String>,
        start: StreamPosition,
        options: QueueOptions,
    ) -> Result<v1::CreateGroupResponse> {
        if options.has_labels() {
            let message = "a group has no labels; set them on its stream";
            return Err(Error::invalid("INVALID_FIELD", message).with_field("labels"));
        }
        self.create_group(stream, name, start, options.into()).await
    }

    /// As [`declare_group`](Client::declare_group), with the settings in the form of the proto.
    ///
    /// # Errors
    ///
    /// `ALREADY_EXISTS` (the settings that differ are the [violations](Error::violations)), `QUEUE_NOT_FOUND`, `NOT_A_STREAM`, `WRONG_GROUP_TYPE`,
    /// `POSITION_OUT_OF_RANGE`, `INVALID_FIELD`, `TOO_MANY_QUEUES`; and the errors common to all calls: see [`Error`].
    pub async fn create_group(
        &self,
        stream: impl Into<String>,
        name: impl Into<String>,
        start: StreamPosition,
        settings: v1::QueueSettings,
    ) -> Result<v1::CreateGroupResponse> {
        self.check_group_settings(&settings).await?;
        let request = v1::CreateGroupRequest {
            namespace: self.namespace.clone(),
            stream: stream.into(),
            name: name.into(),
            start: Some(start.into()),
            settings: Some(settings),
        };
        let what = "creating a group";
        let (stream, group) = (request.stream.clone(), request.name.clone());
        let response = self.call_newer(what, Repeat::Always, request).await?;
        self.log_tuned(&stream, Some(&group), &response.tuned);
        Ok(response)
    }

    /// A page of the groups of a stream, with their lag. An empty name means all streams of the namespace. `page_token` is the
    /// `next_page_token` of the page before, and empty for the first page.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `NOT_A_STREAM`, `INVALID_FIELD` for the token; and the errors common to all calls: see [`Error`].
    pub async fn list_groups_page(
        &self,
        stream: impl Into<String>,
        page_token: impl Into<String>,
    ) -> Result<v1::ListGroupsResponse> {
        let request = v1::ListGroupsRequest {
            namespace: self.namespace.clone(),
            stream: stream.into(),
            page_size: Some(PAGE_SIZE),
            page_token: page_token.into(),
        };
        let what = "listing groups";
        self.call_newer(what, Repeat::Always, request).await
    }

    /// All groups of a stream, by name. An empty name means all streams of the namespace.
    ///
    /// # Errors
    ///
    /// Those of [`list_groups_page`](Client::list_groups_page).
    pub async fn list_groups(&self, stream: impl Into<String>) -> Result<Vec<v1::Group>> {
        let stream = stream.into();
        all_pages(|page_token| async {
            let page = self.list_groups_page(&stream, page_token).await?;
            Ok((page.groups, page.next_page_token))
        })
        .await
    }
}
