//! Dead letters: how many there are and why, and what becomes of them.

use ticketrail_proto::v1;

use crate::call::Repeat;
use crate::client::Client;
use crate::error::Result;
use crate::publish::{Publication, Published};

/// Counts of the dead letters of a queue.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct DeadLetterSummary {
    /// By the queue that gave them up last and why, the most first.
    pub groups: Vec<v1::DeadLetterGroup>,
    /// Of all these so many are held by consumers, and no job touches them.
    pub in_flight: u64,
}

impl DeadLetterSummary {
    /// How many there are.
    pub fn count(&self) -> u64 {
        self.groups.iter().map(|group| group.count).sum()
    }

    fn add(&mut self, page: v1::SummarizeDeadLettersResponse) {
        self.in_flight += page.in_flight;
        for group in page.groups {
            let same = |known: &&mut v1::DeadLetterGroup| {
                (&known.source_queue, known.reason) == (&group.source_queue, group.reason)
            };
            let Some(known) = self.groups.iter_mut().find(same) else {
                self.groups.push(group);
                continue;
            };
            known.count += group.count;
            let order = |time: &prost_types::Timestamp| (time.seconds, time.nanos);
            let first = [known.first_time, group.first_time].into_iter().flatten();
            known.first_time = first.min_by_key(order);
            let last = [known.last_time, group.last_time].into_iter().flatten();
            known.last_time = last.max_by_key(order);
        }
    }
}

impl Client {
    /// Counts the dead letters of a queue that fit a filter, or all, by where they come from and why: those that other queues sent to it,
    /// and those that are parked in it. To see them, use [`peek`](Client::peek) with `dead_letters_only`.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`; and what any call may end with: see [`Error`](crate::Error).
    pub async fn summarize_dead_letters(
        &self,
        queue: impl Into<String>,
        filter: Option<v1::MessageFilter>,
    ) -> Result<DeadLetterSummary> {
        let queue = queue.into();
        let mut request = v1::SummarizeDeadLettersRequest {
            namespace: self.namespace.clone(),
            filter: self.understood(&queue, filter).await?,
            queue,
            page_token: String::new(),
        };
        let mut summary = DeadLetterSummary::default();
        loop {
            let mut page = self
                .call(Repeat::Always, request.clone(), async |channel, request| {
                    Self::dead_letters(channel)
                        .summarize_dead_letters(request)
                        .await
                })
                .await?;
            request.page_token = std::mem::take(&mut page.next_page_token);
            summary.add(page);
            if request.page_token.is_empty() {
                let groups = &mut summary.groups;
                groups.sort_by_key(|group| std::cmp::Reverse(group.count));
                return Ok(summary);
            }
        }
    }

