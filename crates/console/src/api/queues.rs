//! Queues: what is known of one, what leads to it, and what an operator does with it.

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::try_join;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{
    ApplyTopologyRequest, ChangeKind, DeclaredGroup, DeclaredQueue, SettingChange, Topology,
    TopologyChange,
};
use ticketrail_client::{BindingFilter, Client, QueueKind, QueueSettings, StreamPosition};
use ticketrail_views::json::{binding, change, lease, queue};
use ticketrail_views::topology::plan;

use super::{DRAWN_MAX, done, losses, settings};
use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, UserState};

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/queue", get(show))
        .route("/api/queue/create", post(create))
        .route("/api/queue/settings", post(change_settings))
        .route("/api/queue/pause", post(pause))
        .route("/api/queue/resume", post(resume))
        .route("/api/queue/purge", post(purge))
        .route("/api/queue/delete", post(delete))
}

async fn show(shared: UserState, Query(of): Query<QueueName>) -> Answer {
    let client = shared.of(&of.namespace);
    let key = format!("queue {of:?}");
    shared.cache.answer(key, look(&client, &of)).await
}

async fn look(client: &Client, of: &QueueName) -> Answer {
    let to_it = BindingFilter::Queue(of.queue.clone());
    let (namespace, found, stats, bindings) = try_join!(
        client.get_namespace(&of.namespace),
        client.get_queue(&of.queue),
        client.queue_stats(&of.queue),
        client.list_bindings(Some(to_it)),
    )?;
    // A stream has no leases itself; only its consumer groups do.
    let holders = match found.stream {
        Some(_) => Vec::new(),
        None => client.lease_holders(&of.queue).await?.holders,
    };
    let holders = holders.iter();
    Ok(Json(json!({
        "queue": queue::json(&found, Some(&stats)),
        "namespace_labels": namespace.labels,
        "holders": holders.map(|holder| lease::json(&of.queue, holder)).collect::<Vec<_>>(),
        "bindings": bindings.iter().take(DRAWN_MAX).map(binding::exact).collect::<Vec<_>>(),
        "binding_count": bindings.len(),
    })))
}

/// Settings for a queue, or for a group of a stream.
#[derive(Deserialize)]
struct Change {
    #[serde(flatten)]
    of: QueueName,
    /// The changes, with the keys of `queue show --output json`. Null restores a default.
    settings: Map<String, Value>,
    /// If true, only report what would change.
    #[serde(default)]
    preview: bool,
}

#[derive(Deserialize)]
struct New {
    #[serde(flatten)]
    of: QueueName,
    /// Whether to create a stream instead of a work queue.
    #[serde(default)]
    stream: bool,
    /// The new queue's settings, in the same format as in a [`Change`].
    #[serde(default)]
    settings: Map<String, Value>,
}

async fn create(shared: UserState, Json(new): Json<New>) -> Answer {
    let mut wanted = QueueSettings::default();
    if new.stream {
        wanted.set_kind(QueueKind::Stream);
    }
    settings::change(&mut wanted, &new.settings)?;
    let client = shared.of(&new.of.namespace);
    let created = client.create_queue(&new.of.queue, wanted).await?;
    Ok(Json(
        json!({ "already_existed": created.already_existed, "tuned": change::settings(&created.tuned) }),
    ))
}

