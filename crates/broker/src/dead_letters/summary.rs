//! Counts dead letters by source queue and reason.

use std::collections::BTreeMap;

use ticketrail_core::{
    Death, DeathReason, FailureKind, Failures, MessageState, Offset, QueueId, Right, WallTime,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::failure::pattern;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::contents::filter::MessageFilter;
use crate::contents::reader::{CALL_LOOKS, Found, PeekFilter, Reader};
use crate::input::names::{QueueName, QueueRef};
use crate::runtime::half_way;

/// The maximum number of groups in one page of a summary. That many always fit into an answer.
const GROUPS_MAX: usize = 8_000;
/// The maximum number of groups if they include the reasons of failures.
const FAILURE_GROUPS_MAX: usize = 1_000;
/// The maximum number of different reasons that a group counts.
const REASONS_MAX: usize = 10;

/// Dead letters with the same source queue and reason, going by the last time each was dead-lettered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetterGroup {
    /// The queue or consumer group that dead-lettered the messages.
    pub source_queue: QueueName,
    /// Why the letters were given up.
    pub reason: DeathReason,
    /// The number of letters.
    pub count: u64,
    /// When the earliest of these messages was dead-lettered.
    pub first_time: WallTime,
    /// When the latest of these messages was dead-lettered.
    pub last_time: WallTime,
    /// How the letters' last deliveries failed. `None` if grouping by failure was not requested, or no failure is recorded.
    pub failure: Option<FailureGroup>,
}

/// Failures of the same kind whose reason texts share a pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureGroup {
    /// The kind.
    pub kind: FailureKind,
    /// The pattern; empty for failures without a reason.
    pub pattern: String,
    /// The first few distinct reason texts, as (reason, number of letters).
    pub reasons: Vec<(String, u64)>,
}

/// One page of a summary of a queue's dead letters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeadLetterSummary {
    /// The counts, grouped by source queue, reason and failure.
    pub groups: Vec<DeadLetterGroup>,
    /// How many of these letters are held by consumers.
    pub in_flight: u64,
    /// The place at which to continue; `None` at the end.
    pub next: Option<(QueueId, Offset)>,
}

/// Groups by their queue and reason, and by the kind and pattern of their failures.
type Groups = BTreeMap<(String, DeathReason, Option<(FailureKind, String)>), DeadLetterGroup>;

impl AuthorizedBroker {
    /// Counts the matching dead letters among a bounded number of messages, starting at `from`. The result is empty if the queue was
    /// recreated since `from` was returned. With `by_failure`, letters are also grouped by their last failure.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time; the filter needs message content that this node cannot read.
    pub async fn summarize_dead_letters(
        &self,
        queue: QueueRef<'_>,
        filter: &MessageFilter,
        by_failure: bool,
        from: Option<(QueueId, Offset)>,
        deadline: Instant,
    ) -> Result<DeadLetterSummary, Problem> {
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let queue = self.read_queue(Right::Peek, namespace, queue, deadline, |_, view| view.id);
        let queue = queue.await?;
        let (of, from) = from.unwrap_or((queue, Offset(0)));
        let mut summary = DeadLetterSummary::default();
        if of != queue {
            return Ok(summary);
        }
        let letters = PeekFilter {
            states: &[],
            messages: filter,
            dead_letters_only: true,
        };
        let (bodies, until) = (self.broker().browsed(), half_way(deadline));
        let mut reader = Reader::new(bodies, queue, letters, from, CALL_LOOKS, until);
        let mut groups = Groups::new();
        let groups_max = match by_failure {
            true => FAILURE_GROUPS_MAX,
            false => GROUPS_MAX,
        };
        while groups.len() < groups_max {
            let mut letter = match reader.next().await {
                Some(Found::Fits(letter)) => letter,
                Some(Found::Unreadable(_, unreadable)) => return Err(unreadable.into_problem()),
                None => break,
            };
            summary.in_flight += u64::from(letter.state == MessageState::InFlight);
            if let Some(last) = letter.deaths.pop() {
                count(&mut groups, last, letter.failures.filter(|_| by_failure));
            }
        }
        summary.groups = groups.into_values().collect();
        summary.next = reader.rest_behind(from)?.map(|offset| (queue, offset));
        Ok(summary)
    }
}

/// Adds a dead letter to the group for its latest history record and its last failure.
fn count(groups: &mut Groups, last: Death, failures: Option<Failures>) {
    let (reason, time) = (last.reason, last.last_time);
    let failure = failures
        .as_ref()
        .map(|last| (last.kind, pattern(&last.reason)));
    let group = groups.entry((last.queue, reason, failure));
    let group = group.or_insert_with_key(|(queue, _, failure)| DeadLetterGroup {
        source_queue: QueueName(queue.clone()),
        reason,
        count: 0,
        first_time: time,
        last_time: time,
        failure: failure.clone().map(|(kind, pattern)| FailureGroup {
            kind,
            pattern,
            reasons: Vec::new(),
        }),
    });
    group.count += 1;
    group.first_time = group.first_time.min(time);
    group.last_time = group.last_time.max(time);
    if let Some((group, failures)) = group.failure.as_mut().zip(failures) {
        group.count(failures.reason);
    }
}

impl FailureGroup {
    fn count(&mut self, reason: String) {
        if let Some((_, count)) = self.reasons.iter_mut().find(|(known, _)| *known == reason) {
            *count += 1;
        } else if self.reasons.len() < REASONS_MAX && !reason.is_empty() {
            self.reasons.push((reason, 1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_are_counted_by_the_queue_that_gave_them_up_last_and_why() {
        let mut groups = Groups::new();
        for (queue, reason, at) in [
            ("jobs", DeathReason::Expired, 5),
            ("jobs", DeathReason::Rejected, 6),
            ("jobs", DeathReason::Expired, 3),
            ("mail", DeathReason::Expired, 9),
        ] {
            let death = Death {
                arrived_by: None,
                left_by: None,
                offset: None,
                queue: queue.to_owned(),
                reason,
                count: 7,
                first_time: WallTime(1),
                last_time: WallTime(at),
                routing_key: queue.to_owned(),
            };
            count(&mut groups, death, None);
        }
        let told: Vec<_> = groups
            .values()
            .map(|group| {
                let times = (group.first_time.0, group.last_time.0);
                (group.source_queue.queue(), group.reason, group.count, times)
            })
            .collect();
        let expected = [
            ("jobs", DeathReason::Rejected, 1, (6, 6)),
            ("jobs", DeathReason::Expired, 2, (3, 5)),
            ("mail", DeathReason::Expired, 1, (9, 9)),
        ];
        assert_eq!(told, expected);
    }
}
