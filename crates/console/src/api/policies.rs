//! The policies of a namespace. The cluster does not refuse a change that deletes messages, so pages ask for a preview first.

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use ticketrail_client::proto::{DeletePolicyRequest, Policy, SetPolicyRequest};
use ticketrail_client::{Client, Labels, QueueSettings};
use ticketrail_views::json::policy;
use ticketrail_views::settings::parse_scope;

use super::{NamespaceName, settings};
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/policies", get(list))
        .route("/api/policy/set", post(set))
        .route("/api/policy/delete", post(delete))
}

async fn list(shared: UserState, Query(of): Query<NamespaceName>) -> Answer {
    let client = shared.of(&of.namespace);
    let key = format!("policies {of:?}");
    shared.cache.answer(key, look(&client)).await
}

async fn look(client: &Client) -> Answer {
    let policies: Value = client.policies().await?.iter().map(policy::json).collect();
    Ok(Json(json!({ "policies": policies })))
}

/// A whole policy, in the form in which it is listed. Unknown fields are rejected: a misspelt `preview` must not make the change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    namespace: String,
    name: String,
    pattern: String,
    #[serde(default)]
    priority: i32,
    applies_to: String,
    /// The values that it gives. Null gives nothing.
    settings: Map<String, Value>,
    #[serde(default)]
    labels: Labels,
    /// If true, only report the effect.
    #[serde(default)]
    preview: bool,
}

async fn set(shared: UserState, Json(wanted): Json<Wanted>) -> Answer {
    let scope = parse_scope(&wanted.applies_to)
        .map_err(|wrong| Refused::field("applies_to", &format!("`applies_to`: {wrong}")))?;
    let mut values = QueueSettings::default();
    settings::change(&mut values, &wanted.settings)?;
    let request = SetPolicyRequest {
        policy: Some(Policy {
            name: wanted.name,
            pattern: wanted.pattern,
            priority: wanted.priority,
            applies_to: scope.into(),
            settings: Some(values),
            labels: wanted.labels,
        }),
        validate_only: wanted.preview,
        ..SetPolicyRequest::default()
    };
    let answer = shared.of(&wanted.namespace).set_policy(request).await?;
    Ok(Json(json!({
        "already_existed": answer.already_existed,
        "effect": policy::effect(&answer.effect.unwrap_or_default()),
    })))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Delete {
    namespace: String,
    name: String,
    /// If true, only report the effect.
    #[serde(default)]
    preview: bool,
}

async fn delete(shared: UserState, Json(delete): Json<Delete>) -> Answer {
    let request = DeletePolicyRequest {
        name: delete.name,
        validate_only: delete.preview,
        ..DeletePolicyRequest::default()
    };
    let answer = shared.of(&delete.namespace).delete_policy(request).await?;
    Ok(Json(json!({
        "existed": answer.existed,
        "effect": policy::effect(&answer.effect.unwrap_or_default()),
    })))
}
