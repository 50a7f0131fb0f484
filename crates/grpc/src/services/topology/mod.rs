//! `ticketrail.v1.TopologyService`: queues here, all else in a file for each group of calls.

mod bindings;
mod declared;
mod exchanges;
mod labels;
mod namespaces;

use std::sync::Arc;

use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{Name, Namespace, PageSize, Valid, check, queue_settings};
use ticketrail_core::QueueSettings;
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::topology_service_server::TopologyService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response, Status};

use crate::call::admitted;
use crate::convert::{self, Checked};

/// `ticketrail.v1.TopologyService`.
pub(crate) struct Topology(pub(crate) Arc<Gateway>);

type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl TopologyService for Topology {
    async fn create_namespace(
        &self,
        request: Request<v1::CreateNamespaceRequest>,
    ) -> Answer<v1::CreateNamespaceResponse> {
        answer(namespaces::create(self, request).await)
    }

    async fn get_namespace(
        &self,
        request: Request<v1::GetNamespaceRequest>,
    ) -> Answer<v1::GetNamespaceResponse> {
        answer(namespaces::get(self, request).await)
    }

    async fn list_namespaces(
        &self,
        request: Request<v1::ListNamespacesRequest>,
    ) -> Answer<v1::ListNamespacesResponse> {
        answer(namespaces::list(self, request).await)
    }

    async fn delete_namespace(
        &self,
        request: Request<v1::DeleteNamespaceRequest>,
    ) -> Answer<v1::DeleteNamespaceResponse> {
        answer(namespaces::delete(self, request).await)
    }

    async fn set_quota(
        &self,
        request: Request<v1::SetQuotaRequest>,
    ) -> Answer<v1::SetQuotaResponse> {
        answer(namespaces::set_quota(self, request).await)
    }

    async fn create_queue(
        &self,
        request: Request<v1::CreateQueueRequest>,
    ) -> Answer<v1::CreateQueueResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::to_create(&request.namespace, &request.name)?;
        let settings = Valid::queue_settings(request.settings.as_ref())?;
        let labels = Valid::labels(&request.labels, "labels")?;
        let committed = broker
            .create_queue(name, settings.clone(), labels, deadline)
            .await?;
        let queue = broker.known_queue(name)?;
        Ok(Response::new(v1::CreateQueueResponse {
            tuned: broker.tuned(name.into(), &settings),
            queue: Some(queue),
            already_existed: !committed.value.created,
            position: Some(convert::position_or_applied(committed.position, &broker)),
        }))
    }

    async fn get_queue(
        &self,
        request: Request<v1::GetQueueRequest>,
    ) -> Answer<v1::GetQueueResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let queue = broker.queue(name, deadline).await?;
        Ok(Response::new(v1::GetQueueResponse { queue: Some(queue) }))
    }

    async fn list_queues(
        &self,
        request: Request<v1::ListQueuesRequest>,
    ) -> Answer<v1::ListQueuesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        check::not_yet(!request.filter.is_empty(), "filter")?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let after = convert::page_token(&request.page_token)?;
        let (with_stats, prefix) = (request.with_stats, &request.label_prefix);
        let page = broker.queues(namespace, after, size, with_stats, prefix, deadline);
        let (queues, next_page_token) = convert::page(page.await?);
        Ok(Response::new(v1::ListQueuesResponse {
            queues,
            next_page_token,
        }))
    }

    async fn update_queue(
        &self,
        request: Request<v1::UpdateQueueRequest>,
    ) -> Answer<v1::UpdateQueueResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let mask = request.update_mask.unwrap_or_default();
        let update = queue_settings::update(request.settings.as_ref(), &mask.paths)?;
        let revision = convert::revision(&request.etag)?;
        let by = |now: &QueueSettings| Valid::changes(&update, name.into(), now);
        let committed = broker
            .change_queue(name.into(), by, revision, deadline)
            .await?;
        let queue = broker.known_queue(name)?;
        Ok(Response::new(v1::UpdateQueueResponse {
            queue: Some(queue),
            position: Some(convert::position_or_applied(committed.position, &broker)),
        }))
    }

    async fn delete_queue(
        &self,
        request: Request<v1::DeleteQueueRequest>,
    ) -> Answer<v1::DeleteQueueResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        check::not_yet(!request.etag.is_empty(), "etag")?;
        check::not_yet(request.validate_only, "validate_only")?;
        let groups = broker.group_count(name, deadline).await?;
        let committed = broker
            .delete_queue(name.into(), request.only_if_empty, deadline)
            .await?;
        Ok(Response::new(v1::DeleteQueueResponse {
            deleted_messages: committed.value.messages,
            position: committed.position.map(public::commit_position),
            deleted_bindings: committed.value.bindings,
            deleted_groups: groups,
        }))
    }

    async fn create_exchange(
        &self,
        request: Request<v1::CreateExchangeRequest>,
    ) -> Answer<v1::CreateExchangeResponse> {
        answer(exchanges::create(self, request).await)
    }

    async fn get_exchange(
        &self,
        request: Request<v1::GetExchangeRequest>,
    ) -> Answer<v1::GetExchangeResponse> {
        answer(exchanges::get(self, request).await)
    }

    async fn list_exchanges(
        &self,
        request: Request<v1::ListExchangesRequest>,
    ) -> Answer<v1::ListExchangesResponse> {
        answer(exchanges::list(self, request).await)
    }

    async fn update_exchange(
        &self,
        request: Request<v1::UpdateExchangeRequest>,
    ) -> Answer<v1::UpdateExchangeResponse> {
        answer(exchanges::update(self, request).await)
    }

    async fn delete_exchange(
        &self,
        request: Request<v1::DeleteExchangeRequest>,
    ) -> Answer<v1::DeleteExchangeResponse> {
        answer(exchanges::delete(self, request).await)
    }

    async fn create_binding(
        &self,
        request: Request<v1::CreateBindingRequest>,
    ) -> Answer<v1::CreateBindingResponse> {
        answer(bindings::create(self, request).await)
    }

    async fn list_bindings(
        &self,
        request: Request<v1::ListBindingsRequest>,
    ) -> Answer<v1::ListBindingsResponse> {
        answer(bindings::list(self, request).await)
    }

    async fn delete_binding(
        &self,
        request: Request<v1::DeleteBindingRequest>,
    ) -> Answer<v1::DeleteBindingResponse> {
        answer(bindings::delete(self, request).await)
    }

    async fn update_labels(
        &self,
        request: Request<v1::UpdateLabelsRequest>,
    ) -> Answer<v1::UpdateLabelsResponse> {
        answer(labels::update(self, request).await)
    }

    async fn explain_route(
        &self,
        request: Request<v1::ExplainRouteRequest>,
    ) -> Answer<v1::ExplainRouteResponse> {
        answer(bindings::explain_route(self, request).await)
    }

    async fn apply_topology(
        &self,
        request: Request<v1::ApplyTopologyRequest>,
    ) -> Answer<v1::ApplyTopologyResponse> {
        answer(declared::apply(self, request).await)
    }

    async fn export_topology(
        &self,
        request: Request<v1::ExportTopologyRequest>,
    ) -> Answer<v1::ExportTopologyResponse> {
        answer(declared::export(self, request).await)
    }
}

fn answer<T>(answer: Checked<T>) -> Answer<T> {
    Ok(Response::new(answer?))
}
