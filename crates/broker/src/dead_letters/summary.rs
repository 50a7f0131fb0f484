//! Dead letters in numbers: where they come from, and why.

use std::collections::BTreeMap;

use ticketrail_core::{Death, DeathReason, MessageState, Offset, QueueId, WallTime};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::contents::filter::MessageFilter;
use crate::contents::reader::{CALL_LOOKS, Found, PeekFilter, Reader};
use crate::runtime::half_way;

/// Groups that one part may contain: any answer does for so many.
const GROUPS_MAX: usize = 8_000;

/// Dead letters that one queue gave up last for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetterGroup {
    /// Name of that queue.
    pub source_queue: String,
    /// Why.
    pub reason: DeathReason,
    /// How many.
    pub count: u64,
    /// When the first of them was given up.
    pub first_time: WallTime,
    /// When the last of them was.
    pub last_time: WallTime,
}

/// A part of the dead letters of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeadLetterSummary {
    /// By source queue and reason.
    pub groups: Vec<DeadLetterGroup>,
    /// So many of all these are held by consumers.
    pub in_flight: u64,
    /// What was not looked at yet begins here; none: that was all.
    pub next: Option<(QueueId, Offset)>,
}

/// Groups by their queue and reason.
type Groups = BTreeMap<(String, DeathReason), DeadLetterGroup>;

impl Broker {
    /// Counts the dead letters that fit, from a place on, among a bounded number of messages. Where the queue was created anew since, nothing
    /// is left.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time; bytes that cannot be read here, where the filter asks for them.
    pub async fn summarize_dead_letters(
        &self,
        namespace: &str,
        queue: &str,
        filter: &MessageFilter,
        from: Option<(QueueId, Offset)>,
        deadline: Instant,
    ) -> Result<DeadLetterSummary, Problem> {
        let queue = self.read_queue(namespace, queue, deadline, |_, view| view.id);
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
        let mut reader = Reader::new(
            self.replica(),
            self.browsed(),
            queue,
            letters,
            from,
            CALL_LOOKS,
            half_way(deadline),
        );
        let mut groups = Groups::new();
        while groups.len() < GROUPS_MAX {
            let mut letter = match reader.next().await {
                Some(Found::Fits(letter)) => letter,
                Some(Found::Unreadable(_, unreadable)) => return Err(unreadable.told()),
                None => break,
            };
            summary.in_flight += u64::from(letter.state == MessageState::InFlight);
            if let Some(last) = letter.deaths.pop() {
                count(&mut groups, last);
            }
        }
        summary.groups = groups.into_values().collect();
        summary.next = reader.rest_behind(from)?.map(|offset| (queue, offset));
        Ok(summary)
    }
}

/// Counts a letter by its last death.
fn count(groups: &mut Groups, last: Death) {
    let (reason, time) = (last.reason, last.last_time);
    let group = groups.entry((last.queue, reason));
    let group = group.or_insert_with_key(|(queue, _)| DeadLetterGroup {
        source_queue: queue.clone(),
        reason,
        count: 0,
        first_time: time,
        last_time: time,
    });
    group.count += 1;
    group.first_time = group.first_time.min(time);
    group.last_time = group.last_time.max(time);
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
                queue: queue.to_owned(),
                reason,
                count: 7,
                first_time: WallTime(1),
                last_time: WallTime(at),
                routing_key: queue.to_owned(),
            };
            count(&mut groups, death);
        }
        let told: Vec<_> = groups
            .values()
            .map(|group| {
                let times = (group.first_time.0, group.last_time.0);
                (
                    group.source_queue.as_str(),
                    group.reason,
                    group.count,
                    times,
                )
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
