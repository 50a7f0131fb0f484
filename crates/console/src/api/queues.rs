//! Queues: what is known of one, what leads to it, and what an operator does with it.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::try_join;
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{ApplyTopologyRequest, DeclaredQueue, Topology};
use ticketrail_client::{BindingFilter, QueueSettings};

use super::{Answer, DRAWN_MAX, QueueName, done, settings};
use crate::Shared;
use crate::json::{binding, change, lease, queue};

pub(super) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/api/queue", get(show))
        .route("/api/queue/create", post(create))
        .route("/api/queue/settings", post(change_settings))
        .route("/api/queue/pause", post(pause))
        .route("/api/queue/resume", post(resume))
        .route("/api/queue/purge", post(purge))
        .route("/api/queue/delete", post(delete))
}

async fn show(State(shared): State<Arc<Shared>>, Query(of): Query<QueueName>) -> Answer {
    let client = shared.of(&of.namespace);
    let to_it = BindingFilter::Queue(of.queue.clone());
    let (namespace, found, stats, holders, bindings) = try_join!(
        client.get_namespace(&of.namespace),
        client.get_queue(&of.queue),
        client.queue_stats(&of.queue),
        client.lease_holders(&of.queue),
        client.list_bindings(Some(to_it)),
    )?;
    let holders = holders.holders.iter();
    Ok(Json(json!({
        "queue": queue::json(&found, Some(&stats)),
        "namespace_labels": namespace.labels,
        "holders": holders.map(|holder| lease::json(&of.queue, holder)).collect::<Vec<_>>(),
        "bindings": bindings.iter().take(DRAWN_MAX).map(binding::with_labels).collect::<Vec<_>>(),
        "binding_count": bindings.len(),
    })))
}

async fn create(State(shared): State<Arc<Shared>>, Json(of): Json<QueueName>) -> Answer {
    let client = shared.of(&of.namespace);
    client
        .create_queue(&of.queue, QueueSettings::default())
        .await?;
    done()
}

#[derive(Deserialize)]
struct Change {
    #[serde(flatten)]
    of: QueueName,
    /// As `queue show --output json` names them; null is the default.
    settings: serde_json::Map<String, Value>,
    /// Say what would change, and change nothing.
    #[serde(default)]
    preview: bool,
}

async fn change_settings(State(shared): State<Arc<Shared>>, Json(wanted): Json<Change>) -> Answer {
    let client = shared.of(&wanted.of.namespace);
    let now = client.get_queue(&wanted.of.queue).await?;
    let mut changed = now.settings.unwrap_or_default();
    let fields = settings::change(&mut changed, &wanted.settings)?;
    let declared = DeclaredQueue {
        name: wanted.of.queue.clone(),
        settings: Some(changed),
        ..DeclaredQueue::default()
    };
    let request = ApplyTopologyRequest {
        topology: Some(Topology {
            queues: vec![declared],
            ..Topology::default()
        }),
        validate_only: true,
        ..ApplyTopologyRequest::default()
    };
    let changes = client.apply_topology(request).await?;
    if !wanted.preview && !fields.is_empty() {
        // An update refuses settings that its mask does not name.
        let mut named = QueueSettings::default();
        settings::change(&mut named, &wanted.settings)?;
        client.update_queue(&wanted.of.queue, named, fields).await?;
    }
    let changes = changes.iter().map(change::json);
    Ok(Json(json!({ "changes": changes.collect::<Vec<_>>() })))
}

async fn pause(State(shared): State<Arc<Shared>>, Json(of): Json<QueueName>) -> Answer {
    shared.of(&of.namespace).pause_queue(&of.queue).await?;
    done()
}

async fn resume(State(shared): State<Arc<Shared>>, Json(of): Json<QueueName>) -> Answer {
    shared.of(&of.namespace).resume_queue(&of.queue).await?;
    done()
}

async fn purge(State(shared): State<Arc<Shared>>, Json(of): Json<QueueName>) -> Answer {
    let purged = shared
        .of(&of.namespace)
        .purge_queue(&of.queue, false)
        .await?;
    Ok(Json(json!({ "purged": purged.purged })))
}

async fn delete(State(shared): State<Arc<Shared>>, Json(of): Json<QueueName>) -> Answer {
    let deleted = shared.of(&of.namespace).delete_queue(&of.queue).await?;
    Ok(Json(
        json!({ "deleted_messages": deleted.deleted_messages }),
    ))
}
