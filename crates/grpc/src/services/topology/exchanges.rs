//! Exchanges.

use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{Name, Namespace, PageSize, Valid};
use ticketrail_proto::{public, v1};
use tonic::Request;

use super::Topology;
use crate::call::admitted;
use crate::convert::{self, Checked};

pub(super) async fn create(
    topology: &Topology,
    request: Request<v1::CreateExchangeRequest>,
) -> Checked<v1::CreateExchangeResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let name = Name::to_create(&request.namespace, &request.name)?;
    let settings = Valid::exchange_settings(request.settings.as_ref())?;
    let labels = Valid::labels(&request.labels, "labels")?;
    let committed = broker
        .create_exchange(name, settings, labels, deadline)
        .await?;
    let exchange = broker.known_exchange(name)?;
    Ok(v1::CreateExchangeResponse {
        exchange: Some(exchange),
        already_existed: !committed.value,
        position: Some(convert::position_or_applied(committed.position, &broker)),
    })
}

pub(super) async fn get(
    topology: &Topology,
    request: Request<v1::GetExchangeRequest>,
) -> Checked<v1::GetExchangeResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let name = Name::new(&request.namespace, &request.name, "name")?;
    let exchange = broker.exchange(name, deadline).await?;
    Ok(v1::GetExchangeResponse {
        exchange: Some(exchange),
    })
}

pub(super) async fn list(
    topology: &Topology,
    request: Request<v1::ListExchangesRequest>,
) -> Checked<v1::ListExchangesResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let namespace = Namespace::new(&request.namespace)?;
    let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
    let after = convert::page_token(&request.page_token)?;
    let page = broker.exchanges(namespace, after, size, deadline).await?;
    let (exchanges, next_page_token) = convert::page(page);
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
    let name = Name::new(&request.namespace, &request.name, "name")?;
    let alternate = convert::changed_alternate(request.settings, request.update_mask.as_ref())?;
    let committed = broker.update_exchange(name, alternate, deadline).await?;
    let exchange = broker.known_exchange(name)?;
    Ok(v1::UpdateExchangeResponse {
        exchange: Some(exchange),
        position: Some(convert::position_or_applied(committed.position, &broker)),
    })
}

pub(super) async fn delete(
    topology: &Topology,
    request: Request<v1::DeleteExchangeRequest>,
) -> Checked<v1::DeleteExchangeResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let name = Name::new(&request.namespace, &request.name, "name")?;
    let committed = broker
        .delete_exchange(name, request.with_bindings, deadline)
        .await?;
    Ok(v1::DeleteExchangeResponse {
        deleted_bindings: committed.value,
        position: committed.position.map(public::commit_position),
    })
}
