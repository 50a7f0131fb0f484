//! Bindings, and what they do with a message.

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES};
use ticketrail_broker::{check, namespace_or_default};
use ticketrail_core::command::{CreateBinding, Creation};
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_core::{ExchangeId, Labelled, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::queue_tag;
use ticketrail_proto::v1::{self, list_bindings_request::Filter};
use tonic::Request;

use super::Topology;
use crate::call::admitted;
use crate::convert::{self, Checked};
use crate::limits;

/// Bytes that an explained route needs beside its hops: 1,000 names, and a binding with all the headers that it may have.
const BESIDE_HOPS_BYTES: usize = 512 << 10;

pub(super) async fn create(
    topology: &Topology,
    request: Request<v1::CreateBindingRequest>,
) -> Checked<v1::CreateBindingResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::CreateBindingRequest { namespace, binding } = request;
    check::namespace(&namespace)?;
    let labels = binding
        .as_ref()
        .map(|binding| convert::labels(&binding.labels, "binding.labels"));
    let (binding, labels) = (given(binding)?, labels.transpose()?.unwrap_or_default());
    let subject = Labelled::Binding(binding.clone());
    let creation = Creation::Binding(CreateBinding {
        namespace: namespace.clone(),
        binding,
    });
    let written = broker.declare(creation, labels, deadline).await?;
    let (index, labels) = broker.replica().with_state(|state: &State| {
        let labels = state.labels_by_name(namespace_or_default(&namespace), &subject);
        (state.applied_index(), labels.unwrap_or_default())
    });
    let at = v1::CommitPosition { index, place: 0 };
    Ok(v1::CreateBindingResponse {
        already_existed: !written.value,
        position: Some(written.position.map_or(at, convert::commit_position)),
        labels: convert::labels_to_proto(&labels, ""),
    })
}

pub(super) async fn delete(
    topology: &Topology,
    request: Request<v1::DeleteBindingRequest>,
) -> Checked<v1::DeleteBindingResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::DeleteBindingRequest { namespace, binding } = request;
    check::namespace(&namespace)?;
    let binding = given(binding)?;
    let written = broker.delete_binding(&namespace, binding, deadline).await?;
    let position = written.position.map(convert::commit_position);
    Ok(v1::DeleteBindingResponse { position })
}

pub(super) fn given(binding: Option<v1::Binding>) -> Checked<ticketrail_core::Binding> {
    let binding = binding.ok_or_else(|| Problem::invalid_field("binding", "given"))?;
    convert::binding(binding).map_err(|problem| problem.inside("binding"))
}

pub(super) async fn list(
    topology: &Topology,
    request: Request<v1::ListBindingsRequest>,
) -> Checked<v1::ListBindingsResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    check::namespace(&request.namespace)?;
    let size = convert::page_size(request.page_size, limits::PAGE_DEFAULT)?;
    let filter = filter(&request)?;
    let from = page_from(&request)?;
    let found = broker
        .list_bindings(&request.namespace, filter, from, size + 1, deadline)
        .await?;
    let mut page = v1::ListBindingsResponse::default();
    let mut bytes_left = ANSWER_BYTES_MAX - ANSWER_SPARE_BYTES;
    for (place, binding, labels) in found {
        let binding = v1::Binding {
            labels: convert::labels_to_proto(&labels, ""),
            ..convert::binding_to_proto(&binding)
        };
        let left = bytes_left.checked_sub(binding.encoded_len() + limits::FIELD_BYTES);
        let is_full = page.bindings.len() == size || left.is_none();
        if is_full && !page.bindings.is_empty() {
            page.next_page_token = page_token(&request, place);
            break;
        }
        bytes_left = left.unwrap_or_default();
        page.bindings.push(binding);
    }
    Ok(page)
}

fn filter(request: &v1::ListBindingsRequest) -> Checked<BindingFilter<'_>> {
    Ok(match &request.filter {
        None => BindingFilter::All,
        Some(Filter::Exchange(name)) => {
            check::name(name, "exchange")?;
            BindingFilter::Of(name)
        }
        Some(Filter::Queue(name)) => {
            check::name(name, "queue")?;
            BindingFilter::ToQueue(name)
        }
        Some(Filter::ToExchange(name)) => {
            check::name(name, "to_exchange")?;
            BindingFilter::ToExchange(name)
        }
    })
}

/// Ties a page token to its list.
fn tag(request: &v1::ListBindingsRequest) -> u32 {
    let filter = match &request.filter {
        None => String::new(),
        Some(Filter::Exchange(name)) => format!("exchange {name}"),
        Some(Filter::Queue(name)) => format!("queue {name}"),
        Some(Filter::ToExchange(name)) => format!("to_exchange {name}"),
    };
    queue_tag(namespace_or_default(&request.namespace), &filter)
}

fn page_token(request: &v1::ListBindingsRequest, from: BindingCursor) -> String {
    let (exchange, number) = from;
    format!("{:08x}:{exchange}:{number}", tag(request))
}

fn page_from(request: &v1::ListBindingsRequest) -> Checked<BindingCursor> {
    if request.page_token.is_empty() {
        return Ok((ExchangeId(0), 0));
    }
    let tag = format!("{:08x}:", tag(request));
    let place = request.page_token.strip_prefix(&tag);
    let place = place.and_then(|place| {
        let (exchange, number) = place.split_once(':')?;
        Some((ExchangeId(exchange.parse().ok()?), number.parse().ok()?))
    });
    place.ok_or_else(convert::bad_token)
}

pub(super) async fn explain_route(
    topology: &Topology,
    request: Request<v1::ExplainRouteRequest>,
) -> Checked<v1::ExplainRouteResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let v1::ExplainRouteRequest {
        namespace,
        exchange,
        routing_key,
        headers,
    } = request;
    check::namespace(&namespace)?;
    if !exchange.is_empty() {
        check::name(&exchange, "exchange")?;
    }
    check::at_most(
        routing_key.len(),
        ticketrail_core::limits::ROUTING_KEY_BYTES_MAX,
        "routing_key",
    )?;
    let headers = convert::headers(headers)?;
    let explained = broker
        .explain_route(&namespace, &exchange, &routing_key, &headers, deadline)
        .await?;
    let route = explained.route;
    let mut steps = Vec::with_capacity(route.steps.len());
    let mut bytes_left = ANSWER_BYTES_MAX - BESIDE_HOPS_BYTES;
    for step in &route.steps {
        let step = convert::route_step(step);
        match bytes_left.checked_sub(step.encoded_len() + limits::FIELD_BYTES) {
            Some(left) => bytes_left = left,
            None => break,
        }
        steps.push(step);
    }
    Ok(v1::ExplainRouteResponse {
        steps,
        queues: route.queues,
        queue_count: route.queue_count,
        nearest: explained.nearest.as_ref().map(convert::binding_to_proto),
        step_count: route.step_count,
    })
}
