//! Admin-only routes: the users, the audit log, and the requests that nodes refused. The cluster rejects callers who are not admins.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::Query;
use axum::routing::get;
use axum::{Json, Router};
use futures::try_join;
use prost_types::Timestamp;
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{
    AccessCount, GetLoginActivityResponse, ListAuditEntriesRequest, Secret, SecretKind, SecretUse,
    User,
};
use ticketrail_views::audit::{Entry, Log, Logins};
use ticketrail_views::json::user::permission_json;
use ticketrail_views::json::{text, time};
use tokio::time::Instant;

use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

/// The maximum number of users, and of refusals, on a page.
const SHOWN_MAX: usize = 200;
const AUDIT_PAGE_SIZE: u32 = 50;
/// The time limit for skipping empty pages of the audit log. A page may be empty even though more entries follow.
const AUDIT_LOOK_MAX: Duration = Duration::from_secs(3);

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/users", get(users))
        .route("/api/audit", get(audit))
        .route("/api/refusals", get(refusals))
}

#[derive(Debug, Deserialize)]
struct Named {
    /// A part of a name when listing users; a whole name when listing refusals.
    #[serde(default)]
    user: String,
}

async fn users(shared: UserState, Query(of): Query<Named>) -> Answer {
    let client = &shared.client;
    let fetch = async {
        let (mut all, activity) = try_join!(client.users(), Logins::ask(client, ""))?;
        let part = of.user.to_lowercase();
        all.retain(|one| one.name.to_lowercase().contains(&part));
        let mut uses = Vec::from_iter(activity.nodes.iter().flat_map(|node| &node.secret_uses));
        uses.sort_by_key(|one| order(one.last_at));
        // The uses are sorted by time, so the map keeps the latest use of each secret.
        let uses = uses.into_iter().map(|one| (one.secret_id.as_str(), one));
        let uses = BTreeMap::from_iter(uses);
        let shown = all.iter().take(SHOWN_MAX).map(|one| user(one, &uses));
        Ok(Json(activity.with_silent(json!({
            "users": Vec::from_iter(shown),
            "user_count": all.len(),
            "anonymous_uses": added_up(activity.nodes.iter().flat_map(|node| &node.anonymous_uses)),
            "known_since": known_since(&activity.nodes),
        }))))
    };
    shared.cache.answer(format!("users {of:?}"), fetch).await
}

fn user(user: &User, uses: &BTreeMap<&str, &SecretUse>) -> Value {
    let secrets = user.secrets.iter();
    let secrets = secrets.map(|one| secret(one, uses.get(one.id.as_str()).copied()));
    json!({
        "name": user.name,
        "description": user.description,
        "disabled": user.disabled,
        "max_connections": user.max_connections,
        "home": user.home,
        "permissions": Vec::from_iter(user.permissions.iter().map(permission_json)),
        "secrets": Vec::from_iter(secrets),
    })
}

fn secret(secret: &Secret, used: Option<&SecretUse>) -> Value {
    let kind = match secret.kind() {
        SecretKind::Unspecified => "secret",
        SecretKind::Token => "token",
        SecretKind::Password => "password",
        SecretKind::Certificate => "certificate",
        SecretKind::AccessKey => "access key",
        SecretKind::Oidc => "single sign-on",
    };
    json!({
        "id": secret.id,
        "kind": kind,
        "imported_hash": secret.imported_hash().word(),
        "certificate_name": text(&secret.certificate_name),
        "access_key_id": text(&secret.access_key_id),
        "namespace": text(&secret.namespace),
        "ends_at": time(secret.ends_at.as_ref()),
        "last_used_at": used.and_then(|used| time(used.last_at.as_ref())),
        "last_host": used.map(|used| &used.host),
    })
}

