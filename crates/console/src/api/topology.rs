//! A namespace's whole topology: the data for the map page, export to a file, and import from a file.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Cursor;

use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::{ApplyTopologyRequest, Binding, Namespace};
use ticketrail_client::{Client, Error};
use ticketrail_views::json::{binding, change, exchange};
use ticketrail_views::text::read_text;
use ticketrail_views::topology::{Declared, Document, plan};

use super::{DRAWN_MAX, NamespaceName, losses};
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

/// The maximum number of pages of bindings that are searched for bindings between exchanges.
const BINDING_PAGES_MAX: usize = 4;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/topology", get(show))
        .route("/api/topology/namespaces", get(namespaces))
        .route("/api/topology/export", get(export))
        .route("/api/topology/import", post(import))
}

async fn show(shared: UserState, Query(of): Query<NamespaceName>) -> Answer {
    let client = shared.of(&of.namespace);
    let key = format!("topology {of:?}");
    shared.cache.answer(key, look(&client)).await
}

async fn look(client: &Client) -> Answer {
    let mut exchanges = client.list_exchanges().await?;
    if exchanges.len() > DRAWN_MAX {
        // Exchanges that have lost messages come first, so that they are not left out.
        exchanges.sort_by_key(|one| one.unroutable == 0);
    }
    let (mut bindings, mut page_token) = (Vec::new(), String::new());
    for _ in 0..BINDING_PAGES_MAX {
        let page = client.list_bindings_page(None, page_token).await?;
        bindings.extend(page.bindings);
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    // Sort exchange-to-exchange bindings first, so that they survive truncation: omitting one misleads more than omitting a queue.
    bindings.sort_by_key(|one: &Binding| matches!(one.destination, Some(Destination::Queue(_))));
    Ok(Json(json!({
        "exchanges": exchanges.iter().take(DRAWN_MAX).map(exchange::json).collect::<Vec<_>>(),
        "bindings": bindings.iter().take(DRAWN_MAX).map(binding::exact).collect::<Vec<_>>(),
        "exchange_count": exchanges.len(),
        "binding_count": exchanges.iter().map(|one| one.bindings).sum::<u64>(),
        "more": exchanges.len().max(bindings.len()) > DRAWN_MAX || !page_token.is_empty(),
    })))
}

/// Returns the names of all namespaces, plus the labels and quota of the selected one.
async fn namespaces(shared: UserState, Query(shown): Query<Shown>) -> Answer {
    let all = shared.client.list_namespaces().await?;
    let name = match shown.namespace {
        Some(name) => name,
        None => shared.first_namespace().await,
    };
    let found = shared.client.get_namespace(name).await?;
    Ok(Json(json!({
        "quota": quota(&found),
        "namespace": found.name,
        "labels": found.labels,
        "namespaces": all.iter().map(|one| &one.name).collect::<Vec<_>>(),
    })))
}

/// The namespace's quota and usage as JSON, or `None` if it has no quota. A `max` of 0 means no limit.
fn quota(namespace: &Namespace) -> Option<Value> {
    let (quota, used) = (namespace.quota?, namespace.quota_use.unwrap_or_default());
    Some(json!({
        "queues": { "used": used.queues, "max": quota.max_queues },
        "bytes": { "used": used.bytes, "max": quota.max_bytes },
        "routes": { "used": used.routes, "max": quota.max_routes },
        "deduplication_ids": { "used": used.deduplication_ids, "max": quota.max_deduplication_ids },
    }))
}

#[derive(Deserialize)]
struct Shown {
    /// The namespace to show. If absent, the console's initial namespace is used.
    namespace: Option<String>,
}

async fn export(shared: UserState, Query(of): Query<NamespaceName>) -> Answer {
    let topology = shared.of(&of.namespace).export_topology().await?;
    Ok(Json(json!({
        "queues": topology.queues.len(),
        "exchanges": topology.exchanges.len(),
        "bindings": topology.bindings.len(),
        "schedules": topology.schedules.len(),
        "policies": topology.policies.len(),
        "text": run_blocking(move || Document::new(topology).text()).await?,
    })))
}

#[derive(Deserialize)]
struct Import {
    namespace: String,
    /// The bytes of the file, as base64.
    file: String,
    /// Delete what the file does not declare.
    #[serde(default)]
    delete_others: bool,
    /// The fingerprint of the plan that the user approved (`plan` in an earlier response). If absent, the import is only previewed.
    agreed: Option<String>,
}

async fn import(shared: UserState, Json(import): Json<Import>) -> Answer {
    let declared = read(&import.file).await?;
    let topology = &declared.topology;
    if import.delete_others && declared.is_empty() {
        let text = "the file declares nothing, so everything in the namespace would be deleted: choose another file";
        return Err(Refused::field("file", text));
    }
    let request = ApplyTopologyRequest {
        topology: Some(topology.clone()),
        delete_others: import.delete_others,
        ..ApplyTopologyRequest::default()
    };
    let client = shared.of(&import.namespace);
    let planned = plan::of(&client, &request).await;
    let planned = planned.map_err(|error| refusal(error, &declared))?;
    let changes: Value = planned.iter().map(change::exact).collect();
    let fingerprint = fingerprint(&changes);
    let losses = match import.agreed {
        None => losses::of_plan(&shared, &import.namespace, topology, &planned).await?,
        Some(_) => Vec::new(),
    };
    if let Some(agreed) = &import.agreed {
        // The topology may have changed while the user reviewed the plan.
        if *agreed != fingerprint {
            let text = "the namespace has changed since this plan was shown, and nothing was done: review the new plan";
            return Err(Refused::new(StatusCode::CONFLICT, "PLAN_CHANGED", text));
        }
        if let Err((error, left)) = plan::carry_out(&client, &request, planned.len()).await {
            return Err(stopped(refusal(error, &declared), planned.len(), left));
        }
    }
    Ok(Json(json!({
        "changes": changes,
        "losses": losses,
        "plan": fingerprint,
        "applied": import.agreed.is_some(),
    })))
}

async fn read(base64: &str) -> Result<Declared, Refused> {
    let bytes = STANDARD.decode(base64);
    let bytes = bytes.map_err(|_| Refused::field("file", "`file` must be base64"))?;
    let declared = run_blocking(move || {
        let text = read_text(Box::new(Cursor::new(bytes))).map_err(|error| error.to_string())?;
        Declared::read(&text)
    })
    .await?;
    declared.map_err(|mistakes| Refused::field("file", &mistakes))
}

/// Runs long work on a blocking thread: the console may share its async runtime with a node.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refused> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| {
        let text = format!("the console could not process this file: {error}");
        Refused::new(StatusCode::INTERNAL_SERVER_ERROR, "INTERNAL", &text)
    })
}

