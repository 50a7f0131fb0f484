//! Exchanges and bindings, and keys that fit them.

use std::collections::BTreeSet;

use ticketrail_core::Labels;
use ticketrail_core::command::{
    Command, CreateBinding, CreateExchange, DeleteBinding, DeleteExchange, ReplaceBindings,
    UpdateExchange,
};
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch, limits,
};

use super::super::headers::{NAMES, VALUES};
use super::super::state::{Exchange, Model};
use super::Generator;

const EXCHANGES: [&str; 5] = ["events", "logs", "audit", "orders", "späte"];
const WORDS: [&str; 4] = ["a", "b", "error", "ü x"];

impl Generator {
    pub(super) fn exchange_name(&mut self) -> String {
        match self.wrong() {
            true => self.bad_name(),
            false => self.dice.pick(&EXCHANGES).to_string(),
        }
    }

    /// Mostly an exchange that is there.
    fn some_exchange(&mut self, model: &Model) -> (String, String) {
        if model.exchanges.is_empty() || self.dice.one_in(8) {
            return (self.namespace(), self.exchange_name());
        }
        let exchange = self.dice.pick(&model.exchanges);
        (exchange.namespace.clone(), exchange.name.clone())
    }

    pub(super) fn exchange(&mut self, model: &Model) -> Command {
        let (namespace, exchange) = self.some_exchange(model);
        let alternate_exchange = match self.dice.one_in(2) {
            true => Some(self.exchange_name()),
            false => None,
        };
        match self.dice.below(8) {
            0 => Command::DeleteExchange(DeleteExchange {
                namespace,
                exchange,
                with_bindings: self.dice.one_in(2),
                with_sources: false,
            }),
            1 | 2 => Command::UpdateExchange(UpdateExchange {
                namespace,
                exchange,
                alternate_exchange,
            }),
            3 => {
                let there = model.exchange(&namespace, &exchange);
                let settings = there.map(|exchange| exchange.settings.clone());
                Command::CreateExchange(CreateExchange {
                    namespace,
                    exchange,
                    settings: settings.unwrap_or_default(),
                })
            }
            _ => Command::CreateExchange(CreateExchange {
                namespace: self.namespace(),
                exchange: self.exchange_name(),
                settings: ExchangeSettings {
                    kind: *self.dice.pick(ExchangeType::ALL),
                    alternate_exchange,
                    ..ExchangeSettings::default()
                },
            }),
        }
    }

    pub(super) fn binding(&mut self, model: &Model) -> Command {
        if model.exchanges.is_empty() {
            return self.exchange(model);
        }
        let (namespace, exchange) = self.some_exchange(model);
        let there = model.exchange(&namespace, &exchange);
        let known = there.map_or(&[][..], |exchange| &exchange.bindings);
        if !known.is_empty() && self.dice.one_in(4) {
            let binding = self.dice.pick(known).clone();
            return match self.dice.one_in(3) {
                true => Command::CreateBinding(CreateBinding { namespace, binding }),
                false => Command::DeleteBinding(DeleteBinding { namespace, binding }),
            };
        }
        let kind = there.map_or(ExchangeType::Direct, |exchange| exchange.settings.kind);
        let kind = match self.wrong() {
            true => *self.dice.pick(ExchangeType::ALL),
            false => kind,
        };
        let mut binding = Binding {
            to: match self.dice.below(3) {
                0 => Destination::Exchange(self.some_exchange(model).1),
                _ => Destination::Queue(self.queue_in(model, &namespace)),
            },
            rule: self.rule(kind),
            exchange,
        };
        if model.version >= 5 && self.dice.one_in(3) {
            binding.rule.filter = Some(super::filters::filter(&mut self.dice));
            binding.rule.headers.retain(|_| self.dice.one_in(3));
        }
        if model.version >= 5 && self.dice.one_in(5) {
            return self.replacement(namespace, binding, known);
        }
        match self.dice.one_in(12) {
            true => Command::DeleteBinding(DeleteBinding { namespace, binding }),
            false => Command::CreateBinding(CreateBinding { namespace, binding }),
        }
    }