async fn refusals(shared: UserState, Query(of): Query<Named>) -> Answer {
    let fetch = async {
        let activity = Logins::ask(&shared.client, &of.user).await?;
        Ok(Json(activity.with_silent(json!({
            "refusals": added_up(activity.nodes.iter().flat_map(|node| &node.refusals)),
            "known_since": known_since(&activity.nodes),
        }))))
    };
    shared.cache.answer(format!("refusals {of:?}"), fetch).await
}

/// Merges the counts that different nodes report for the same access (user, host, program and so on). The most recent comes first.
fn added_up<'a>(counts: impl Iterator<Item = &'a AccessCount>) -> Vec<Value> {
    let mut sums = BTreeMap::<String, (Value, u64, Option<Timestamp>)>::new();
    for one in counts {
        let line = json!({
            "user": text(&one.user),
            "host": one.host,
            "program": one.program,
            "wanted": one.wanted.as_ref().map(permission_json),
            "login_failure": text(&one.login_failure),
        });
        let (_, count, last) = sums.entry(line.to_string()).or_insert((line, 0, None));
        *count += one.count;
        *last = std::cmp::max_by_key(*last, one.last_at, |at| order(*at));
    }
    let mut sums = Vec::from_iter(sums.into_values());
    sums.sort_by_key(|(_, _, last)| Reverse(order(*last)));
    let lines = sums.into_iter().map(|(mut line, count, last)| {
        (line["count"], line["last_at"]) = (count.into(), time(last.as_ref()).into());
        line
    });
    lines.take(SHOWN_MAX).collect()
}

/// The time since which the counts are complete: the latest start of any node.
fn known_since(nodes: &[GetLoginActivityResponse]) -> Option<String> {
    let starts = nodes.iter().map(|node| node.since);
    time(starts.max_by_key(|at| order(*at))?.as_ref())
}

fn order(at: Option<Timestamp>) -> Option<(i64, i32)> {
    at.map(|at| (at.seconds, at.nanos))
}

/// As in `ListAuditEntriesRequest`, with times as in RFC 3339.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Filter {
    user: String,
    namespace: String,
    name: String,
    action: String,
    since: Option<String>,
    until: Option<String>,
    page_token: String,
}

async fn audit(shared: UserState, Query(filter): Query<Filter>) -> Answer {
    let mut request = ListAuditEntriesRequest {
        user: filter.user,
        namespace: filter.namespace,
        name: filter.name,
        action: filter.action,
        since: timestamp("since", filter.since)?,
        until: timestamp("until", filter.until)?,
        page_size: Some(AUDIT_PAGE_SIZE),
        page_token: filter.page_token,
        ..ListAuditEntriesRequest::default()
    };
    let (log, began, mut silent) = (Log::new(&shared.client), Instant::now(), BTreeMap::new());
    loop {
        let page = log.page(&request).await?;
        silent.extend(page.silent);
        let reads_on = page.entries.is_empty() && !page.next_page_token.is_empty();
        if reads_on && began.elapsed() < AUDIT_LOOK_MAX {
            request.page_token = page.next_page_token;
            continue;
        }
        let mut answer = json!({
            "entries": Vec::from_iter(page.entries.iter().map(entry)),
            "next_page_token": page.next_page_token,
            "kept_since": time(page.kept_since.as_ref()),
        });
        if !silent.is_empty() {
            answer["silent_shards"] = silent.into_keys().collect();
        }
        return Ok(Json(answer));
    }
}

fn timestamp(field: &str, text: Option<String>) -> Result<Option<Timestamp>, Refused> {
    let read = text.map(|text| text.parse()).transpose();
    read.map_err(|_| {
        let message = format!("`{field}` must be a time, such as 2026-01-31T06:00:00Z");
        Refused::field(field, &message)
    })
}

/// Converts an audit entry to JSON. An empty `detail` becomes an empty string rather than null.
fn entry(one: &Entry) -> Value {
    let mut object = one.json();
    object["detail"] = one.entry.detail.as_str().into();
    object
}
