//! Exchanges: what is known of one, and creating, changing and deleting it.

use std::collections::BTreeSet;

use axum::extract::Query;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::try_join;
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::{
    ApplyTopologyRequest, DeclaredExchange, DeclaredQueue, Exchange, Topology,
};
use ticketrail_client::{
    Binding, BindingFilter, Client, Error, ExchangeSettings, ExchangeType, Reason,
};
use ticketrail_views::json::{binding, change, exchange};
use ticketrail_views::topology::plan;

use super::{DRAWN_MAX, done};
use crate::http::answer::{Answer, Refused};
use crate::shared::UserState;

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/exchange", get(show))
        .route("/api/exchange/neighbours", get(neighbours))
        .route("/api/exchange/create", post(create))
        .route("/api/exchange/alternate", post(set_alternate))
        .route("/api/exchange/keep", post(keep))
        .route("/api/exchange/delete", post(delete))
}

#[derive(Debug, Deserialize)]
struct ExchangeName {
    namespace: String,
    exchange: String,
}

async fn show(shared: UserState, Query(of): Query<ExchangeName>) -> Answer {
    let client = shared.of(&of.namespace);
    let key = format!("exchange {of:?}");
    shared.cache.answer(key, fetch(&client, &of.exchange)).await
}

async fn fetch(client: &Client, name: &str) -> Answer {
    let its_own = BindingFilter::Exchange(name.to_owned());
    let (found, page) = try_join!(
        client.get_exchange(name),
        client.list_bindings_page(Some(its_own), ""),
    )?;
    let bindings = page.bindings.iter().take(DRAWN_MAX);
    Ok(Json(json!({
        "exchange": exchange::json(&found),
        "bindings": bindings.map(binding::exact).collect::<Vec<_>>(),
    })))
}

/// Lists the exchanges that route to or from this one. That requires fetching all exchanges, so pages call this only after a change.
async fn neighbours(shared: UserState, Query(of): Query<ExchangeName>) -> Answer {
    let (client, name) = (shared.of(&of.namespace), &of.exchange);
    let (own, to_it, all) = try_join!(
        client.list_bindings_page(Some(BindingFilter::Exchange(name.clone())), ""),
        client.list_bindings_page(Some(BindingFilter::ToExchange(name.clone())), ""),
        client.list_exchanges(),
    )?;
    let before: BTreeSet<_> = to_it.bindings.iter().map(|one| &one.exchange).collect();
    let behind = own
        .bindings
        .iter()
        .filter_map(|one| match &one.destination {
            Some(Destination::ToExchange(to)) => Some(to),
            Some(Destination::Queue(_)) | None => None,
        });
    let behind: BTreeSet<_> = behind.collect();
    let names = |wanted: &dyn Fn(&Exchange) -> bool| {
        let found = all.iter().filter(|other| wanted(other)).take(DRAWN_MAX);
        found.map(|other| other.name.as_str()).collect::<Vec<_>>()
    };
    Ok(Json(json!({
        "bound_from": names(&|other| before.contains(&other.name)),
        "alternate_of": names(&|other| alternate(other) == Some(name)),
        // Downstream exchanges that may drop messages. Their drops count as unroutable for this exchange, but bypass its alternate.
        "may_lose_at": names(&|other| behind.contains(&other.name) && !keeps_all(other)),
    })))
}

fn alternate(of: &Exchange) -> Option<&str> {
    of.settings.as_ref().and_then(exchange::alternate)
}

fn type_of(exchange: &Exchange) -> ExchangeType {
    let settings = exchange.settings.as_ref();
    settings.map_or(ExchangeType::Unspecified, ExchangeSettings::r#type)
}

/// Whether the exchange has a next hop for every message.
fn keeps_all(exchange: &Exchange) -> bool {
    let copies_all = type_of(exchange) == ExchangeType::Fanout && exchange.bindings > 0;
    copies_all || alternate(exchange).is_some()
}

fn settings(kind: ExchangeType, alternate: Option<String>) -> ExchangeSettings {
    ExchangeSettings {
        r#type: kind.into(),
        alternate_exchange: alternate.unwrap_or_default(),
        ..ExchangeSettings::default()
    }
}

#[derive(Deserialize)]
struct New {
    #[serde(flatten)]
    of: ExchangeName,
    r#type: String,
    alternate_exchange: Option<String>,
}

async fn create(shared: UserState, Json(new): Json<New>) -> Answer {
    let kind = ExchangeType::from_word(&new.r#type).ok_or_else(|| {
        let known: Vec<_> = ExchangeType::all().map(ExchangeType::word).collect();
        let text = format!("`type` must be one of {}", known.join(", "));
        Refused::field("type", &text)
    })?;
    let client = shared.of(&new.of.namespace);
    let wanted = settings(kind, new.alternate_exchange);
    let created = client.create_exchange(new.of.exchange, wanted).await?;
    Ok(Json(json!({ "already_existed": created.already_existed })))
}

