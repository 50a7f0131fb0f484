//! Summaries of dead letters, a page at a time.

use ticketrail_broker::{DeadLetterGroup, MessageFilter, QueueRef};
use ticketrail_core::{Offset, QueueId};
use ticketrail_gateway::Gateway;
use ticketrail_proto::{public, v1};
use tonic::Request;

use crate::call::admitted;
use crate::convert::{self, Checked};

/// Where a page begins, as (queue id, offset). The id distinguishes the queue from an earlier one of the same name.
type PageStart = (QueueId, Offset);

pub(super) async fn summarize(
    gateway: &Gateway,
    request: Request<v1::SummarizeDeadLettersRequest>,
) -> Checked<v1::SummarizeDeadLettersResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
    let filter = MessageFilter::new(request.filter)?;
    let mut asked = convert::filter_tag(&filter);
    // Without `by_failure`, a token equals that of release 0.2.0, so paging works while a cluster is upgraded.
    if request.by_failure {
        asked += "/by_failure";
    }
    let tag = convert::page_tag(queue.tag(), &asked);
    let from = place(&request.page_token, &tag)?;
    let summary = broker
        .summarize_dead_letters(queue, &filter, request.by_failure, from, deadline)
        .await?;
    let next = summary.next;
    let next = next.map(|(queue, offset)| format!("{tag}:{queue}:{offset}"));
    Ok(v1::SummarizeDeadLettersResponse {
        groups: summary.groups.into_iter().map(group_to_proto).collect(),
        in_flight: summary.in_flight,
        next_page_token: next.unwrap_or_default(),
    })
}

fn place(page_token: &str, tag: &str) -> Checked<Option<PageStart>> {
    if page_token.is_empty() {
        return Ok(None);
    }
    let place = page_token.strip_prefix(tag);
    let place = place.and_then(|place| {
        let (queue, offset) = place.strip_prefix(':')?.split_once(':')?;
        Some((QueueId(queue.parse().ok()?), Offset(offset.parse().ok()?)))
    });
    place.map(Some).ok_or_else(convert::bad_token)
}

fn group_to_proto(group: DeadLetterGroup) -> v1::DeadLetterGroup {
    let (source_queue, source_group) = group.source_queue.into_fields();
    let mut wire = v1::DeadLetterGroup {
        source_queue,
        source_group,
        reason: public::death_reason(group.reason) as i32,
        count: group.count,
        first_time: Some(public::timestamp(group.first_time)),
        last_time: Some(public::timestamp(group.last_time)),
        ..v1::DeadLetterGroup::default()
    };
    if let Some(failure) = group.failure {
        let counted = |(reason, count)| v1::FailureReasonCount { reason, count };
        wire.set_failure_kind(public::failure_kind(failure.kind));
        wire.failure_pattern = failure.pattern;
        wire.failure_reasons = failure.reasons.into_iter().map(counted).collect();
    }
    wire
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_token_belongs_to_its_queue_and_filter() {
        let expired = v1::MessageFilter {
            reasons: vec![v1::DeathReason::Expired as i32],
            ..v1::MessageFilter::default()
        };
        let tag = |queue: &str, filter| {
            let filter = MessageFilter::new(filter).unwrap();
            let queue = QueueRef::new("", queue, "").unwrap();
            convert::page_tag(queue.tag(), &convert::filter_tag(&filter))
        };
        let all = tag("late", None);
        let token = format!("{all}:7:1099511627776");
        let expected = (QueueId(7), Offset(1 << 40));
        assert_eq!(place(&token, &all), Ok(Some(expected)));
        assert_eq!(place("", &all), Ok(None));
        for other in [tag("later", None), tag("late", Some(expired))] {
            assert!(place(&token, &other).is_err());
        }
        for bad in [
            all.as_str(),
            "x",
            &format!("{all}:7"),
            &format!("{all}:7:x"),
        ] {
            assert!(place(bad, &all).is_err(), "{bad}");
        }
    }
}