/// Converts the cluster's error to a response that points to the offending lines of the imported file.
fn refusal(error: Error, declared: &Declared) -> Refused {
    let with_lines = match declared.refused_for(&error) {
        // Reword the mention of `--delete-others`, a command-line flag that the console does not have.
        Some(mistakes) => {
            Some(mistakes.replace("--delete-others", "deleting what the file does not declare"))
        }
        None => error
            .field()
            .and_then(|field| declared.line(field))
            .map(|line| format!("line {line}: {}", error.message())),
    };
    let mut refused = Refused::from(error);
    if let Some(text) = with_lines {
        refused.told["message"] = text.into();
        refused.told["field"] = "file".into();
        // Clear the violations: they would only repeat the message, using the API's field names.
        refused.told["violations"] = json!([]);
    }
    refused
}

/// Appends to the error message how many of the `planned` changes were made before the import failed.
fn stopped(mut refused: Refused, planned: usize, left: usize) -> Refused {
    let made = planned.saturating_sub(left);
    if made > 0 {
        let why = refused.told["message"].as_str().unwrap_or_default();
        let text = format!(
            "{why}\n{made} of {planned} changes were applied: import the file again for the rest"
        );
        refused.told["message"] = text.into();
    }
    refused
}

/// Identifies a plan. It is text, since a browser rounds large numbers.
fn fingerprint(changes: &Value) -> String {
    let mut hasher = DefaultHasher::new();
    for mut change in changes.as_array().into_iter().flatten().cloned() {
        // The number of messages that a policy deletes changes all the time on a busy queue, so only whether there are any counts.
        if change.get("policy").is_some() {
            change["messages"] = Value::Bool(change["messages"] != 0);
        }
        change.to_string().hash(&mut hasher);
    }
    format!("{:016x}", hasher.finish())
}