#[derive(Deserialize)]
struct Alternate {
    #[serde(flatten)]
    of: ExchangeName,
    /// Null means no alternate exchange.
    alternate_exchange: Option<String>,
}

async fn set_alternate(shared: UserState, Json(wanted): Json<Alternate>) -> Answer {
    let client = shared.of(&wanted.of.namespace);
    let changed = client.set_alternate_exchange(wanted.of.exchange, wanted.alternate_exchange);
    changed.await?;
    done()
}

/// Asks to keep the messages that match no binding of an exchange.
#[derive(Deserialize)]
struct Keep {
    #[serde(flatten)]
    of: ExchangeName,
    /// The name of the alternate exchange, and of the queue behind it.
    name: String,
    /// If true, only report what would change.
    #[serde(default)]
    preview: bool,
}

async fn keep(shared: UserState, Json(wanted): Json<Keep>) -> Answer {
    let client = shared.of(&wanted.of.namespace);
    let request = ApplyTopologyRequest {
        topology: Some(topology_with_alternate(&client, &wanted.of.exchange, &wanted.name).await?),
        ..ApplyTopologyRequest::default()
    };
    let planned = plan::of(&client, &request).await?;
    if !wanted.preview {
        let made = plan::carry_out(&client, &request, planned.len()).await;
        made.map_err(|(error, _)| error)?;
    }
    let changes = planned.iter().map(change::exact);
    Ok(Json(json!({ "changes": changes.collect::<Vec<_>>() })))
}

/// Builds a topology that gives `exchange` an alternate: a fanout exchange bound to a queue, both called `name`. Existing ones are reused.
async fn topology_with_alternate(
    client: &Client,
    exchange: &str,
    name: &str,
) -> Result<Topology, Refused> {
    if name.is_empty() || name == exchange {
        let text = "`name` must name the queue that keeps them, and differ from this exchange's";
        return Err(Refused::field("name", text));
    }
    let losing = client.get_exchange(exchange).await?;
    if let Some(other) = alternate(&losing).filter(|other| *other != name) {
        let text =
            format!("`{exchange}` has the alternate exchange `{other}`: bind a queue to that one");
        return Err(Refused::new(StatusCode::CONFLICT, "ALREADY_EXISTS", &text));
    }
    let declared = |name: &str, settings| DeclaredExchange {
        name: name.to_owned(),
        settings: Some(settings),
        ..DeclaredExchange::default()
    };
    let with_alternate = ExchangeSettings {
        alternate_exchange: name.to_owned(),
        ..losing.settings.unwrap_or_default()
    };
    let mut topology = Topology {
        exchanges: vec![declared(exchange, with_alternate)],
        bindings: vec![Binding::to_queue(name, name).into()],
        ..Topology::default()
    };
    match if_found(client.get_exchange(name).await, Reason::ExchangeNotFound)? {
        Some(there) if type_of(&there) == ExchangeType::Fanout => {}
        Some(there) => {
            let kind = type_of(&there).word();
            let text = format!("`{name}` is already a {kind} exchange: choose another name");
            return Err(Refused::field("name", &text));
        }
        None => {
            let fanout = settings(ExchangeType::Fanout, None);
            topology.exchanges.push(declared(name, fanout));
        }
    }
    if if_found(client.get_queue(name).await, Reason::QueueNotFound)?.is_none() {
        topology.queues.push(DeclaredQueue {
            name: name.to_owned(),
            ..DeclaredQueue::default()
        });
    }
    Ok(topology)
}

fn if_found<T>(found: Result<T, Error>, missing: Reason) -> Result<Option<T>, Error> {
    match found {
        Err(error) if error.is(missing) => Ok(None),
        found => found.map(Some),
    }
}

#[derive(Deserialize)]
struct Delete {
    #[serde(flatten)]
    of: ExchangeName,
    /// If false, an exchange that has bindings is not deleted.
    #[serde(default)]
    with_bindings: bool,
}

async fn delete(shared: UserState, Json(delete): Json<Delete>) -> Answer {
    let client = shared.of(&delete.of.namespace);
    let deleted = client.delete_exchange(delete.of.exchange, delete.with_bindings);
    let bindings = deleted.await?.deleted_bindings;
    Ok(Json(json!({ "deleted_bindings": bindings })))
}
