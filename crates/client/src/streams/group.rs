//! The calls on one consumer group.

use ticketrail_api::v1;

use super::StreamPosition;
use crate::client::Client;
use crate::client::call::Repeat;
use crate::client::compatibility::not_yet;
use crate::error::Result;

/// A handle to a consumer group of a stream: see [`Client::group`].
///
/// Each call may fail with `QUEUE_NOT_FOUND`, `NOT_A_STREAM` or `GROUP_NOT_FOUND`, and with the errors common to all calls: see
/// [`Error`](crate::Error). [`Client::peek`], [`Client::redrive`] and [`Client::list_consumers`] take the group in their request instead.
///
/// The calls for pauses, counts, leases and dead letters also apply to work queues. For those calls, an empty group name means the work
/// queue itself, as in the protos.
#[derive(Debug, Clone)]
pub struct ConsumerGroup {
    pub(crate) client: Client,
    pub(crate) stream: String,
    pub(crate) name: String,
}

impl Client {
    /// Names a consumer group, to show, move, pause, change or delete it. This makes no network call, and creates nothing.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use ticketrail_client::{Client, StreamPosition};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let billing = client.group("events", "billing");
    /// println!("{} messages behind", billing.get().await?.lag);
    ///
    /// let yesterday = client.clock().await?.now() - Duration::from_secs(24 * 60 * 60);
    /// let moved = billing.seek(StreamPosition::Time(yesterday)).await?;
    /// println!("{} messages come again", moved.replayed);
    /// # Ok(())
    /// # }
    /// ```
    pub fn group(&self, stream: impl Into<String>, name: impl Into<String>) -> ConsumerGroup {
        ConsumerGroup {
            client: self.clone(),
            stream: stream.into(),
            name: name.into(),
        }
    }
}

impl ConsumerGroup {
    /// The name of the group's stream.
    pub fn stream(&self) -> &str {
        &self.stream
    }

    /// The group's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the group's position, lag, counts and settings, all read at the same point of the log.
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`].
    pub async fn get(&self) -> Result<v1::Group> {
        let request = v1::GetGroupRequest {
            namespace: self.client.namespace.clone(),
            stream: self.stream.clone(),
            name: self.name.clone(),
        };
        let what = "showing a group";
        let response = self
            .client
            .call_newer(what, Repeat::Always, request)
            .await?;
        Ok(response.group.unwrap_or_default())
    }

    /// Changes the settings that `fields` names, as [`Client::update_queue`] does.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD`; and see [`ConsumerGroup`].
    pub async fn update(
        &self,
        settings: v1::QueueSettings,
        fields: impl IntoIterator<Item = impl Into<String>>,
    ) -> Result<v1::UpdateGroupResponse> {
        let paths = fields.into_iter().map(Into::into).collect();
        self.client.check_group_settings(&settings).await?;
        let request = v1::UpdateGroupRequest {
            namespace: self.client.namespace.clone(),
            stream: self.stream.clone(),
            name: self.name.clone(),
            settings: Some(settings),
            update_mask: Some(prost_types::FieldMask { paths }),
            etag: String::new(),
        };
        let what = "changing a group";
        self.client.call_newer(what, Repeat::Always, request).await
    }

    /// Moves the group backwards or forwards, even while its consumers are running. The group then gets every message from the new position
    /// on, and no earlier one. All its leases end. Seeking back to the answer's `previous_offset` is not an undo: it also redelivers the
    /// messages after that offset that were already finished.
    ///
    /// # Errors
    ///
    /// `POSITION_OUT_OF_RANGE`; and see [`ConsumerGroup`]. The call is not retried if its outcome is unknown, because a second seek would
    /// redeliver the messages finished since the first. Use [`get`](Self::get) to find the group's position.
    pub async fn seek(&self, to: StreamPosition) -> Result<v1::SeekGroupResponse> {
        self.send_seek(Some(to), None, false).await
    }

    /// What [`seek`](Self::seek) would do now. The group stays where it is.
    ///
    /// # Errors
    ///
    /// `POSITION_OUT_OF_RANGE`; and see [`ConsumerGroup`].
    pub async fn preview_seek(&self, to: StreamPosition) -> Result<v1::SeekGroupResponse> {
        self.send_seek(Some(to), None, true).await
    }

    /// Moves a group of Kafka's consumers in one partition only, while it has no members. The offsets of the answer are the partition's.
    ///
    /// # Errors
    ///
    /// `QUEUE_IN_USE`, `INVALID_FIELD`, `NOT_YET` from a node before release 0.5.0; and those of [`seek`](Self::seek).
    pub async fn seek_in_partition(
        &self,
        to: v1::PartitionOffset,
    ) -> Result<v1::SeekGroupResponse> {
        self.send_seek(None, Some(to), false).await
    }

    /// What [`seek_in_partition`](Self::seek_in_partition) would do now. The group stays where it is.
    ///
    /// # Errors
    ///
    /// Those of [`seek_in_partition`](Self::seek_in_partition).
    pub async fn preview_seek_in_partition(
        &self,
        to: v1::PartitionOffset,
    ) -> Result<v1::SeekGroupResponse> {
        self.send_seek(None, Some(to), true).await
    }

    async fn send_seek(
        &self,
        to: Option<StreamPosition>,
        to_in_partition: Option<v1::PartitionOffset>,
        validate_only: bool,
    ) -> Result<v1::SeekGroupResponse> {
        let request = v1::SeekGroupRequest {
            namespace: self.client.namespace.clone(),
            stream: self.stream.clone(),
            name: self.name.clone(),
            to: to.map(Into::into),
            validate_only,
            to_in_partition,
        };
        let repeat = match validate_only {
            true => Repeat::Always,
            false => Repeat::IfNothingDone,
        };
        let what = "moving a group";
        match self.client.call_newer(what, repeat, request).await {
            Err(error) if to_in_partition.is_some() && error.field() == Some("to") => {
                Err(not_yet("moving a group in one partition"))
            }
            answer => answer,
        }
    }

    /// Deletes the group, with its position and its parked messages. Its consumers end. The stream keeps its messages.
    ///
    /// # Errors
    ///
    /// See [`ConsumerGroup`]. The call is not retried if its outcome is unknown: somebody may have created the group again.
    pub async fn delete(&self) -> Result<v1::DeleteGroupResponse> {
        let request = v1::DeleteGroupRequest {
            namespace: self.client.namespace.clone(),
            stream: self.stream.clone(),
            name: self.name.clone(),
        };
        let (what, repeat) = ("deleting a group", Repeat::IfNothingDone);
        self.client.call_newer(what, repeat, request).await
    }
}