async fn change_settings(shared: UserState, Json(mut wanted): Json<Change>) -> Answer {
    let (client, name) = (shared.of(&wanted.of.namespace), &wanted.of.queue);
    let group = (!wanted.of.group.is_empty()).then(|| shared.group(&wanted.of));
    let queue = client.get_queue(name).await?;
    let of_queue = settings::own(queue.settings, queue.policy);
    let (now, has_positions) = match &group {
        Some(group) => {
            let group = group.get().await?;
            let own = settings::own(group.settings, group.policy);
            (own, group.has_positions)
        }
        None => (of_queue.clone(), false),
    };
    settings::let_default_follow(&now, &mut wanted.settings);
    let mut changed = now.clone();
    let fields = settings::change(&mut changed, &wanted.settings)?;
    let deliveries = settings::deliveries_change(&now, &changed);
    let declared = declared(&wanted.of, of_queue, changed.clone());
    let told = match has_positions {
        // No topology can declare such a group, so the cluster cannot plan its change.
        true => update_of(
            declared.name,
            Vec::from_iter(settings::idle_expiry_change(&now, &changed)),
        ),
        false => difference(&client, declared, deliveries).await?,
    };
    let loss = match wanted.preview {
        true => losses::of_settings(&shared, &wanted.of, &changed).await?,
        false => None,
    };
    if !wanted.preview && !fields.is_empty() {
        // Send only the changed settings, because an update rejects settings that are not in its field mask.
        let mut named = QueueSettings::default();
        settings::change(&mut named, &wanted.settings)?;
        match group {
            Some(group) => drop(group.update(named, fields).await?),
            None => drop(client.update_queue(name, named, fields).await?),
        }
    }
    let changes = told.iter().map(change::json);
    Ok(Json(
        json!({ "changes": changes.collect::<Vec<_>>(), "losses": loss.as_slice() }),
    ))
}

/// Declares the queue with the changed settings. For a group, declares its unchanged stream with the changed group.
fn declared(of: &QueueName, of_queue: QueueSettings, changed: QueueSettings) -> DeclaredQueue {
    let mut queue = DeclaredQueue {
        name: of.queue.clone(),
        settings: Some(changed),
        ..DeclaredQueue::default()
    };
    if !of.group.is_empty() {
        let group = DeclaredGroup {
            name: of.group.clone(),
            start: Some(StreamPosition::Earliest.into()),
            settings: queue.settings.replace(of_queue),
        };
        queue.groups.push(group);
    }
    queue
}

/// Has the cluster check the new settings, and returns the effective differences.
async fn difference(
    client: &Client,
    declared: DeclaredQueue,
    deliveries: Option<SettingChange>,
) -> Result<Option<TopologyChange>, Refused> {
    let name = declared.name.clone();
    let request = ApplyTopologyRequest {
        topology: Some(Topology {
            queues: vec![declared],
            ..Topology::default()
        }),
        ..ApplyTopologyRequest::default()
    };
    let planned = plan::of(client, &request).await?.into_iter();
    // Replace the plan's `max_deliveries` entry with ours: the plan just says `default` instead of the effective number.
    let others = planned.flat_map(|change| change.settings);
    let others = others.filter(|setting| setting.name != settings::MAX_DELIVERIES);
    Ok(update_of(name, others.chain(deliveries).collect()))
}

fn update_of(name: String, settings: Vec<SettingChange>) -> Option<TopologyChange> {
    (!settings.is_empty()).then(|| TopologyChange {
        kind: ChangeKind::Update.into(),
        subject: Some(Subject::Queue(name)),
        settings,
        ..TopologyChange::default()
    })
}

async fn pause(shared: UserState, Json(of): Json<QueueName>) -> Answer {
    shared.group(&of).pause().await?;
    done()
}

async fn resume(shared: UserState, Json(of): Json<QueueName>) -> Answer {
    shared.group(&of).resume().await?;
    done()
}

#[derive(Deserialize)]
struct Purge {
    #[serde(flatten)]
    of: QueueName,
    #[serde(default)]
    include_delayed: bool,
}

async fn purge(shared: UserState, Json(purge): Json<Purge>) -> Answer {
    let client = shared.of(&purge.of.namespace);
    let purged = client.purge_queue(purge.of.queue, purge.include_delayed);
    Ok(Json(json!({ "purged": purged.await?.purged })))
}

#[derive(Deserialize)]
struct Delete {
    #[serde(flatten)]
    of: QueueName,
    /// Set if the page showed the queue as empty. The user has not agreed to delete messages that arrived after that.
    #[serde(default)]
    only_if_empty: bool,
}

async fn delete(shared: UserState, Json(delete): Json<Delete>) -> Answer {
    let client = shared.of(&delete.of.namespace);
    let deleted = match delete.only_if_empty {
        true => client.delete_empty_queue(delete.of.queue).await?,
        false => client.delete_queue(delete.of.queue).await?,
    };
    Ok(Json(json!({
        "deleted_messages": deleted.deleted_messages,
        "deleted_bindings": deleted.deleted_bindings,
    })))
}