    /// Mostly replaces the bindings to the destination of a `known` one, with the right keys.
    fn replacement(&mut self, namespace: String, new: Binding, known: &[Binding]) -> Command {
        let to = match known.is_empty() || self.dice.one_in(4) {
            true => new.to,
            false => self.dice.pick(known).to.clone(),
        };
        let key_prefix = self.dice.pick(&["", "", "a"]).to_string();
        let keys = known
            .iter()
            .filter(|it| it.to == to)
            .map(|it| it.rule.key.clone());
        let keys = keys.filter(|key| key.starts_with(&key_prefix) && !self.dice.one_in(10));
        let expected_keys = Vec::from_iter(BTreeSet::from_iter(keys));
        Command::ReplaceBindings(ReplaceBindings {
            namespace,
            exchange: new.exchange,
            to,
            key_prefix,
            expected_keys,
            rule: (!self.dice.one_in(4)).then_some(new.rule),
            labels: Labels::from_iter(self.dice.one_in(2).then_some(("owner", "sns"))),
        })
    }

    fn rule(&mut self, kind: ExchangeType) -> BindingRule {
        let key = match kind {
            ExchangeType::Topic => self.pattern(),
            ExchangeType::Direct => self.key(),
            ExchangeType::Fanout | ExchangeType::Headers if self.dice.one_in(8) => self.key(),
            ExchangeType::Fanout | ExchangeType::Headers => String::new(),
        };
        let mut headers = Vec::new();
        if kind == ExchangeType::Headers {
            for _ in 0..self.dice.between(1, 3) {
                headers.push(HeaderMatch {
                    name: self.dice.pick(&NAMES).to_string(),
                    value: self.dice.maybe(2, |dice| dice.pick(&VALUES).to_vec()),
                });
            }
            if !self.wrong() {
                headers.dedup_by(|one, other| one.name == other.name);
            }
        } else if self.dice.one_in(12) {
            headers.push(HeaderMatch {
                name: BindingRule::ARGUMENTS.to_owned(),
                value: Some(self.dice.pick(&VALUES).to_vec()),
            });
        }
        BindingRule {
            key,
            headers,
            any: kind == ExchangeType::Headers && self.dice.one_in(2),
            filter: None,
        }
    }

    fn pattern(&mut self) -> String {
        if self.wrong() {
            let wrong = ["", ".", "a.", ".a", "a..b", "a*", "#a.b", "**", "a.*#"];
            return self.dice.pick(&wrong).to_string();
        }
        let mut words = Vec::new();
        for _ in 0..self.dice.between(1, 4) {
            words.push(match self.dice.below(5) {
                0 => "*",
                1 | 2 => "#",
                _ => *self.dice.pick(&WORDS),
            });
        }
        words.join(".")
    }

    pub(super) fn key(&mut self) -> String {
        if self.wrong() {
            let longest = limits::ROUTING_KEY_BYTES_MAX;
            let length = *self.dice.pick(&[longest, longest + 1]);
            return "k".repeat(length);
        }
        let mut words = Vec::new();
        for _ in 0..self.dice.below(5) {
            words.push(match self.dice.one_in(12) {
                true => "",
                false => *self.dice.pick(&WORDS),
            });
        }
        words.join(".")
    }

    /// An exchange of a namespace and a key, mostly one that a binding takes.
    pub(super) fn routing(&mut self, model: &Model, namespace: &str) -> Option<(String, String)> {
        let there = model.exchanges.iter();
        let there: Vec<&Exchange> = there.filter(|e| e.namespace == namespace).collect();
        if there.is_empty() {
            return self.wrong().then(|| (self.exchange_name(), self.key()));
        }
        let exchange = *self.dice.pick(&there);
        Some((exchange.name.clone(), self.key_of(exchange)))
    }

    /// The same for an exchange by its name, if there is one.
    pub(super) fn key_for(&mut self, model: &Model, exchange: &str) -> String {
        if exchange.is_empty() {
            return self.some_queue(model).1;
        }
        let exchange = model.exchanges.iter().find(|e| e.name == exchange);
        match exchange {
            Some(exchange) => self.key_of(exchange),
            None => self.key(),
        }
    }

    fn key_of(&mut self, exchange: &Exchange) -> String {
        if exchange.bindings.is_empty() || self.dice.one_in(4) {
            return self.key();
        }
        let pattern = &self.dice.pick(&exchange.bindings).rule.key;
        let mut words = Vec::new();
        for word in pattern.split('.') {
            match word {
                "*" => words.push(*self.dice.pick(&WORDS)),
                "#" => (0..self.dice.below(3)).for_each(|_| words.push(*self.dice.pick(&WORDS))),
                _ => words.push(word),
            }
        }
        words.join(".")
    }
}
