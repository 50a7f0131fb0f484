//! Bindings: listing, adding and removing them.

use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::{Binding, BindingFilter, proto};
use ticketrail_views::json::binding;
use ticketrail_views::settings::HeadersMatch;

use super::done;
use super::headers::Typed;
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/bindings", get(list))
        .route("/api/binding/create", post(create))
        .route("/api/binding/delete", post(delete))
}

/// A binding as [`binding::exact`] writes it.
#[derive(Deserialize)]
pub(super) struct RawBinding {
    exchange: String,
    queue: Option<String>,
    to_exchange: Option<String>,
    #[serde(default)]
    routing_key: String,
    #[serde(default)]
    headers: Vec<Typed>,
    #[serde(default)]
    r#match: HeadersMatch,
    filter: Option<String>,
}

impl RawBinding {
    pub(super) fn binding(self) -> Result<proto::Binding, Refused> {
        let mut binding = match (self.queue, self.to_exchange) {
            (Some(queue), None) => Binding::to_queue(self.exchange, queue),
            (None, Some(other)) => Binding::to_exchange(self.exchange, other),
            _ => {
                let text = "a binding has one destination: name either `queue` or `to_exchange`";
                return Err(Refused::field("queue", text));
            }
        };
        for header in &self.headers {
            binding = match header.wanted()? {
                Some(value) => binding.header(&header.key, value),
                None => binding.header_exists(&header.key),
            };
        }
        let binding = binding
            .key(self.routing_key)
            .filter(self.filter.unwrap_or_default());
        Ok(match self.r#match {
            HeadersMatch::All => binding.into(),
            HeadersMatch::Any => binding.any_header().into(),
        })
    }
}

/// The bindings to a queue, those of an exchange, or else all of a namespace.
#[derive(Debug, Deserialize)]
struct BindingsQuery {
    namespace: String,
    queue: Option<String>,
    exchange: Option<String>,
    #[serde(default)]
    page_token: String,
}

async fn list(shared: UserState, Query(which): Query<BindingsQuery>) -> Answer {
    let key = format!("bindings {which:?}");
    let client = shared.of(&which.namespace);
    let filter = which.queue.map(BindingFilter::Queue);
    let filter = filter.or(which.exchange.map(BindingFilter::Exchange));
    let look = async {
        let page = client.list_bindings_page(filter, which.page_token).await?;
        Ok(Json(json!({
            "bindings": page.bindings.iter().map(binding::exact).collect::<Vec<_>>(),
            "next_page_token": page.next_page_token,
        })))
    };
    shared.cache.answer(key, look).await
}

#[derive(Deserialize)]
struct BindingChange {
    namespace: String,
    binding: RawBinding,
}

async fn create(shared: UserState, Json(one): Json<BindingChange>) -> Answer {
    let client = shared.of(&one.namespace);
    let created = client.create_binding(one.binding.binding()?).await?;
    Ok(Json(json!({ "already_existed": created.already_existed })))
}

async fn delete(shared: UserState, Json(one): Json<BindingChange>) -> Answer {
    let client = shared.of(&one.namespace);
    client.delete_binding(one.binding.binding()?).await?;
    done()
}
