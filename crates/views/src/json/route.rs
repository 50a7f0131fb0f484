//! The routes of messages through exchanges.

use serde_json::{Value, json};
use ticketrail_client::proto::route_step::Step;
use ticketrail_client::proto::{Binding, ExplainRouteResponse};

use super::binding;

/// The route of a message: the queues that get it, and each hop.
pub fn json(exchange: &str, key: &str, route: &ExplainRouteResponse) -> Value {
    written(exchange, key, route, binding::json)
}

/// Like `json`, but for the web console: bindings are in the form of [`binding::exact`].
pub fn exact(exchange: &str, key: &str, route: &ExplainRouteResponse) -> Value {
    written(exchange, key, route, binding::exact)
}

fn written(
    exchange: &str,
    key: &str,
    route: &ExplainRouteResponse,
    binding_json: fn(&Binding) -> Value,
) -> Value {
    let hops = route.steps.iter().filter_map(|hop| hop.step.as_ref());
    let hops = hops.map(|hop| match hop {
        Step::Binding(binding) => json!({ "binding": binding_json(binding) }),
        Step::Alternate(hop) => json!({
            "exchange": hop.exchange,
            "alternate_exchange": hop.alternate_exchange,
        }),
        Step::DefaultToQueue(queue) => json!({ "default_to_queue": queue }),
    });
    let failed = route.failed_filters.iter().map(|failed| {
        json!({ "binding": failed.binding.as_ref().map(binding_json), "reason": failed.reason })
    });
    json!({
        "exchange": exchange,
        "routing_key": key,
        "queues": route.queues,
        "queue_count": route.queue_count,
        "steps": hops.collect::<Vec<_>>(),
        "step_count": route.step_count,
        "failed_filters": failed.collect::<Vec<_>>(),
        "nearest": route.nearest.as_ref().map(binding_json),
    })
}
