//! Explains how a message would be routed. If it would reach no queue, also finds the binding that comes closest to matching.
//! Says why each filter on the route fails.

use std::collections::BTreeSet;
use std::iter;
use std::time::Duration;

use ticketrail_core::exchange::RouteExplanation;
use ticketrail_core::filter::{Field, Fields};
use ticketrail_core::view::BindingFilter;
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeId, ExchangeType, Rejection, Right, State,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::field_values;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::exchanges::fits_budget;
use super::nearest_binding::nearest_binding;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::limits::ROUTING_KEY_BYTES_MAX;
use crate::input::names::Namespace;
use crate::input::{check, routing};
use crate::log::suggestions::Named;
use crate::log::visibility::{Visibility, name_of};

/// The budget for the bindings examined per message. Copying them out of the state blocks applying entries; comparing them does not.
const CANDIDATES_MAX: usize = 10_000;

/// The bindings whose filters are evaluated again to tell why they fail.
const FILTERS_EXAMINED_MAX: usize = 1_000;
/// The failures that are told.
const FAILURES_MAX: usize = 100;
/// The time for evaluating them. A single filter can take a tenth of a second.
const FILTERS_TIME_MAX: Duration = Duration::from_millis(100);

/// The route of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplainedRoute {
    /// The route itself.
    pub route: RouteExplanation,
    /// If no queue would get the message: the binding closest to matching, if any is similar. For the default exchange, this is the
    /// implicit binding of the queue that may have been meant.
    pub nearest: Option<Binding>,
    /// Bindings on the route that would take the message but for their filters, each with the reason.
    pub failed_filters: Vec<(Binding, String)>,
}

impl AuthorizedBroker {
    /// Returns the route that a message with this key would take. The route names only resources that the caller may
    /// watch, but its counts include hidden ones, so that a routable message never looks unroutable.
    ///
    /// # Errors
    /// No such namespace or exchange; no leader in time.
    pub async fn explain_route(
        &self,
        Namespace(namespace): Namespace<'_>,
        exchange: &str,
        routing_key: &str,
        message: &v1::Message,
        deadline: Instant,
    ) -> Result<ExplainedRoute, Problem> {
        if !exchange.is_empty() {
            check::name(exchange, "exchange")?;
        }
        check::at_most(routing_key.len(), ROUTING_KEY_BYTES_MAX, "routing_key")?;
        let headers = &routing::headers(&message.headers)?;
        let field = |field: &Field| field_values(message, field);
        match (exchange, routing_key) {
            ("", "") => {}
            ("", name) | (name, _) => self.require(Right::Watch, namespace, name).await?,
        }
        let read = self.read_namespace(namespace, deadline, |state, _| {
            let route = state.explain_route(namespace, exchange, routing_key, headers, &field)?;
            let candidates = match route.queue_count {
                0 => candidates(state, namespace, exchange, &route),
                _ => Vec::new(),
            };
            let filtered = exchanges_on(exchange, &route).flat_map(|name| {
                state.decided_by_filter(
                    (namespace, name),
                    routing_key,
                    headers,
                    FILTERS_EXAMINED_MAX,
                )
            });
            let filtered = Vec::from_iter(filtered.take(FILTERS_EXAMINED_MAX));
            Ok((route, candidates, filtered))
        });
        let read: Result<_, Rejection> = read.await?;
        let (mut route, mut candidates, mut filtered) =
            read.map_err(|rejection| self.problem_in(namespace, &rejection))?;
        let visibility = self.visibility();
        keep_seen(&mut route, &visibility, namespace);
        filtered.retain(|binding| visibility.sees_binding(namespace, binding));
        // A binding whose key matches is no near miss.
        let by_filter = BTreeSet::from_iter(&filtered);
        candidates
            .retain(|(_, it)| visibility.sees_binding(namespace, it) && !by_filter.contains(it));
        let nearest = match exchange {
            "" if route.queue_count == 0 && !routing_key.is_empty() => {
                let queue = self
                    .log()
                    .nearest(&visibility, Named::Queue, namespace, routing_key);
                queue.map(by_default)
            }
            _ => nearest_binding(candidates, routing_key, headers),
        };
        let (mut known, until) = (Fields::new(), Instant::now() + FILTERS_TIME_MAX);
        let failure = |binding: Binding| {
            let why =
                ticketrail_filters::reason(binding.rule.filter.as_ref()?, &field, &mut known)?;
            Some((binding, why))
        };
        let examined = filtered.into_iter().take_while(|_| Instant::now() < until);
        Ok(ExplainedRoute {
            route,
            nearest,
            failed_filters: examined.filter_map(failure).take(FAILURES_MAX).collect(),
        })
    }
}

fn keep_seen(route: &mut RouteExplanation, visibility: &Visibility, namespace: &str) {
    // The default exchange has no name to hide.
    let sees = |name: &str| name.is_empty() || visibility.sees(namespace, name);
    route
        .steps
        .retain(|step| sees(&step.exchange) && sees(name_of(&step.to)));
    route.queues.retain(|queue| sees(queue));
}

/// The implicit binding from the default exchange to `queue`.
fn by_default(queue: String) -> Binding {
    Binding {
        exchange: String::new(),
        to: Destination::Queue(queue.clone()),
        rule: BindingRule {
            key: queue,
            ..BindingRule::default()
        },
    }
}

/// The names of the exchanges on a route, each once.
fn exchanges_on<'a>(first: &'a str, route: &'a RouteExplanation) -> impl Iterator<Item = &'a str> {
    let further = route.steps.iter().filter_map(|hop| match &hop.to {
        Destination::Exchange(name) => Some(name.as_str()),
        Destination::Queue(_) => None,
    });
    let mut seen = BTreeSet::new();
    let names = iter::once(first).chain(further);
    names.filter(move |name| seen.insert(*name))
}

/// The non-matching bindings of the exchanges on a message's route, each with the type of its exchange.
fn candidates(
    state: &State,
    namespace: &str,
    first: &str,
    route: &RouteExplanation,
) -> Vec<(ExchangeType, Binding)> {
    let names = exchanges_on(first, route);
    let taken = route.steps.iter();
    let taken: BTreeSet<(&str, &BindingRule)> = taken
        .filter_map(|hop| Some((hop.exchange.as_str(), hop.rule.as_ref()?)))
        .collect();
    let start = (ExchangeId(0), 0);
    let bindings = names
        .filter_map(|name| state.exchange(namespace, name))
        .flat_map(|exchange| {
            let all = state.bindings(namespace, BindingFilter::Of(exchange.name), start);
            all.map(move |(_, binding)| (exchange.kind, binding))
        });
    let mut budget = CANDIDATES_MAX;
    bindings
        .take_while(|(_, binding)| fits_budget(&mut budget, binding))
        .filter(|(_, binding)| !taken.contains(&(binding.exchange.as_str(), &binding.rule)))
        .collect()
}
