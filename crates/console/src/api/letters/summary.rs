//! Summarises a queue's dead letters, grouped by the failure reasons that consumers gave.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use axum::Json;
use axum::extract::Query;
use serde_json::{Value, json};
use ticketrail_client::DeadLetterSummary;
use ticketrail_client::proto::{DeadLetterGroup, FailureKind};
use ticketrail_views::json::{message, text, time};

use super::LettersQuery;
use crate::http::answer::{Answer, Refused};
use crate::shared::{Shared, UserState};

/// How many of the largest groups are returned.
const GROUPS_MAX: usize = 50;
/// The maximum number of source queues that are listed.
const SOURCES_MAX: usize = 100;

/// Returns the largest groups of dead letters, and the totals over all groups.
pub(super) async fn whole(shared: UserState, Query(query): Query<LettersQuery>) -> Answer {
    let summary = summarize(&shared, &query).await?;
    let all = &summary.groups;
    let groups = all.iter().take(GROUPS_MAX).map(|one| group_json(one, all));
    let sources = BTreeSet::from_iter(all.iter().map(|group| &group.source_queue));
    let last_times = all.iter().map(|group| time(group.last_time.as_ref()));
    Ok(Json(json!({
        "groups": groups.collect::<Vec<_>>(),
        "group_count": all.len(),
        "sources": sources.into_iter().take(SOURCES_MAX).collect::<Vec<_>>(),
        "last_time": last_times.max(),
        "count": summary.count(),
        "in_flight": summary.in_flight,
    })))
}

/// Returns only the number of dead letters and their largest group. The answer is cached, for pages that poll.
pub(super) async fn brief(shared: UserState, Query(query): Query<LettersQuery>) -> Answer {
    let asked = (&query.of, &query.which);
    let key = format!("letters/brief {asked:?}");
    let fetch = async {
        let summary = summarize(&shared, &query).await?;
        let all = &summary.groups;
        let main = all.first().map(|group| group_json(group, all));
        Ok(Json(json!({ "count": summary.count(), "main": main })))
    };
    shared.cache.answer(key, fetch).await
}

async fn summarize(shared: &Shared, query: &LettersQuery) -> Result<DeadLetterSummary, Refused> {
    let (group, filter) = (shared.group(&query.of), query.filter()?);
    Ok(group.summarize_failures(filter).await?)
}

fn group_json(group: &DeadLetterGroup, all: &[DeadLetterGroup]) -> Value {
    let mut failures = Vec::from_iter(&group.failure_reasons);
    failures.retain(|one| !one.reason.is_empty());
    failures.sort_by_key(|one| Reverse(one.count));
    let failures = failures.iter();
    let failures = failures.map(|one| json!({ "reason": one.reason, "count": one.count }));
    json!({
        "source": group.source_queue,
        "source_group": text(&group.source_group),
        "reason": message::reason(group.reason()),
        "kind": message::failure_kind(group.failure_kind()),
        "pattern": group.failure_pattern,
        "failures": failures.collect::<Vec<_>>(),
        "count": group.count,
        "first_time": time(group.first_time.as_ref()),
        "last_time": time(group.last_time.as_ref()),
        "which": which_json(group, all),
    })
}

/// The filter that selects exactly `group`. Failure fields are added only if needed, because a cluster that is not upgraded rejects them.
fn which_json(group: &DeadLetterGroup, all: &[DeadLetterGroup]) -> Value {
    let reason = message::reason(group.reason());
    let mut which = json!({ "source": group.source_queue, "reason": reason });
    if !group.source_group.is_empty() {
        which["source_group"] = group.source_group.as_str().into();
    }
    let has_failed = |other: &DeadLetterGroup| {
        (&other.source_queue, other.reason) == (&group.source_queue, group.reason)
            && other.source_group == group.source_group
            && other.failure_kind() != FailureKind::Unspecified
    };
    if all.iter().any(has_failed) {
        which["kind"] = message::failure_kind(group.failure_kind()).into();
        which["pattern"] = group.failure_pattern.as_str().into();
    }
    which
}
