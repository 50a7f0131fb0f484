//! Namespaces, and their quotas.

use ticketrail_broker::{Sight, check, namespace_or_default};
use ticketrail_core::State;
use ticketrail_core::command::{CreateNamespace, Creation, SetQuota};
use ticketrail_core::row::LabelsOf;
use ticketrail_gateway::clients::Removal;
use ticketrail_proto::v1;
use tonic::Request;

use super::Topology;
use super::labels::{Found, page};
use crate::call::{admitted, client_of};
use crate::convert::{self, Checked, WireLabels};
use crate::limits;

pub(super) async fn create(
    topology: &Topology,
    request: Request<v1::CreateNamespaceRequest>,
) -> Checked<v1::CreateNamespaceResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::CreateNamespaceRequest { name, labels } = request;
    check::new_name(&name, "name")?;
    let labels = convert::labels(&labels, "labels")?;
    let exists = |state: &State| state.has_namespace(&name);
    // Do not rely on this node's current state, which may be behind.
    let already_existed = broker.read(deadline, exists).await?;
    let creation = Creation::Namespace(CreateNamespace {
        namespace: name.clone(),
    });
    let written = broker.declare(creation, labels, deadline).await?;
    let look = |state: &State| (namespace(state, &name), state.applied_index());
    let (found, index) = broker.replica().with_state(look);
    let at = v1::CommitPosition { index, place: 0 };
    Ok(v1::CreateNamespaceResponse {
        namespace: Some(found.whole()),
        already_existed,
        position: Some(written.position.map_or(at, convert::commit_position)),
    })
}

pub(super) async fn get(
    topology: &Topology,
    request: Request<v1::GetNamespaceRequest>,
) -> Checked<v1::GetNamespaceResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::namespace(&request.name)?;
    let name = namespace_or_default(&request.name);
    let look = |state: &State, _: &Sight| namespace(state, name);
    let found = broker.read_namespace(name, deadline, look).await?;
    Ok(v1::GetNamespaceResponse {
        namespace: Some(found.whole()),
    })
}

/// Lists the namespaces in which the caller has any right.
pub(super) async fn list(
    topology: &Topology,
    request: Request<v1::ListNamespacesRequest>,
) -> Checked<v1::ListNamespacesResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::not_yet(!request.filter.is_empty(), "filter")?;
    let size = convert::page_size(request.page_size, limits::PAGE_DEFAULT)?;
    let after = convert::page_token(&request.page_token)?;
    let read = broker.read_seen(deadline, |state, sight| {
        let rest = state.namespaces();
        let rest = rest.filter(|name| after.is_none_or(|after| *name > after));
        let seen = rest.filter(|name| sight.sees_namespace(name));
        let found = seen.map(|name| namespace(state, name));
        found.take(size + 1).collect()
    });
    let (namespaces, next_page_token) = page(read.await?, size, "");
    Ok(v1::ListNamespacesResponse {
        namespaces,
        next_page_token,
    })
}

pub(super) async fn delete(
    topology: &Topology,
    request: Request<v1::DeleteNamespaceRequest>,
) -> Checked<v1::DeleteNamespaceResponse> {
    let removal = Removal::by(client_of(&request), "deleted a namespace");
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::name(&request.name, "name")?;
    let mut removal = removal.of(&request.name, None);
    let deleting = broker.delete_namespace(&request.name, deadline);
    let written = removal.outcome(deleting).await?;
    removal.tell();
    let position = written.position.map(convert::commit_position);
    Ok(v1::DeleteNamespaceResponse { position })
}

pub(super) async fn set_quota(
    topology: &Topology,
    request: Request<v1::SetQuotaRequest>,
) -> Checked<v1::SetQuotaResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::namespace(&request.namespace)?;
    let name = namespace_or_default(&request.namespace);
    let quota = SetQuota {
        namespace: name.to_owned(),
        max_queues: request.max_queues,
        max_bytes: request.max_bytes,
        max_routes: request.max_routes,
    };
    let written = broker.set_quota(quota, deadline).await?;
    let found = broker.replica().with_state(|state| namespace(state, name));
    Ok(v1::SetQuotaResponse {
        namespace: Some(found.whole()),
        position: written.position.map(convert::commit_position),
    })
}

/// A user with any right in a namespace sees its quota and usage, which decide whether their next queue or message fits.
fn namespace(state: &State, name: &str) -> Found<v1::Namespace> {
    let (quota, used) = state.quota(name).unzip();
    let namespace = v1::Namespace {
        name: name.to_owned(),
        created_at: state.namespace_created_at(name).map(convert::timestamp),
        labels: WireLabels::new(),
        quota: quota.map(|quota| v1::Quota {
            max_queues: quota.max_queues,
            max_bytes: quota.max_bytes,
            max_routes: quota.max_routes,
        }),
        quota_use: used.map(|used| v1::QuotaUse {
            queues: used.queues,
            bytes: used.bytes,
            routes: used.routes,
        }),
    };
    let labels = state.labels(&LabelsOf::Namespace(name.to_owned()));
    Found(namespace, labels)
}
