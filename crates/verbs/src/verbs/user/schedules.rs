//! The schedules that keep publishing after their author is deleted or disabled. A schedule has no owner, so only the audit log knows
//! who wrote it.

use std::collections::{BTreeMap, BTreeSet};

use prost_types::Timestamp;
use ticketrail_client::proto::ListAuditEntriesRequest;
use ticketrail_client::{Reason, Result};
use ticketrail_views::audit::{Entry, Log};

use super::super::audit::ENTRIES_MAX;

use super::named;
use crate::invocation::Context;
use crate::show::access::order;
use crate::show::{name, remark};

/// How many such schedules are named.
const TOLD_MAX: usize = 10;
/// The actions that decide what a schedule publishes.
const WRITES: [&str; 2] = ["CreateSchedule", "UpdateSchedule"];
/// The action of a topology file. The detail of its entry begins with the action that it stands for.
const APPLY: &str = "ApplyTopology";

/// Warns of the running schedules that the user has created or changed. It never fails, since nothing may prevent locking a user out.
pub(super) async fn tell_remaining(context: &Context, user: &str) {
    let author = named(user);
    let found = match written_by(context, user).await {
        Ok(found) => found,
        Err(error) => {
            remark(&format!(
                "warning: any schedules of {author} keep publishing, and cannot be listed: {error}"
            ));
            return;
        }
    };
    for (namespace, schedule) in found.iter().take(TOLD_MAX) {
        remark(&format!(
            "warning: schedule `{}` in namespace `{}`, which {author} has created or changed, keeps publishing; `ticketrail schedule pause` stops it",
            name(schedule),
            name(namespace)
        ));
    }
    if found.len() > TOLD_MAX {
        remark(&format!("{} more are not listed", found.len() - TOLD_MAX));
    }
}

/// Returns (namespace, name) for each schedule.
async fn written_by(context: &Context, user: &str) -> Result<Vec<(String, String)>> {
    // The time of the user's last change, by namespace and name.
    let mut changes = BTreeMap::<String, BTreeMap<String, Option<Timestamp>>>::new();
    let mut silent = BTreeSet::new();
    for action in WRITES.into_iter().chain([APPLY]) {
        let request = ListAuditEntriesRequest {
            user: user.to_owned(),
            action: action.to_owned(),
            ..ListAuditEntriesRequest::default()
        };
        let page = Log::new(&context.client)
            .newest(request, ENTRIES_MAX)
            .await?;
        silent.extend(page.silent.into_keys());
        for Entry { entry, .. } in page.entries {
            if action != APPLY || WRITES.iter().any(|write| entry.detail.starts_with(*write)) {
                let names = changes.entry(entry.namespace).or_default();
                let last = names.entry(entry.name).or_default();
                *last = std::cmp::max_by_key(*last, entry.time, |time| order(*time));
            }
        }
    }
    for shard in silent {
        let (author, shard) = (named(user), name(&shard));
        remark(&format!(
            "warning: any schedules of {author} in shard `{shard}` keep publishing, and cannot be listed now"
        ));
    }
    let mut found = Vec::new();
    for (namespace, names) in changes {
        let client = context.client.with_namespace(&namespace);
        let schedules = match client.list_schedules().await {
            Err(error) if error.is(Reason::NamespaceNotFound) => continue,
            schedules => schedules?,
        };
        for schedule in schedules {
            // An older change was to an earlier schedule of the same name.
            let is_of_it = |time: &Option<Timestamp>| order(*time) >= order(schedule.created_at);
            if !schedule.paused && names.get(&schedule.name).is_some_and(is_of_it) {
                found.push((namespace.clone(), schedule.name));
            }
        }
    }
    Ok(found)
}
