//! Namespaces, and their quotas.

use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{Namespace, PageSize, Valid, check};
use ticketrail_core::command::SetQuota;
use ticketrail_proto::{public, v1};
use tonic::Request;

use super::Topology;
use crate::call::admitted;
use crate::convert::{self, Checked};

pub(super) async fn create(
    topology: &Topology,
    request: Request<v1::CreateNamespaceRequest>,
) -> Checked<v1::CreateNamespaceResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let name = Namespace::to_create(&request.name)?;
    let labels = Valid::labels(&request.labels, "labels")?;
    let committed = broker.create_namespace(name, labels, deadline).await?;
    let (found, created) = committed.value;
    Ok(v1::CreateNamespaceResponse {
        namespace: Some(found),
        already_existed: !created,
        position: Some(convert::position_or_applied(committed.position, &broker)),
    })
}

pub(super) async fn get(
    topology: &Topology,
    request: Request<v1::GetNamespaceRequest>,
) -> Checked<v1::GetNamespaceResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let name = Namespace::new(&request.name)?;
    let found = broker.namespace(name, deadline).await?;
    Ok(v1::GetNamespaceResponse {
        namespace: Some(found),
    })
}

/// Lists the namespaces in which the caller has any right.
pub(super) async fn list(
    topology: &Topology,
    request: Request<v1::ListNamespacesRequest>,
) -> Checked<v1::ListNamespacesResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::not_yet(!request.filter.is_empty(), "filter")?;
    let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
    let after = convert::page_token(&request.page_token)?;
    let page = broker.namespaces(after, size, deadline).await?;
    let (namespaces, next_page_token) = convert::page(page);
    Ok(v1::ListNamespacesResponse {
        namespaces,
        next_page_token,
    })
}

pub(super) async fn delete(
    topology: &Topology,
    request: Request<v1::DeleteNamespaceRequest>,
) -> Checked<v1::DeleteNamespaceResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let name = Namespace::required(&request.name, "name")?;
    let committed = broker.delete_namespace(name, deadline).await?;
    let position = committed.position.map(public::commit_position);
    Ok(v1::DeleteNamespaceResponse { position })
}

pub(super) async fn set_quota(
    topology: &Topology,
    request: Request<v1::SetQuotaRequest>,
) -> Checked<v1::SetQuotaResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let quota = SetQuota {
        namespace: request.namespace,
        max_queues: request.max_queues,
        max_bytes: request.max_bytes,
        max_routes: request.max_routes,
    };
    let committed = broker.set_quota(quota, deadline).await?;
    Ok(v1::SetQuotaResponse {
        namespace: Some(committed.value),
        position: committed.position.map(public::commit_position),
    })
}
