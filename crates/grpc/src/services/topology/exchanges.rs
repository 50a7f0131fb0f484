//! Exchanges.

use ticketrail_broker::{Broker, check, namespace_or_default};
use ticketrail_core::State;
use ticketrail_core::command::{CreateExchange, Creation};
use ticketrail_core::row::LabelsOf;
use ticketrail_core::view::ExchangeView;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tonic::Request;

use super::Topology;
use super::labels::{Found, page};
use crate::call::admitted;
use crate::convert::{self, Checked};
use crate::limits;

pub(super) async fn create(
    topology: &Topology,
    request: Request<v1::CreateExchangeRequest>,
) -> Checked<v1::CreateExchangeResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::CreateExchangeRequest {
        namespace,
        name,
        settings,
        labels,
    } = request;
    check::namespace(&namespace)?;
    check::new_name(&name, "name")?;
    let settings = convert::exchange_settings(settings.as_ref())?;
    let labels = convert::labels(&labels, "labels")?;
    let creation = Creation::Exchange(CreateExchange {
        namespace: namespace.clone(),
        exchange: name.clone(),
        settings,
    });
    let written = broker.declare(creation, labels, deadline).await?;
    let (exchange, at) = look(&broker, &namespace, &name)?;
    Ok(v1::CreateExchangeResponse {
        exchange: Some(exchange),
        already_existed: !written.value,
        position: Some(written.position.map_or(at, convert::commit_position)),
    })
}

pub(super) async fn get(
    topology: &Topology,
    request: Request<v1::GetExchangeRequest>,
) -> Checked<v1::GetExchangeResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::GetExchangeRequest { namespace, name } = request;
    check::queue(&namespace, &name, "name")?;
    let named = namespace_or_default(&namespace);
    let exchange = broker
        .read_exchange(&namespace, &name, deadline, |state, view| {
            exchange(state, named, view)
        })
        .await?
        .whole();
    Ok(v1::GetExchangeResponse {
        exchange: Some(exchange),
    })
}

pub(super) async fn list(
    topology: &Topology,
    request: Request<v1::ListExchangesRequest>,
) -> Checked<v1::ListExchangesResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::namespace(&request.namespace)?;
    let size = convert::page_size(request.page_size, limits::PAGE_DEFAULT)?;
    let after = convert::page_token(&request.page_token)?;
    let namespace = namespace_or_default(&request.namespace);
    let read = broker.read_namespace(namespace, deadline, |state, sight| {
        let rest = sight.exchanges(state, namespace, after);
        let rest = rest.map(|view| exchange(state, namespace, view));
        rest.take(size + 1).collect()
    });
    let found = read.await?;
    let (exchanges, next_page_token) = page(found, size, "");
    Ok(v1::ListExchangesResponse {
        exchanges,
        next_page_token,
    })
}

pub(super) async fn update(
    topology: &Topology,
    request: Request<v1::UpdateExchangeRequest>,
) -> Checked<v1::UpdateExchangeResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::UpdateExchangeRequest {
        namespace,
        name,
        settings,
        update_mask,
    } = request;
    check::queue(&namespace, &name, "name")?;
    let alternate = convert::changed_alternate(settings, update_mask.as_ref())?;
    let written = broker
        .update_exchange(&namespace, &name, alternate, deadline)
        .await?;
    let (exchange, at) = look(&broker, &namespace, &name)?;
    Ok(v1::UpdateExchangeResponse {
        exchange: Some(exchange),
        position: Some(written.position.map_or(at, convert::commit_position)),
    })
}

pub(super) async fn delete(
    topology: &Topology,
    request: Request<v1::DeleteExchangeRequest>,
) -> Checked<v1::DeleteExchangeResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::DeleteExchangeRequest {
        namespace,
        name,
        with_bindings,
    } = request;
    check::queue(&namespace, &name, "name")?;
    let written = broker
        .delete_exchange(&namespace, &name, with_bindings, deadline)
        .await?;
    Ok(v1::DeleteExchangeResponse {
        deleted_bindings: written.value,
        position: written.position.map(convert::commit_position),
    })
}

/// An exchange as this node has it now: at least as new as what was just answered here.
fn look(
    broker: &Broker,
    namespace: &str,
    name: &str,
) -> Checked<(v1::Exchange, v1::CommitPosition)> {
    let named = namespace_or_default(namespace);
    let found = broker.replica().with_state(|state| {
        let index = state.applied_index();
        let view = state.exchange(named, name)?;
        let exchange = exchange(state, named, view);
        Some((exchange, v1::CommitPosition { index, place: 0 }))
    });
    // Deleted by another call in between.
    let (exchange, at) = found.ok_or_else(|| Problem::exchange_not_found(named, name, None))?;
    Ok((exchange.whole(), at))
}

fn exchange(state: &State, namespace: &str, view: ExchangeView<'_>) -> Found<v1::Exchange> {
    let labels = state.labels(&LabelsOf::Exchange(view.id));
    Found(convert::exchange_to_proto(namespace, view), labels)
}
