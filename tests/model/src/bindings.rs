//! Bindings: lists of them, in the order in which they were made.

use std::collections::BTreeSet;

use ticketrail_core::command::{CreateBinding, DeleteBinding, ReplaceBindings};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{Binding, BindingRule, Destination, ExchangeType, Labelled, limits};

use super::state::Model;
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn create_binding(&mut self, c: &CreateBinding, is_declared: bool) -> Answer {
        let binding = sorted(&c.binding);
        self.check_binding(&c.namespace, &binding, is_declared)?;
        let exchange = self.need_exchange(&c.namespace, &binding.exchange)?;
        let kind = exchange.settings.kind;
        if exchange.bindings.contains(&binding) {
            return Ok(Outcome::Declared { created: false });
        }
        self.check_further_binding(&c.namespace, &binding)?;
        if check_rule(kind, &binding.rule, false).is_err() {
            self.reached("lenient binding");
        }
        self.add_binding(&c.namespace, binding);
        Ok(Outcome::Declared { created: true })
    }

    pub(super) fn replace_bindings(&mut self, c: &ReplaceBindings) -> Answer {
        let exchange = self.need_exchange(&c.namespace, &c.exchange)?;
        self.need_destination(&c.namespace, &c.to)?;
        let is_replaced = |b: &Binding| {
            b.exchange == c.exchange && b.to == c.to && b.rule.key.starts_with(&c.key_prefix)
        };
        let replaced = exchange.bindings.iter().filter(|b| is_replaced(b));
        let keys = BTreeSet::from_iter(replaced.map(|b| b.rule.key.clone()));
        if Vec::from_iter(keys) != c.expected_keys {
            return Err(Rejection::BindingNotFound);
        }
        let mut new = None;
        if let Some(rule) = c.rule.clone() {
            let (exchange, to) = (c.exchange.clone(), c.to.clone());
            let binding = sorted(&Binding { exchange, to, rule });
            if !is_replaced(&binding) {
                return Err(invalid("binding.routing_key"));
            }
            let labels = self.first_labels(&c.labels)?;
            self.check_binding(&c.namespace, &binding, false)?;
            if c.expected_keys.is_empty() {
                self.check_further_binding(&c.namespace, &binding)?;
            }
            new = Some((binding, labels));
        }
        self.unbind(&c.namespace, usize::MAX, is_replaced);
        if let Some((binding, labels)) = new {
            let name = (c.namespace.clone(), Labelled::Binding(binding.clone()));
            self.labels.insert(name, labels);
            self.add_binding(&c.namespace, binding);
        }
        Ok(Outcome::Done)
    }

    fn check_binding(
        &self,
        namespace: &str,
        binding: &Binding,
        is_declared: bool,
    ) -> Result<(), Rejection> {
        let exchange = self.need_exchange(namespace, &binding.exchange)?;
        self.need_destination(namespace, &binding.to)?;
        let kind = exchange.settings.kind;
        let is_lenient = is_declared || exchange.settings.rabbitmq_rules;
        let mut rule = binding.rule.clone();
        if is_lenient
            && self.version >= 5
            && kind != ExchangeType::Headers
            && rule.headers.len() == 1
        {
            rule.headers.retain(|h| h.name != BindingRule::ARGUMENTS);
        }
        check_rule(kind, &rule, is_lenient)
    }

    fn check_further_binding(
        &mut self,
        namespace: &str,
        binding: &Binding,
    ) -> Result<(), Rejection> {
        if let Destination::Exchange(to) = &binding.to {
            self.refuse_cycle(namespace, &binding.exchange, to)?;
        }
        let all: usize = self.exchanges.iter().map(|e| e.bindings.len()).sum();
        let own = self.exchanges.iter().filter(|e| e.namespace == namespace);
        let own = own.map(|e| e.bindings.len());
        self.check_one_more(("bindings", limits::BINDINGS_MAX), all, || own.sum())?;
        self.check_one_more_route(namespace)
    }

    fn add_binding(&mut self, namespace: &str, binding: Binding) {
        let exchange = self.exchange_mut(namespace, &binding.exchange);
        exchange.bindings.push(binding);
        exchange.was_bound = true;
    }

    pub(super) fn delete_binding(&mut self, c: &DeleteBinding) -> Answer {
        let binding = sorted(&c.binding);
        let exchange = self.need_exchange(&c.namespace, &binding.exchange)?;
        self.need_destination(&c.namespace, &binding.to)?;
        if !exchange.bindings.contains(&binding) {
            return Err(Rejection::BindingNotFound);
        }
        let exchange = self.exchange_mut(&c.namespace, &binding.exchange);
        exchange.bindings.retain(|there| *there != binding);
        Ok(Outcome::Done)
    }

    pub(super) fn need_destination(
        &self,
        namespace: &str,
        to: &Destination,
    ) -> Result<(), Rejection> {
        match to {
            Destination::Queue(name) => self.need_target(namespace, name).map(drop),
            Destination::Exchange(name) => self.need_exchange(namespace, name).map(drop),
        }
    }

    /// The queue is gone, and with it all bindings to it; how many.
    pub(super) fn unbind_queue(&mut self, namespace: &str, name: &str) -> u64 {
        let to = Destination::Queue(name.to_owned());
        self.unbind(namespace, usize::MAX, |binding| binding.to == to)
    }

    /// Removes the first of the bindings that are meant, so many at most; how many.
    pub(super) fn unbind(
        &mut self,
        namespace: &str,
        most: usize,
        is_meant: impl Fn(&Binding) -> bool,
    ) -> u64 {
        let (mut gone, mut part) = (0, 0..most);
        for exchange in &mut self.exchanges {
            if exchange.namespace == namespace {
                let before = exchange.bindings.len();
                exchange
                    .bindings
                    .retain(|b| !is_meant(b) || part.next().is_none());
                gone += before - exchange.bindings.len();
            }
        }
        gone as u64
    }
}

/// Headers in whatever order they came are the same ones.
pub(super) fn sorted(binding: &Binding) -> Binding {
    let mut binding = binding.clone();
    binding.rule.headers.sort();
    binding
}

fn check_rule(kind: ExchangeType, rule: &BindingRule, is_lenient: bool) -> Result<(), Rejection> {
    if rule.key.len() > limits::ROUTING_KEY_BYTES_MAX {
        return Err(invalid("binding.routing_key"));
    }
    let is_good_key = match kind {
        ExchangeType::Direct | ExchangeType::Fanout | ExchangeType::Headers => true,
        ExchangeType::Topic => is_lenient || rule.key.split('.').all(is_word),
    };
    if !is_good_key {
        return Err(invalid("binding.routing_key"));
    }
    let names: BTreeSet<&str> = rule.headers.iter().map(|h| h.name.as_str()).collect();
    let fits = match kind {
        ExchangeType::Headers if rule.filter.is_some() && rule.headers.is_empty() => true,
        ExchangeType::Headers if is_lenient => {
            rule.headers.len() <= limits::LENIENT_BINDING_HEADERS_MAX
        }
        ExchangeType::Headers => (1..=limits::BINDING_HEADERS_MAX).contains(&rule.headers.len()),
        _ => rule.headers.is_empty(),
    };
    if !fits || names.contains("") || names.len() < rule.headers.len() {
        return Err(invalid("binding.headers"));
    }
    Ok(())
}

fn is_word(word: &str) -> bool {
    match word {
        "" => false,
        "*" | "#" => true,
        _ => !word.contains(['*', '#']),
    }
}
