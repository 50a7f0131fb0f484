//! `CreateBinding`.

use alloc::vec::Vec;

use super::{Answer, check};
use crate::command::CreateBinding;
use crate::data::cap::Cap;
use crate::data::exchange::{Binding, BindingRule, ExchangeType, HeaderMatch};
use crate::data::filter::Filter;
use crate::data::id::ExchangeId;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::{BindingRow, RouteTarget};
use crate::data::version::BINDING_ARGUMENTS;
use crate::exchanges::wrong_pattern;
use crate::state::State;

/// Which rules a new binding may have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Strictness {
    /// Those that its exchange allows.
    OfExchange,
    /// Those that RabbitMQ allows.
    Lenient,
}

impl State {
    pub(super) fn create_binding(
        &mut self,
        command: &CreateBinding,
        strictness: Strictness,
    ) -> Answer {
        let id = self.find_exchange(&command.namespace, &command.binding.exchange)?;
        let binding = self.binding_row(&command.namespace, &command.binding)?;
        self.check_rule(id, &binding.rule, strictness)?;
        let exchange = self.exchanges.get(&id);
        if exchange.is_some_and(|exchange| exchange.find(&binding).is_some()) {
            return Ok(Outcome::Declared { created: false });
        }
        self.check_further_binding(&command.namespace, id, binding.to)?;
        self.add_binding(id, binding);
        Ok(Outcome::Declared { created: true })
    }

    pub(super) fn check_rule(
        &self,
        exchange: ExchangeId,
        rule: &BindingRule,
        strictness: Strictness,
    ) -> Result<(), Rejection> {
        let Some(exchange) = self.exchanges.get(&exchange) else {
            return Ok(());
        };
        let is_lenient = strictness == Strictness::Lenient || exchange.row.rabbitmq_rules;
        let may_have_arguments = is_lenient && self.has(BINDING_ARGUMENTS);
        check_rule(exchange.row.kind, rule, is_lenient, may_have_arguments)?;
        let is_allowed = |filter: &Filter| {
            filter.text().len() <= limits::FILTER_TEXT_BYTES_MAX
                && filter.condition().size() <= limits::FILTER_NODES_MAX
                && filter.condition().depth() <= limits::FILTER_DEPTH_MAX
                && filter.fields().len() <= limits::FILTER_FIELDS_MAX
                && (filter.fields().iter())
                    .all(|it| it.name().len() <= limits::FILTER_FIELD_BYTES_MAX)
        };
        check(
            rule.filter.as_deref().is_none_or(is_allowed),
            "binding.filter",
            "have up to 64 KiB, 10,000 parts, 64 levels, and 150 fields of 512 bytes",
        )
    }

    /// Fails if one more binding between these ends would close a cycle or exceed a limit.
    pub(super) fn check_further_binding(
        &self,
        namespace: &str,
        exchange: ExchangeId,
        to: RouteTarget,
    ) -> Result<(), Rejection> {
        if let RouteTarget::Exchange(to) = to {
            self.check_no_cycle(exchange, to)?;
        }
        self.check_share(Cap::Bindings, namespace, 1)?;
        self.check_route_quota(namespace)
    }

    /// Adds a binding that has passed the checks, and returns its number.
    pub(super) fn add_binding(&mut self, exchange: ExchangeId, binding: BindingRow) -> Option<u64> {
        let to = binding.to;
        let number = self.exchanges.get_mut(&exchange)?.add(binding);
        self.edges.add(exchange, number, to);
        self.count_bindings(exchange, 1);
        self.unbound.remove(&exchange);
        Some(number)
    }

    /// Whether this binding exists in the namespace.
    #[must_use]
    pub fn has_binding(&self, namespace: &str, binding: &Binding) -> bool {
        self.find_binding(namespace, binding).is_ok()
    }

    /// Fails if a route from exchange `from` to exchange `to` would create a cycle.
    pub(super) fn check_no_cycle(&self, from: ExchangeId, to: ExchangeId) -> Result<(), Rejection> {
        let Some(way_back) = self.edges.way(to, from) else {
            return Ok(());
        };
        let exchanges = way_back.iter().filter_map(|id| self.exchanges.get(id));
        let names = exchanges.map(|exchange| exchange.row.name.clone());
        Err(Rejection::RoutingCycle {
            through: names.collect(),
        })
    }
}

fn check_rule(
    kind: ExchangeType,
    rule: &BindingRule,
    is_lenient: bool,
    may_have_arguments: bool,
) -> Result<(), Rejection> {
    check(
        rule.key.len() <= limits::ROUTING_KEY_BYTES_MAX,
        "binding.routing_key",
        "be up to 255 bytes",
    )?;
    match kind {
        ExchangeType::Direct | ExchangeType::Fanout => {}
        ExchangeType::Topic => {
            if !is_lenient && let Some(must) = wrong_pattern(&rule.key) {
                return check(false, "binding.routing_key", must);
            }
        }
        ExchangeType::Headers if rule.headers.is_empty() && rule.filter.is_some() => {}
        ExchangeType::Headers => return check_headers(&rule.headers, is_lenient),
    }
    let has_arguments = matches!(&rule.headers[..], [only] if only.name == BindingRule::ARGUMENTS);
    check(
        rule.headers.is_empty() || has_arguments && may_have_arguments,
        "binding.headers",
        "be left out: only an exchange of the type headers looks at them",
    )
}

fn check_headers(headers: &[HeaderMatch], is_lenient: bool) -> Result<(), Rejection> {
    let (counts, must) = match is_lenient {
        true => (0..=limits::LENIENT_BINDING_HEADERS_MAX, "be up to 128"),
        false => (
            1..=limits::BINDING_HEADERS_MAX,
            "be 1 to 16; to take every message, use an exchange of the type fanout",
        ),
    };
    check(counts.contains(&headers.len()), "binding.headers", must)?;
    let mut names: Vec<&str> = headers.iter().map(|header| header.name.as_str()).collect();
    names.dedup();
    check(
        names.len() == headers.len() && names.iter().all(|name| !name.is_empty()),
        "binding.headers",
        "have a name each, and none twice",
    )
}
