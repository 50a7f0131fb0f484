//! The messages that an action would delete: how many, and which groups have not finished them.

use std::cmp::Reverse;

use axum::extract::Query;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};
use ticketrail_client::QueueSettings;
use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{ChangeKind, Group, Queue, Right, Topology, TopologyChange};
use ticketrail_views::advice::retention::{self, Count, Limits, lower, unfinished};
use ticketrail_views::json::{duration, text};

use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, Shared, UserState};

/// The maximum number of groups that are listed. Those that lose most come first.
const GROUPS_NAMED_MAX: usize = 20;

pub(super) fn routes() -> Router {
    Router::new().route("/api/stream/unfinished", get(of_whole_stream))
}

/// Counts the unfinished messages that each consumer group would lose if the stream were purged or deleted.
async fn of_whole_stream(shared: UserState, Query(of): Query<QueueName>) -> Answer {
    let client = shared.of(&of.namespace);
    let stream = client.get_queue(&of.queue).await?;
    let groups = client.list_groups(&of.queue).await?;
    let counts = groups
        .iter()
        .map(|group| Count::exact(unfinished(&group.stats.unwrap_or_default())));
    Ok(Json(by_group(&stream, &groups, counts.collect())))
}

/// The messages that a topology plan would delete through its changes to settings.
pub(super) async fn of_plan(
    shared: &Shared,
    namespace: &str,
    declared: &Topology,
    planned: &[TopologyChange],
) -> Result<Vec<Value>, Refused> {
    let mut losses = Vec::new();
    for change in planned {
        if change.kind() == ChangeKind::Update
            && let Some(Subject::Queue(name)) = &change.subject
            && let Some(queue) = declared.queues.iter().find(|queue| queue.name == *name)
        {
            let group = queue.groups.iter().find(|group| group.name == change.group);
            let of = QueueName {
                namespace: namespace.to_owned(),
                queue: name.clone(),
                group: change.group.clone(),
            };
            if let Some(new) = group.map_or(&queue.settings, |group| &group.settings) {
                losses.extend(of_settings(shared, &of, new).await?);
            }
        }
    }
    Ok(losses)
}

/// The messages that new settings would delete. Only a lower retention, compaction, a shorter idle expiry or auto-delete deletes any.
pub(super) async fn of_settings(
    shared: &Shared,
    of: &QueueName,
    new: &QueueSettings,
) -> Result<Option<Value>, Refused> {
    let client = shared.of(&of.namespace);
    if !of.group.is_empty() {
        let group = shared.group(of).get().await?;
        let messages = unfinished(&group.stats.unwrap_or_default());
        let old = group.settings.unwrap_or_default();
        return Ok(when_unused(of, &old, new, messages));
    }
    let queue = client.get_queue(&of.queue).await?;
    let old = queue.settings.clone().unwrap_or_default();
    if queue.stream.is_none() {
        let messages = unfinished(&client.queue_stats(&of.queue).await?);
        return Ok(when_unused(of, &old, new, messages));
    }
    let Some(limits) = Limits::lowered(&queue, new) else {
        return Ok(None);
    };
    let groups = client.list_groups(&of.queue).await?;
    // This check only avoids a permission error. It is not access control: the cluster authorises each read.
    let may_peek = (shared.login_status.borrow().user.iter())
        .flat_map(|user| &user.permissions)
        .any(|one| matches!(one.right(), Right::Peek | Right::Admin));
    let stats = client.queue_stats(&of.queue).await?;
    let (cut, counts) =
        retention::forecast(&client, &queue, &stats, &groups, &limits, may_peek).await?;
    let mut loss = by_group(&queue, &groups, counts);
    loss["messages"] = json!(cut);
    loss["is_later"] = limits.later(&stats, &[]).is_some().into();
    Ok((cut.0 > 0).then_some(loss))
}

fn when_unused(
    of: &QueueName,
    old: &QueueSettings,
    new: &QueueSettings,
    messages: u64,
) -> Option<Value> {
    let expiry = |settings: &QueueSettings| duration(settings.idle_expiry.as_ref());
    let expiry = lower(expiry(old), expiry(new));
    let auto_delete = new.auto_delete && !old.auto_delete;
    (messages > 0 && (auto_delete || expiry.is_some())).then(|| {
        json!({
            "queue": of.queue,
            "group": text(&of.group),
            "messages": Count::exact(messages),
            "unused_seconds": expiry.map(|time| time.as_secs_f64()),
            "auto_delete": auto_delete,
        })
    })
}

fn by_group(stream: &Queue, groups: &[Group], counts: Vec<Count>) -> Value {
    let mut named = Vec::from_iter(groups.iter().map(|group| &group.name).zip(counts));
    named.sort_by_key(|(_, count)| Reverse(count.0));
    named.truncate(GROUPS_NAMED_MAX);
    // Unlike `groups`, the stream's own count includes the groups that the user may not watch.
    let all = stream.stream.unwrap_or_default().groups as usize;
    json!({ "queue": stream.name, "groups": named, "more_groups": all.saturating_sub(named.len()) })
}
