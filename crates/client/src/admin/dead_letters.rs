//! The calls that summarize, delete and replace dead letters, and that undo a redrive.

use ticketrail_api::v1;

use super::dead_letter_summary::{DeadLetterSummary, Pages};
use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;
use crate::publish::{Publication, Published};
use crate::streams::ConsumerGroup;

impl Client {
    /// Counts a queue's dead letters by source and reason, optionally filtered. This covers both the dead letters sent to it by other queues
    /// and the messages parked in it. To read them, use [`peek`](Client::peek) with `dead_letters_only`.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn summarize_dead_letters(
        &self,
        queue: impl Into<String>,
        filter: Option<v1::MessageFilter>,
    ) -> Result<DeadLetterSummary> {
        self.group(queue, "").summarize(filter, false).await
    }

    /// As [`summarize_dead_letters`](Client::summarize_dead_letters), but also grouped by how the last delivery failed, and by the
    /// pattern of its reason. No failures are recorded until the cluster is upgraded to release 0.3.0.
    ///
    /// A group has up to 10 of its reasons in `failure_reasons`. If it has more different ones, their counts may be too low.
    ///
    /// # Errors
    ///
    /// Those of [`summarize_dead_letters`](Client::summarize_dead_letters).
    pub async fn summarize_failures(
        &self,
        queue: impl Into<String>,
        filter: Option<v1::MessageFilter>,
    ) -> Result<DeadLetterSummary> {
        self.group(queue, "").summarize(filter, true).await
    }

    /// Starts redriving dead letters to their source queues, or to [another target](crate::Target). The namespace of the request is filled in.
    ///
    /// ```no_run
    /// use ticketrail_client::proto::RedriveDeadLettersRequest;
    /// use ticketrail_client::{Client, DeathReason, MessageFilter};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let expired = MessageFilter {
    ///     reasons: vec![DeathReason::Expired.into()],
    ///     ..MessageFilter::default()
    /// };
    /// let summary = client.summarize_dead_letters("late", Some(expired.clone())).await?;
    /// println!("{} have expired", summary.count());
    ///
    /// // Redrive them to their source queues, a hundred a second.
    /// let redrive = RedriveDeadLettersRequest {
    ///     queue: "late".to_owned(),
    ///     filter: Some(expired),
    ///     messages_per_second: Some(100.0),
    ///     ..RedriveDeadLettersRequest::default()
    /// };
    /// let job = client.redrive(redrive).await?;
    /// let ended = client.follow_job(job.id, |job| println!("{} so far", job.moved)).await?;
    /// println!("{} are back, {} were left", ended.moved, ended.left);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND` and `EXCHANGE_NOT_FOUND`, also for the target: then nothing has moved; `INVALID_FIELD`, `TOO_MANY_JOBS`; and
    /// the errors common to all calls: see [`Error`](crate::Error). The call is not retried if its outcome is unknown: [`jobs`](Client::jobs) tells
    /// whether it began. This also applies to the next two calls.
    pub async fn redrive(&self, mut request: v1::RedriveDeadLettersRequest) -> Result<v1::Job> {
        request.namespace = self.namespace.clone();
        self.check_group(&request.group).await?;
        request.filter = self
            .supported_filter(&request.queue, request.filter)
            .await?;
        let response = self.call(Repeat::IfNothingDone, request).await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Starts an operation that permanently deletes a queue's dead letters: those that match `filter`, or all if there is no filter.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`, `TOO_MANY_JOBS`; and those of [`redrive`](Client::redrive).
    pub async fn delete_dead_letters(
        &self,
        queue: impl Into<String>,
        filter: Option<v1::MessageFilter>,
    ) -> Result<v1::Job> {
        self.group(queue, "").delete_dead_letters(filter).await
    }

    /// Starts an operation that undoes a redrive, by moving back its messages that have not been delivered since. If the redrive is still running,
    /// [cancel](Client::cancel_job) it first.
    ///
    /// # Errors
    ///
    /// `JOB_NOT_FOUND`, `TOO_MANY_JOBS`; and those of [`redrive`](Client::redrive).
    pub async fn undo_redrive(&self, job_id: u64) -> Result<v1::Job> {
        let request = v1::UndoRedriveRequest {
            namespace: self.namespace.clone(),
            job_id,
        };
        let response = self.call(Repeat::IfNothingDone, request).await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Atomically deletes a dead letter and publishes a replacement, for example with a corrected body, headers or routing key.
    /// [`Publication::to_queue`] with an empty name sends the replacement to the queue that last dead-lettered the message.
    ///
    /// # Errors
    ///
    /// `DEAD_LETTER_NOT_FOUND`: the dead letter is gone, or a consumer holds it. If the error also has an [unknown
    /// outcome](crate::Error::is_outcome_unknown), an earlier attempt may have replaced it. `INVALID_FIELD`: several dead letters have this
    /// id; use [`correct_dead_letter`](Client::correct_dead_letter) to pick one. Also the errors of [`Client::publish`].
    pub async fn replace_dead_letter(
        &self,
        queue: impl Into<String>,
        message_id: u64,
        publication: Publication,
    ) -> Result<Published> {
        self.group(queue, "")
            .replace_dead_letter(message_id, publication)
            .await
    }

    /// Replaces the exact dead letter that [`peek`](Client::peek) returned, even if others share its id. The new message inherits the
    /// dead letter's time to live and delay, and neither is restarted.
    ///
    /// # Errors
    ///
    /// Those of [`replace_dead_letter`](Client::replace_dead_letter); `NOT_YET` if other dead letters share the id and the cluster is not
    /// upgraded.
    pub async fn correct_dead_letter(
        &self,
        queue: impl Into<String>,
        letter: &v1::PeekedMessage,
        publication: Publication,
    ) -> Result<Published> {
        self.group(queue, "")
            .correct_dead_letter(letter, publication)
            .await
    }
}

impl ConsumerGroup {
    /// Counts the messages that are parked in the group. Those that it sent to a dead-letter queue are counted there.
    ///
    /// # Errors
    ///
    /// Those of [`Client::summarize_dead_letters`]; and see [`ConsumerGroup`].
    pub async fn summarize_dead_letters(
        &self,
        filter: Option<v1::MessageFilter>,
    ) -> Result<DeadLetterSummary> {
        self.summarize(filter, false).await
    }

    /// Counts the messages that are parked in the group, also by how the last delivery failed.
    ///
    /// # Errors
    ///
    /// Those of [`Client::summarize_failures`]; and see [`ConsumerGroup`].
    pub async fn summarize_failures(
        &self,
        filter: Option<v1::MessageFilter>,
    ) -> Result<DeadLetterSummary> {
        self.summarize(filter, true).await
    }

    /// Starts an operation that discards the group's parked messages, optionally filtered. The stream keeps them for other groups.
    ///
    /// # Errors
    ///
    /// Those of [`Client::delete_dead_letters`]; and see [`ConsumerGroup`].
    pub async fn delete_dead_letters(&self, filter: Option<v1::MessageFilter>) -> Result<v1::Job> {
        self.client.check_group(&self.name).await?;
        let request = v1::DeleteDeadLettersRequest {
            namespace: self.client.namespace.clone(),
            filter: self.client.supported_filter(&self.stream, filter).await?,
            queue: self.stream.clone(),
            group: self.name.clone(),
        };
        let response = self.client.call(Repeat::IfNothingDone, request).await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Replaces a parked message with a new one. If the publication's queue name is empty, only this group gets the replacement, at the
    /// old message's offset. If the publication names the stream, all groups of the stream get it as a new message.
    ///
    /// # Errors
    ///
    /// Those of [`Client::replace_dead_letter`]; and see [`ConsumerGroup`].
    pub async fn replace_dead_letter(
        &self,
        message_id: u64,
        publication: Publication,
    ) -> Result<Published> {
        let letter = v1::ReplaceDeadLetterRequest {
            message_id,
            ..v1::ReplaceDeadLetterRequest::default()
        };
        self.replace(letter, publication).await
    }

    /// Replaces exactly the parked message that [`Client::peek`] showed; otherwise as `replace_dead_letter`.
    ///
    /// # Errors
    ///
    /// Those of [`Client::correct_dead_letter`]; and see [`ConsumerGroup`].
    pub async fn correct_dead_letter(
        &self,
        letter: &v1::PeekedMessage,
        publication: Publication,
    ) -> Result<Published> {
        let only = v1::MessageFilter {
            message_ids: vec![letter.message_id],
            offsets: vec![letter.offset],
            ..v1::MessageFilter::default()
        };
        self.client
            .supported_filter(&self.stream, Some(only))
            .await?;
        let letter = v1::ReplaceDeadLetterRequest {
            message_id: letter.message_id,
            offset: Some(letter.offset),
            keep_times: true,
            ..v1::ReplaceDeadLetterRequest::default()
        };
        self.replace(letter, publication).await
    }

    async fn summarize(
        &self,
        filter: Option<v1::MessageFilter>,
        by_failure: bool,
    ) -> Result<DeadLetterSummary> {
        self.client.check_group(&self.name).await?;
        let mut request = v1::SummarizeDeadLettersRequest {
            namespace: self.client.namespace.clone(),
            filter: self.client.supported_filter(&self.stream, filter).await?,
            queue: self.stream.clone(),
            group: self.name.clone(),
            page_token: String::new(),
            by_failure,
        };
        let mut pages = Pages::default();
        loop {
            let mut page = self.client.call(Repeat::Always, request.clone()).await?;
            request.page_token = std::mem::take(&mut page.next_page_token);
            pages.add(page);
            if request.page_token.is_empty() {
                return Ok(pages.summary());
            }
        }
    }

    async fn replace(
        &self,
        letter: v1::ReplaceDeadLetterRequest,
        publication: Publication,
    ) -> Result<Published> {
        self.client.check_group(&self.name).await?;
        let item = v1::PublishItem::from(publication);
        let request = v1::ReplaceDeadLetterRequest {
            namespace: self.client.namespace.clone(),
            queue: self.stream.clone(),
            group: self.name.clone(),
            exchange: item.exchange,
            routing_key: item.routing_key,
            message: item.message,
            ..letter
        };
        // Safe to retry: a second attempt no longer finds the dead letter, so nothing is published twice.
        let response = self.client.call(Repeat::Always, request).await?;
        Ok(Published {
            message_id: response.message_id,
            queues: response.queues,
            position: response.position,
            ..Published::default()
        })
    }
}
