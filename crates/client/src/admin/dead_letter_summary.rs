//! The counts of dead letters, added up from the pages in which the cluster gives them.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

use ticketrail_api::v1;

/// The maximum number of distinct failure reasons kept per group of dead letters; the same limit as in a single page.
const FAILURE_REASONS_MAX: usize = 10;

/// Counts of the dead letters of a queue.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct DeadLetterSummary {
    /// The counts, grouped by reason and by the queue that last dead-lettered the message, largest group first.
    pub groups: Vec<v1::DeadLetterGroup>,
    /// How many of the dead letters are held by consumers. Operations such as a redrive skip them.
    pub in_flight: u64,
}

impl DeadLetterSummary {
    /// The total number of dead letters.
    pub fn count(&self) -> u64 {
        self.groups.iter().map(|group| group.count).sum()
    }
}

/// The sum of the pages that were read so far.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    summary: DeadLetterSummary,
    /// Maps (queue, consumer group, reason, failure kind, pattern) to an index in `summary.groups`, which may have one group per dead letter.
    places: HashMap<(String, String, i32, i32, String), usize>,
}

impl Pages {
    pub(crate) fn add(&mut self, page: v1::SummarizeDeadLettersResponse) {
        self.summary.in_flight += page.in_flight;
        let groups = &mut self.summary.groups;
        for group in page.groups {
            let (queue, pattern) = (group.source_queue.clone(), group.failure_pattern.clone());
            let consumers = group.source_group.clone();
            let key = (queue, consumers, group.reason, group.failure_kind, pattern);
            match self.places.entry(key) {
                Entry::Occupied(place) => merge(&mut groups[*place.get()], group),
                Entry::Vacant(place) => {
                    place.insert(groups.len());
                    groups.push(group);
                }
            }
        }
    }

    pub(crate) fn summary(self) -> DeadLetterSummary {
        let mut summary = self.summary;
        summary.groups.sort_by_key(|group| Reverse(group.count));
        summary
    }
}

fn merge(known: &mut v1::DeadLetterGroup, group: v1::DeadLetterGroup) {
    known.count += group.count;
    let order = |time: &prost_types::Timestamp| (time.seconds, time.nanos);
    let first = [known.first_time, group.first_time].into_iter().flatten();
    known.first_time = first.min_by_key(order);
    let last = [known.last_time, group.last_time].into_iter().flatten();
    known.last_time = last.max_by_key(order);
    let reasons = &mut known.failure_reasons;
    for more in group.failure_reasons {
        match reasons.iter().position(|one| one.reason == more.reason) {
            Some(place) => reasons[place].count += more.count,
            None if reasons.len() < FAILURE_REASONS_MAX => reasons.push(more),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_api::v1::{DeathReason, FailureKind};

    fn page(groups: Vec<v1::DeadLetterGroup>, in_flight: u64) -> v1::SummarizeDeadLettersResponse {
        v1::SummarizeDeadLettersResponse {
            groups,
            in_flight,
            ..Default::default()
        }
    }

    #[test]
    fn the_counts_of_all_pages_are_one_summary() {
        let time = |seconds| Some(prost_types::Timestamp { seconds, nanos: 0 });
        let group = |queue: &str, reason: DeathReason, count, first, last| v1::DeadLetterGroup {
            source_queue: queue.to_owned(),
            reason: reason.into(),
            count,
            first_time: time(first),
            last_time: time(last),
            ..Default::default()
        };
        let mut pages = Pages::default();
        let expired = DeathReason::Expired;
        pages.add(page(vec![group("jobs", expired, 2, 10, 20)], 1));
        pages.add(page(Vec::new(), 0));
        let rejected = group("jobs", DeathReason::Rejected, 1, 12, 12);
        let earlier = group("jobs", expired, 3, 5, 15);
        pages.add(page(vec![rejected.clone(), earlier], 1));
        let summary = pages.summary();
        assert_eq!((summary.count(), summary.in_flight), (6, 2));
        assert_eq!(summary.groups, [group("jobs", expired, 5, 5, 20), rejected]);
    }

    #[test]
    fn failures_of_another_kind_or_pattern_stay_apart_and_equal_reasons_add_up() {
        let group = |kind: FailureKind, pattern: &str, reasons: &[(&str, u64)]| {
            let counted = |&(reason, count): &(&str, u64)| v1::FailureReasonCount {
                reason: reason.to_owned(),
                count,
            };
            v1::DeadLetterGroup {
                count: reasons.iter().map(|(_, count)| count).sum(),
                failure_kind: kind.into(),
                failure_pattern: pattern.to_owned(),
                failure_reasons: reasons.iter().map(counted).collect(),
                ..Default::default()
            }
        };
        let tables = |reasons| group(FailureKind::Nacked, "no table *", reasons);
        let gas = group(FailureKind::Nacked, "no gas", &[("no gas", 2)]);
        let rejected = group(FailureKind::Rejected, "no gas", &[("no gas", 1)]);
        let mut pages = Pages::default();
        pages.add(page(vec![gas.clone(), tables(&[("no table 7", 1)])], 0));
        let later = tables(&[("no table 8", 1), ("no table 7", 2)]);
        pages.add(page(vec![rejected.clone(), later], 0));
        let both = tables(&[("no table 7", 3), ("no table 8", 1)]);
        assert_eq!(pages.summary().groups, [both, gas, rejected]);
    }
}
