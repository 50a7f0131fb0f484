//! `CreateBinding`.

use alloc::vec::Vec;

use super::{Answer, check};
use crate::command::CreateBinding;
use crate::data::cap::Cap;
use crate::data::exchange::{Binding, BindingRule, ExchangeType, HeaderMatch};
use crate::data::id::ExchangeId;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::RouteTarget;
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
        if let Some(exchange) = self.exchanges.get(&id) {
            let is_lenient = strictness == Strictness::Lenient || exchange.row.rabbitmq_rules;
            let may_have_arguments = is_lenient && self.has(BINDING_ARGUMENTS);
            check_rule(
                exchange.row.kind,
                &binding.rule,
                is_lenient,
                may_have_arguments,
            )?;
            if exchange.find(&binding).is_some() {
                return Ok(Outcome::Declared { created: false });
            }
        }
        if let RouteTarget::Exchange(to) = binding.to {
            self.check_no_cycle(id, to)?;
        }
        self.check_share(Cap::Bindings, &command.namespace, 1)?;
        self.check_route_quota(&command.namespace)?;
        let to = binding.to;
        if let Some(exchange) = self.exchanges.get_mut(&id) {
            let number = exchange.add(binding);
            self.edges.add(id, number, to);
            self.count_bindings(id, 1);
            self.unbound.remove(&id);
        }
        Ok(Outcome::Declared { created: true })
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
