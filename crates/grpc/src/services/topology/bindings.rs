//! Lists bindings, and explains how they route a message.

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES, FIELD_BYTES, PAGE_DEFAULT};
use ticketrail_broker::{Namespace, PageSize, Valid, namespace_or_default};
use ticketrail_core::ExchangeId;
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_proto::receipt::queue_tag;
use ticketrail_proto::v1::list_bindings_request::Filter;
use ticketrail_proto::{public, v1};
use tonic::Request;

use super::Topology;
use crate::call::admitted;
use crate::convert::{self, Checked};

/// Bytes reserved in a route explanation for everything except its steps: 1,000 names, and one binding with the maximum of headers.
const BESIDE_HOPS_BYTES: usize = 512 << 10;

pub(super) async fn list(
    topology: &Topology,
    request: Request<v1::ListBindingsRequest>,
) -> Checked<v1::ListBindingsResponse> {
    let (request, deadline, broker) = admitted(&topology.0, request)?;
    let namespace = Namespace::new(&request.namespace)?;
    let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
    let filter = Valid::binding_filter(match &request.filter {
        None => BindingFilter::All,
        Some(Filter::Exchange(name)) => BindingFilter::Of(name),
        Some(Filter::Queue(name)) => BindingFilter::ToQueue(name),
        Some(Filter::ToExchange(name)) => BindingFilter::ToExchange(name),
    })?;
    let from = page_from(&request)?;
    let found = broker
        .list_bindings(namespace, filter, from, size, deadline)
        .await?;
    let mut page = v1::ListBindingsResponse::default();
    let mut bytes_left = ANSWER_BYTES_MAX - ANSWER_SPARE_BYTES;
    for (place, binding, labels) in found {
        let binding = v1::Binding {
            labels: public::labels(&labels, ""),
            ..public::binding(&binding)
        };
        let left = bytes_left.checked_sub(binding.encoded_len() + FIELD_BYTES);
        let is_full = page.bindings.len() == size.get() || left.is_none();
        if is_full && !page.bindings.is_empty() {
            page.next_page_token = page_token(&request, place);
            break;
        }
        bytes_left = left.unwrap_or_default();
        page.bindings.push(binding);
    }
    Ok(page)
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
    let namespace = Namespace::new(&request.namespace)?;
    let (exchange, key) = (&request.exchange, &request.routing_key);
    let message = v1::Message {
        body: request.body,
        headers: request.headers,
        properties: request.properties,
    };
    let explained = broker
        .explain_route(namespace, exchange, key, &message, deadline)
        .await?;
    let route = explained.route;
    let mut bytes_left = Some(ANSWER_BYTES_MAX - BESIDE_HOPS_BYTES);
    let mut fits = |bytes: usize| {
        bytes_left = bytes_left.and_then(|left| left.checked_sub(bytes + FIELD_BYTES));
        bytes_left.is_some()
    };
    let steps = route.steps.iter().map(convert::route_step);
    let steps = steps.take_while(|step| fits(step.encoded_len())).collect();
    let failed = |(binding, reason)| v1::FailedFilter {
        binding: Some(public::binding(&binding)),
        reason,
    };
    let failed = explained.failed_filters.into_iter().map(failed);
    Ok(v1::ExplainRouteResponse {
        steps,
        queues: route.queues,
        queue_count: route.queue_count,
        nearest: explained.nearest.as_ref().map(public::binding),
        step_count: route.step_count,
        failed_filters: failed.take_while(|it| fits(it.encoded_len())).collect(),
    })
}
