//! `ticketrail.v1.TopologyService`: queues here, all else in a file for each group of calls.

mod bindings;
mod declared;
mod exchanges;
mod labels;
mod namespaces;

use std::sync::Arc;

use ticketrail_broker::{Sight, check, namespace_or_default, queue_settings};
use ticketrail_core::command::{CreateQueue, Creation};
use ticketrail_core::row::LabelsOf;
use ticketrail_core::view::QueueView;
use ticketrail_core::{QueueSettings, Right, State};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::clients::Removal;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::topology_service_server::TopologyService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response, Status};

use self::labels::Found;
use super::queue_admin::stats;
use crate::call::{admitted, client_of};
use crate::convert::{self, Checked, WireLabels};
use crate::limits;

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
        let v1::CreateQueueRequest {
            namespace,
            name,
            settings,
            labels,
        } = request;
        check::namespace(&namespace)?;
        check::new_name(&name, "name")?;
        let settings = queue_settings::of_queue(settings.as_ref())?;
        let labels = convert::labels(&labels, "labels")?;
        let creation = Creation::Queue(CreateQueue {
            namespace: namespace.clone(),
            queue: name.clone(),
            settings: settings.clone(),
        });
        let written = broker.declare(creation, labels, deadline).await?;
        let (queue, at) = self.look(&namespace, &name)?;
        Ok(Response::new(v1::CreateQueueResponse {
            tuned: convert::setting_changes(broker.tuned(&namespace, &name, &settings)),
            queue: Some(queue),
            already_existed: !written.value,
            position: Some(written.position.map_or(at, convert::commit_position)),
        }))
    }

    async fn get_queue(
        &self,
        request: Request<v1::GetQueueRequest>,
    ) -> Answer<v1::GetQueueResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::GetQueueRequest { namespace, name } = request;
        check::queue(&namespace, &name, "name")?;
        let sight = broker.sight();
        let queue = broker
            .read_queue_as(Right::Watch, &namespace, &name, deadline, |state, view| {
                let mut found = queue(state, view);
                found.0.active_consumer = active_consumer(state, view);
                found.0.first_failing = first_failing(&sight, view);
                found
            })
            .await?
            .whole();
        Ok(Response::new(v1::GetQueueResponse { queue: Some(queue) }))
    }

    async fn list_queues(
        &self,
        request: Request<v1::ListQueuesRequest>,
    ) -> Answer<v1::ListQueuesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        check::namespace(&request.namespace)?;
        check::not_yet(!request.filter.is_empty(), "filter")?;
        let size = convert::page_size(request.page_size, limits::PAGE_DEFAULT)?;
        let after = convert::page_token(&request.page_token)?;
        let namespace = namespace_or_default(&request.namespace);
        let read = broker.read_namespace(namespace, deadline, |state, sight| {
            let told = |view: QueueView<'_>| {
                let mut found = queue(state, view);
                found.0.stats = request.with_stats.then(|| stats(state, view, &broker));
                found.0.active_consumer = active_consumer(state, view);
                found.0.first_failing = first_failing(sight, view);
                found
            };
            let rest = sight.queues(state, namespace, after).take(size + 1);
            rest.map(told).collect()
        });
        let found = read.await?;
        let (queues, next_page_token) = labels::page(found, size, &request.label_prefix);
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
        let v1::UpdateQueueRequest {
            namespace,
            name,
            settings,
            update_mask,
            etag,
        } = request;
        check::queue(&namespace, &name, "name")?;
        let mask = update_mask.unwrap_or_default();
        let change = queue_settings::update(settings.as_ref(), &mask.paths)?;
        let revision = convert::revision(&etag)?;
        let by = |now: &QueueSettings| change.of(now);
        let written = broker
            .change_queue(&namespace, &name, by, revision, deadline)
            .await?;
        let (queue, at) = self.look(&namespace, &name)?;
        Ok(Response::new(v1::UpdateQueueResponse {
            queue: Some(queue),
            position: Some(written.position.map_or(at, convert::commit_position)),
        }))
    }

    async fn delete_queue(
        &self,
        request: Request<v1::DeleteQueueRequest>,
    ) -> Answer<v1::DeleteQueueResponse> {
        let removal = Removal::by(client_of(&request), "deleted a queue");
        let (request, deadline, broker) = admitted(&self.0, request)?;
        check::queue(&request.namespace, &request.name, "name")?;
        check::not_yet(!request.etag.is_empty(), "etag")?;
        check::not_yet(request.validate_only, "validate_only")?;
        let (namespace, name, if_empty) =
            (&request.namespace, &request.name, request.only_if_empty);
        let mut removal = removal.of(namespace, Some(name));
        let groups = broker.group_count(namespace, name, deadline).await?;
        let deleting = broker.delete_queue(namespace, name, if_empty, deadline);
        let written = removal.outcome(deleting).await?;
        removal.tell_messages(written.value.messages);
        Ok(Response::new(v1::DeleteQueueResponse {
            deleted_messages: written.value.messages,
            position: written.position.map(convert::commit_position),
            deleted_bindings: written.value.bindings,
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
        let asked = request.get_ref();
        let removal = Removal::by(client_of(&request), "deleted an exchange");
        let mut removal = removal.of(&asked.namespace, Some(&asked.name));
        let deleted = removal.outcome(exchanges::delete(self, request)).await?;
        removal.tell();
        Ok(Response::new(deleted))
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

impl Topology {
    /// A queue as this node has it now: at least as new as what was just answered here.
    fn look(&self, namespace: &str, name: &str) -> Checked<(v1::Queue, v1::CommitPosition)> {
        let named = namespace_or_default(namespace);
        let found = self.0.broker.replica().with_state(|state| {
            let index = state.applied_index();
            state
                .queue(named, name)
                .map(|view| (queue(state, view), v1::CommitPosition { index, place: 0 }))
        });
        // Deleted by another call in between.
        let (queue, at) = found.ok_or_else(|| Problem::queue_not_found(named, name))?;
        Ok((queue.whole(), at))
    }
}

fn queue(state: &State, view: QueueView<'_>) -> Found<v1::Queue> {
    let queue = v1::Queue {
        namespace: view.namespace.to_owned(),
        name: view.name.to_owned(),
        settings: Some(public::queue_settings(view.settings)),
        incarnation: view.id.0,
        etag: convert::etag(view.revision),
        created_at: view.created_at.map(convert::timestamp),
        paused: view.settings.paused,
        dead_letter_blocked: view.parked > 0,
        exclusive: view.exclusive,
        stats: None,
        active_consumer: None,
        first_failing: None,
        labels: WireLabels::new(),
        stream: view.stream.map(|stream| v1::StreamState {
            first_offset: stream.first_offset.0,
            end_offset: stream.end_offset.0,
            first_time: stream.first_time.map(convert::timestamp),
            last_time: stream.last_time.map(convert::timestamp),
            bytes: stream.bytes,
            groups: u32::try_from(stream.groups).unwrap_or(u32::MAX),
        }),
    };
    Found(queue, state.labels(&LabelsOf::Queue(view.id)))
}

pub(super) fn active_consumer(state: &State, view: QueueView<'_>) -> Option<v1::ActiveConsumer> {
    let active = state.session(view.active?)?;
    let client = active.client.map(|address| address.to_string());
    Some(v1::ActiveConsumer {
        session_id: convert::id_to_proto(active.session.0),
        client: client.unwrap_or_default(),
        node_id: active.owner.node.0,
    })
}

/// The first `size` items, and the token of the page after them.
pub(super) fn page<T>(
    mut items: impl Iterator<Item = T>,
    size: usize,
    name: impl Fn(&T) -> &str,
) -> (Vec<T>, String) {
    let page: Vec<T> = items.by_ref().take(size).collect();
    let more = items.next().is_some();
    let token = page
        .last()
        .filter(|_| more)
        .map(|last| convert::next_page_token(name(last)));
    (page, token.unwrap_or_default())
}

/// The reason of a failure may quote the message, so it needs `peek`.
pub(super) fn first_failing(sight: &Sight, view: QueueView<'_>) -> Option<v1::FailingMessage> {
    let first = view.first_failing?;
    let mut failures = public::failures(first.failures());
    if !sight.may(Right::Peek, view.namespace, view.name) {
        failures.reason.clear();
    }
    Some(v1::FailingMessage {
        message_id: first.message_id.0,
        offset: first.offset.0,
        failures: Some(failures),
    })
}
