//! Explains the route of a message without publishing it.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::exchange::{Binding, Destination, Headers, RouteExplanation, RouteStep};
use crate::data::filter::{FieldReader, FieldValues};
use crate::data::id::ExchangeId;
use crate::data::limits::{ROUTE_HOPS_MAX, ROUTE_HOPS_TOLD_MAX};
use crate::data::outcome::Rejection;
use crate::data::row::{BindingRow, RouteTarget};
use crate::exchanges::LazyMessage;
use crate::state::State;

impl State {
    /// The route of a message with this key, these headers and these fields.
    ///
    /// # Errors
    /// No such namespace or exchange; too many hops for any publish.
    pub fn explain_route(
        &self,
        namespace: &str,
        exchange: &str,
        key: &str,
        headers: &Headers,
        fields: FieldReader<'_>,
    ) -> Result<RouteExplanation, Rejection> {
        if exchange.is_empty() {
            return self.explain_default(namespace, key);
        }
        let from = self.find_exchange(namespace, exchange)?;
        let mut told = RouteExplanation::default();
        let read = || headers.clone();
        let note = |at: ExchangeId, number: Option<u64>| {
            told.step_count += 1;
            if told.steps.len() < ROUTE_HOPS_TOLD_MAX {
                told.steps.extend(self.hop(at, number));
            }
        };
        let routed = self.route_from(
            from,
            key,
            &mut LazyMessage::new(&read, fields),
            ROUTE_HOPS_MAX,
            note,
        );
        let routed = routed.ok_or(Rejection::TooManyCopies {
            limit: ROUTE_HOPS_MAX as u64,
        })?;
        told.queue_count = routed.queues.len() as u64;
        let queues = routed.queues.iter().take(ROUTE_HOPS_TOLD_MAX);
        let queues = queues.filter_map(|id| self.queues.get(id));
        told.queues = queues.map(|queue| (*queue.name).into()).collect();
        Ok(told)
    }

    /// Up to `limit` bindings of an exchange for which only their filter decides whether they take a message, the oldest first.
    #[must_use]
    pub fn decided_by_filter(
        &self,
        (namespace, name): (&str, &str),
        key: &str,
        headers: &Headers,
        limit: usize,
    ) -> Vec<Binding> {
        let id = self.find_exchange(namespace, name).ok();
        let exchange = id.and_then(|id| self.exchanges.get(&id));
        let Some(exchange) = exchange.filter(|exchange| !exchange.filtered.is_empty()) else {
            return Vec::new();
        };
        let read = || headers.clone();
        let mut message = LazyMessage::new(&read, &|_| FieldValues::default());
        let numbers = exchange.decided_by_filter(key, &mut message, limit);
        let rows = numbers.iter().filter_map(|it| exchange.bindings.get(it));
        let bindings = rows.filter_map(|row| self.named_binding(name, row));
        bindings.take(limit).collect()
    }

    fn explain_default(&self, namespace: &str, key: &str) -> Result<RouteExplanation, Rejection> {
        let queue = match self.find_target(namespace, key) {
            Ok(_) => String::from(key),
            Err(Rejection::QueueNotFound { .. }) => return Ok(RouteExplanation::default()),
            Err(rejection) => return Err(rejection),
        };
        Ok(RouteExplanation {
            steps: Vec::from([RouteStep {
                exchange: String::new(),
                to: Destination::Queue(queue.clone()),
                rule: None,
            }]),
            step_count: 1,
            queues: Vec::from([queue]),
            queue_count: 1,
        })
    }

    fn hop(&self, at: ExchangeId, number: Option<u64>) -> Option<RouteStep> {
        let exchange = self.exchanges.get(&at)?;
        let (to, rule) = match number {
            Some(number) => {
                let binding = exchange.bindings.get(&number)?;
                (self.destination(binding.to)?, Some(binding.rule.clone()))
            }
            None => {
                let alternate = RouteTarget::Exchange(self.alternate_of(&exchange.row)?);
                (self.destination(alternate)?, None)
            }
        };
        Some(RouteStep {
            exchange: exchange.row.name.clone(),
            to,
            rule,
        })
    }

    /// Converts a target's id to its name.
    fn destination(&self, to: RouteTarget) -> Option<Destination> {
        Some(match to {
            RouteTarget::Queue(id) => Destination::Queue((*self.queues.get(&id)?.name).into()),
            RouteTarget::Exchange(id) => {
                Destination::Exchange(self.exchanges.get(&id)?.row.name.clone())
            }
        })
    }

    /// Converts a stored binding to its public form, which has names instead of ids.
    pub(crate) fn named_binding(&self, exchange: &str, binding: &BindingRow) -> Option<Binding> {
        Some(Binding {
            exchange: exchange.into(),
            to: self.destination(binding.to)?,
            rule: binding.rule.clone(),
        })
    }
}
