//! `ticketrail.v1.TopologyService`. The two calls that must truncate their answers to a size limit are in `bindings`.

mod bindings;
mod namespaces;

use std::sync::Arc;

use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{ApplyOptions, Name, Namespace, PageSize, Valid, check, queue_settings};
use ticketrail_core::QueueSettings;
use ticketrail_core::command::SetQuota;
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::topology_service_server::TopologyService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response};

use super::Answer;
use crate::call::{admitted, connection_of};
use crate::convert;

/// `ticketrail.v1.TopologyService`.
pub(crate) struct Topology(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl TopologyService for Topology {
    async fn create_namespace(
        &self,
        request: Request<v1::CreateNamespaceRequest>,
    ) -> Answer<v1::CreateNamespaceResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Namespace::to_create(&request.name)?;
        let labels = Valid::labels(&request.labels, "labels")?;
        let committed = broker.create_namespace(name, labels, deadline).await?;
        let (found, created) = committed.value;
        Ok(Response::new(v1::CreateNamespaceResponse {
            namespace: Some(found),
            already_existed: !created,
            position: Some(convert::position_or_applied(committed.position, &broker)),
        }))
    }

    async fn get_namespace(
        &self,
        request: Request<v1::GetNamespaceRequest>,
    ) -> Answer<v1::GetNamespaceResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Namespace::new(&request.name)?;
        let found = broker.namespace(name, deadline).await?;
        Ok(Response::new(v1::GetNamespaceResponse {
            namespace: Some(found),
        }))
    }

    async fn list_namespaces(
        &self,
        request: Request<v1::ListNamespacesRequest>,
    ) -> Answer<v1::ListNamespacesResponse> {
        let connection = Arc::clone(connection_of(&request)?);
        let headers = request.metadata().clone().into_headers();
        let (request, deadline, broker) = admitted(&self.0, request)?;
        check::not_yet(!request.filter.is_empty(), "filter")?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let after = convert::page_token(&request.page_token)?;
        let page = broker
            .namespaces_of_all_shards(after, size, deadline)
            .await?;
        let (mut namespaces, next_page_token) = convert::page(page);
        namespaces::complete(&self.0, &connection, &headers, &request, &mut namespaces).await;
        Ok(Response::new(v1::ListNamespacesResponse {
            namespaces,
            next_page_token,
        }))
    }

    async fn delete_namespace(
        &self,
        request: Request<v1::DeleteNamespaceRequest>,
    ) -> Answer<v1::DeleteNamespaceResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Namespace::required(&request.name, "name")?;
        let committed = broker.delete_namespace(name, deadline).await?;
        let position = committed.position.map(public::commit_position);
        Ok(Response::new(v1::DeleteNamespaceResponse { position }))
    }

    async fn set_quota(
        &self,
        request: Request<v1::SetQuotaRequest>,
    ) -> Answer<v1::SetQuotaResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let quota = SetQuota {
            namespace: request.namespace,
            max_queues: request.max_queues,
            max_bytes: request.max_bytes,
            max_routes: request.max_routes,
            max_deduplication_ids: request.max_deduplication_ids,
        };
        let committed = broker.set_quota(quota, deadline).await?;
        Ok(Response::new(v1::SetQuotaResponse {
            namespace: Some(committed.value),
            position: committed.position.map(public::commit_position),
        }))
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
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::to_create(&request.namespace, &request.name)?;
        let settings = Valid::exchange_settings(request.settings.as_ref())?;
        let labels = Valid::labels(&request.labels, "labels")?;
        let committed = broker
            .create_exchange(name, settings, labels, deadline)
            .await?;
        let exchange = broker.known_exchange(name)?;
        Ok(Response::new(v1::CreateExchangeResponse {
            exchange: Some(exchange),
            already_existed: !committed.value,
            position: Some(convert::position_or_applied(committed.position, &broker)),
        }))
    }

    async fn get_exchange(
        &self,
        request: Request<v1::GetExchangeRequest>,
    ) -> Answer<v1::GetExchangeResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let exchange = broker.exchange(name, deadline).await?;
        Ok(Response::new(v1::GetExchangeResponse {
            exchange: Some(exchange),
        }))
    }

    async fn list_exchanges(
        &self,
        request: Request<v1::ListExchangesRequest>,
    ) -> Answer<v1::ListExchangesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let after = convert::page_token(&request.page_token)?;
        let page = broker.exchanges(namespace, after, size, deadline).await?;
        let (exchanges, next_page_token) = convert::page(page);
        Ok(Response::new(v1::ListExchangesResponse {
            exchanges,
            next_page_token,
        }))
    }

    async fn update_exchange(
        &self,
        request: Request<v1::UpdateExchangeRequest>,
    ) -> Answer<v1::UpdateExchangeResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let alternate = convert::changed_alternate(request.settings, request.update_mask.as_ref())?;
        let committed = broker.update_exchange(name, alternate, deadline).await?;
        let exchange = broker.known_exchange(name)?;
        Ok(Response::new(v1::UpdateExchangeResponse {
            exchange: Some(exchange),
            position: Some(convert::position_or_applied(committed.position, &broker)),
        }))
    }

    async fn delete_exchange(
        &self,
        request: Request<v1::DeleteExchangeRequest>,
    ) -> Answer<v1::DeleteExchangeResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let name = Name::new(&request.namespace, &request.name, "name")?;
        let committed = broker
            .delete_exchange(name, request.with_bindings, deadline)
            .await?;
        Ok(Response::new(v1::DeleteExchangeResponse {
            deleted_bindings: committed.value,
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn create_binding(
        &self,
        request: Request<v1::CreateBindingRequest>,
    ) -> Answer<v1::CreateBindingResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let mut given = request.binding;
        let labels = given
            .as_mut()
            .map(|given| std::mem::take(&mut given.labels));
        let binding = Valid::binding(given)?;
        let labels = Valid::labels(&labels.unwrap_or_default(), "binding.labels")?;
        let committed = broker
            .create_binding(namespace, binding, labels, deadline)
            .await?;
        let (created, labels) = committed.value;
        Ok(Response::new(v1::CreateBindingResponse {
            already_existed: !created,
            position: Some(convert::position_or_applied(committed.position, &broker)),
            labels: public::labels(&labels, ""),
        }))
    }

    async fn list_bindings(
        &self,
        request: Request<v1::ListBindingsRequest>,
    ) -> Answer<v1::ListBindingsResponse> {
        Ok(Response::new(bindings::list(self, request).await?))
    }

    async fn delete_binding(
        &self,
        request: Request<v1::DeleteBindingRequest>,
    ) -> Answer<v1::DeleteBindingResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let binding = Valid::binding(request.binding)?;
        let committed = broker.delete_binding(namespace, binding, deadline).await?;
        let position = committed.position.map(public::commit_position);
        Ok(Response::new(v1::DeleteBindingResponse { position }))
    }

    async fn update_labels(
        &self,
        request: Request<v1::UpdateLabelsRequest>,
    ) -> Answer<v1::UpdateLabelsResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let subject = Valid::label_subject(request.subject)?;
        let set = Valid::labels(&request.set, "set")?;
        let committed = broker
            .update_labels(namespace, subject, set, request.remove, deadline)
            .await?;
        Ok(Response::new(v1::UpdateLabelsResponse {
            labels: public::labels(&committed.value, ""),
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn explain_route(
        &self,
        request: Request<v1::ExplainRouteRequest>,
    ) -> Answer<v1::ExplainRouteResponse> {
        Ok(Response::new(bindings::explain_route(self, request).await?))
    }

    async fn set_policy(
        &self,
        request: Request<v1::SetPolicyRequest>,
    ) -> Answer<v1::SetPolicyResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let policy = Valid::policy(request.policy)?;
        let committed = broker
            .set_policy(namespace, policy, request.validate_only, deadline)
            .await?;
        Ok(Response::new(v1::SetPolicyResponse {
            already_existed: committed.value.existed,
            effect: Some(committed.value.effect),
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn list_policies(
        &self,
        request: Request<v1::ListPoliciesRequest>,
    ) -> Answer<v1::ListPoliciesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let policies = broker.policies(namespace, deadline).await?;
        Ok(Response::new(v1::ListPoliciesResponse { policies }))
    }

    async fn delete_policy(
        &self,
        request: Request<v1::DeletePolicyRequest>,
    ) -> Answer<v1::DeletePolicyResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let committed = broker
            .delete_policy(namespace, &request.name, request.validate_only, deadline)
            .await?;
        Ok(Response::new(v1::DeletePolicyResponse {
            existed: committed.value.existed,
            effect: Some(committed.value.effect),
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn apply_topology(
        &self,
        request: Request<v1::ApplyTopologyRequest>,
    ) -> Answer<v1::ApplyTopologyResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let declared = Valid::topology(request.topology)?;
        let options = ApplyOptions {
            delete_others: request.delete_others,
            validate_only: request.validate_only,
        };
        let changes = broker
            .apply_topology(namespace, &declared, options, deadline)
            .await?;
        Ok(Response::new(v1::ApplyTopologyResponse { changes }))
    }

    async fn export_topology(
        &self,
        request: Request<v1::ExportTopologyRequest>,
    ) -> Answer<v1::ExportTopologyResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let exported = broker.export_topology(namespace, deadline).await?;
        let topology = Some(exported.to_public()?);
        Ok(Response::new(v1::ExportTopologyResponse { topology }))
    }
}