    /// Begins to send dead letters back to where each came from, or to [another place](crate::Target). The namespace of the request is
    /// filled in.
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
    /// // Back to where each came from, a hundred a second.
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
    /// what any call may end with: see [`Error`](crate::Error). Not repeated where the outcome is unknown: [`jobs`](Client::jobs) tells
    /// whether it began. So for the two calls that follow.
    pub async fn redrive(&self, mut request: v1::RedriveDeadLettersRequest) -> Result<v1::Job> {
        request.namespace = self.namespace.clone();
        request.filter = self.understood(&request.queue, request.filter).await?;
        let response = self
            .call(Repeat::IfNothingDone, request, async |channel, request| {
                Self::dead_letters(channel)
                    .redrive_dead_letters(request)
                    .await
            })
            .await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Begins to delete the dead letters of a queue that fit a filter, or all, for good.
    ///
    /// # Errors
    ///
    /// `QUEUE_NOT_FOUND`, `INVALID_FIELD`, `TOO_MANY_JOBS`; and as [`redrive`](Client::redrive).
    pub async fn delete_dead_letters(
        &self,
        queue: impl Into<String>,
        filter: Option<v1::MessageFilter>,
    ) -> Result<v1::Job> {
        let queue = queue.into();
        let request = v1::DeleteDeadLettersRequest {
            namespace: self.namespace.clone(),
            filter: self.understood(&queue, filter).await?,
            queue,
        };
        let response = self
            .call(Repeat::IfNothingDone, request, async |channel, request| {
                Self::dead_letters(channel)
                    .delete_dead_letters(request)
                    .await
            })
            .await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Begins to take back what a redrive sent and nobody has got since. One that still runs should be
    /// [cancelled](Client::cancel_job) before.
    ///
    /// # Errors
    ///
    /// `JOB_NOT_FOUND`, `TOO_MANY_JOBS`; and as [`redrive`](Client::redrive).
    pub async fn undo_redrive(&self, job_id: u64) -> Result<v1::Job> {
        let request = v1::UndoRedriveRequest {
            namespace: self.namespace.clone(),
            job_id,
        };
        let response = self
            .call(Repeat::IfNothingDone, request, async |channel, request| {
                Self::dead_letters(channel).undo_redrive(request).await
            })
            .await?;
        Ok(response.job.unwrap_or_default())
    }

    /// Publishes a message in the place of a dead letter, which is gone then, in the same command: to send it again with another body, headers or
    /// key. [`Publication::to_queue`] with an empty name sends it to the queue that gave the dead letter up last.
    ///
    /// # Errors
    ///
    /// `DEAD_LETTER_NOT_FOUND`: it is not there any more, or a consumer holds it; where the [outcome is
    /// unknown](crate::Error::is_outcome_unknown), too, an earlier attempt may have taken its place. `INVALID_FIELD`: several letters have this
    /// id, and [`correct_dead_letter`](Client::correct_dead_letter) names one. Those of [`Client::publish`].
    pub async fn replace_dead_letter(
        &self,
        queue: impl Into<String>,
        message_id: u64,
        publication: Publication,
    ) -> Result<Published> {
        let letter = v1::ReplaceDeadLetterRequest {
            queue: queue.into(),
            message_id,
            ..v1::ReplaceDeadLetterRequest::default()
        };
        self.replace(letter, publication).await
    }

    /// Replaces exactly the letter that [`peek`](Client::peek) showed, also where other letters have its id. The new message has the
    /// letter's time to live and delay, which do not begin again.
    ///
    /// # Errors
    ///
    /// Those of [`replace_dead_letter`](Client::replace_dead_letter); `NOT_YET` where other letters have its id and the cluster is not
    /// upgraded.
    pub async fn correct_dead_letter(
        &self,
        queue: impl Into<String>,
        letter: &v1::PeekedMessage,
        publication: Publication,
    ) -> Result<Published> {
        let queue = queue.into();
        let only = v1::MessageFilter {
            message_ids: vec![letter.message_id],
            offsets: vec![letter.offset],
            ..v1::MessageFilter::default()
        };
        self.understood(&queue, Some(only)).await?;
        let letter = v1::ReplaceDeadLetterRequest {
            queue,
            message_id: letter.message_id,
            offset: Some(letter.offset),
            keep_times: true,
            ..v1::ReplaceDeadLetterRequest::default()
        };
        self.replace(letter, publication).await
    }

    async fn replace(
        &self,
        letter: v1::ReplaceDeadLetterRequest,
        publication: Publication,
    ) -> Result<Published> {
        let item = v1::PublishItem::from(publication);
        let request = v1::ReplaceDeadLetterRequest {
            namespace: self.namespace.clone(),
            exchange: item.exchange,
            routing_key: item.routing_key,
            message: item.message,
            ..letter
        };
        // The second one of two attempts finds no dead letter: nothing is published twice.
        let response = self
            .call(Repeat::Always, request, async |channel, request| {
                Self::dead_letters(channel)
                    .replace_dead_letter(request)
                    .await
            })
            .await?;
        Ok(Published {
            message_id: response.message_id,
            queues: response.queues,
            position: response.position,
            ..Published::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_proto::v1::DeathReason;

    #[test]
    fn the_counts_of_all_pages_are_one_summary() {
        let time = |seconds| Some(prost_types::Timestamp { seconds, nanos: 0 });
        let group = |queue: &str, reason: DeathReason, count, first, last| v1::DeadLetterGroup {
            source_queue: queue.to_owned(),
            reason: reason.into(),
            count,
            first_time: time(first),
            last_time: time(last),
        };
        let page = |groups, in_flight| v1::SummarizeDeadLettersResponse {
            groups,
            in_flight,
            ..Default::default()
        };
        let mut summary = DeadLetterSummary::default();
        let expired = DeathReason::Expired;
        summary.add(page(vec![group("jobs", expired, 2, 10, 20)], 1));
        summary.add(page(Vec::new(), 0));
        let rejected = group("jobs", DeathReason::Rejected, 1, 12, 12);
        let earlier = group("jobs", expired, 3, 5, 15);
        summary.add(page(vec![rejected.clone(), earlier], 1));
        assert_eq!((summary.count(), summary.in_flight), (6, 2));
        assert_eq!(summary.groups, [group("jobs", expired, 5, 5, 20), rejected]);
    }
}
