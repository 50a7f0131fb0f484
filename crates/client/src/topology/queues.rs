//! Queues.

use ticketrail_api::v1;

use super::{Labels, PAGE_SIZE};
use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::error::Result;

impl Client {
    /// Creates a queue. If it already exists with the same settings, it is returned with `already_existed` set.
    /// If it exists with other settings, the call fails with `ALREADY_EXISTS`.
    /// A setting that an operator has changed is not a conflict: the operator's value is kept, listed in `tuned`, and logged once.
    /// [`declare_queue`](Client::declare_queue) takes the settings as a builder instead.
    ///
    /// # Errors
    ///
    /// `ALREADY_EXISTS` (the settings that differ are the [violations](crate::Error::violations)),
    /// `NAMESPACE_NOT_FOUND`, `INVALID_FIELD`, `TOO_MANY_QUEUES`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn create_queue(
        &self,
        name: impl Into<String>,
        settings: v1::QueueSettings,
    ) -> Result<v1::CreateQueueResponse> {
        self.create_queue_with_labels(name, settings, Labels::new())
            .await
    }

    /// As `create_queue`, and sets these labels in the same command, even if the queue already exists. Its other labels are kept.
    ///
    /// # Errors
    ///
    /// Those of `create_queue` and of [`update_labels`](Client::update_labels).
    pub async fn create_queue_with_labels(
        &self,
        name: impl Into<String>,
        settings: v1::QueueSettings,
        labels: Labels,
    ) -> Result<v1::CreateQueueResponse> {
        self.check_labels([&labels]).await?;
        self.check_settings(&settings).await?;
        let request = v1::CreateQueueRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            settings: Some(settings),
            labels,
        };
        let queue = request.name.clone();
        let response = self.call(Repeat::Always, request).await?;
        self.log_tuned(&queue, None, &response.tuned);
        Ok(response)
    }

    /// Returns a queue.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn get_queue(&self, name: impl Into<String>) -> Result<v1::Queue> {
        let request = v1::GetQueueRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
        };
        let response = self.call(Repeat::Always, request).await?;
        Ok(response.queue.unwrap_or_default())
    }

    /// A page of the queues of the namespace, by name; `page_token` is the `next_page_token` of the page before,
    /// empty for the first one.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`, `INVALID_FIELD` for the token; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_queues_page(
        &self,
        page_token: impl Into<String>,
    ) -> Result<v1::ListQueuesResponse> {
        self.queues_page(page_token.into(), false, "").await
    }

    /// As `list_queues_page`, with the counts of each queue in `stats`. A cluster of release 0.1.0 leaves them out.
    ///
    /// # Errors
    ///
    /// Those of [`list_queues_page`](Self::list_queues_page).
    pub async fn list_queues_page_with_stats(
        &self,
        page_token: impl Into<String>,
    ) -> Result<v1::ListQueuesResponse> {
        self.queues_page(page_token.into(), true, "").await
    }

    pub(crate) async fn queues_page(
        &self,
        page_token: String,
        with_stats: bool,
        label_prefix: &str,
    ) -> Result<v1::ListQueuesResponse> {
        let request = v1::ListQueuesRequest {
            namespace: self.namespace.clone(),
            page_size: Some(PAGE_SIZE),
            page_token,
            with_stats,
            label_prefix: label_prefix.to_owned(),
            ..Default::default()
        };
        self.call(Repeat::Always, request).await
    }

    /// All queues of the namespace, by name.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_queues(&self) -> Result<Vec<v1::Queue>> {
        all_pages(|page_token| async {
            let page = self.list_queues_page(page_token).await?;
            Ok((page.queues, page.next_page_token))
        })
        .await
    }

    /// Changes the queue settings listed in `fields`: field names of [`v1::QueueSettings`], or nested ones such as `retry_backoff.max`.
    /// A field that is listed but not set in `settings` is reset to its default.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn update_queue(
        &self,
        name: impl Into<String>,
        settings: v1::QueueSettings,
        fields: impl IntoIterator<Item = impl Into<String>>,
    ) -> Result<v1::UpdateQueueResponse> {
        let paths = fields.into_iter().map(Into::into).collect();
        self.check_settings(&settings).await?;
        let request = v1::UpdateQueueRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            settings: Some(settings),
            update_mask: Some(prost_types::FieldMask { paths }),
            etag: String::new(),
        };
        self.call(Repeat::Always, request).await
    }

    /// Deletes a queue and all its messages, or a stream with its groups.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    /// The call is not retried if its outcome is unknown; asking again deletes what is left.
    pub async fn delete_queue(&self, name: impl Into<String>) -> Result<v1::DeleteQueueResponse> {
        self.delete(name.into(), false).await
    }

    /// Deletes a queue only if it holds no messages in any state.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_EMPTY`; and as [`delete_queue`](Client::delete_queue).
    pub async fn delete_empty_queue(
        &self,
        name: impl Into<String>,
    ) -> Result<v1::DeleteQueueResponse> {
        self.delete(name.into(), true).await
    }

    async fn delete(&self, name: String, only_if_empty: bool) -> Result<v1::DeleteQueueResponse> {
        let request = v1::DeleteQueueRequest {
            namespace: self.namespace.clone(),
            name,
            only_if_empty,
            ..Default::default()
        };
        self.call(Repeat::IfNothingDone, request).await
    }
}
