//! Where a message goes: from exchange to exchange, by each binding that takes it.

use std::collections::BTreeSet;

use ticketrail_core::exchange::{Headers, RouteStep};
use ticketrail_core::{BindingRule, Destination, ExchangeType, QueueId};

use super::state::{Exchange, Model};

/// The way of a message.
#[derive(Clone, Debug, Default)]
pub(super) struct Route {
    /// The queues that get it.
    pub(super) queues: BTreeSet<QueueId>,
    /// The exchanges that it went through, each once.
    pub(super) exchanges: Vec<String>,
    /// A headers exchange is on it.
    pub(super) saw_headers: bool,
    /// Each binding that sent it on, and each way to an alternate exchange.
    pub(super) steps: Vec<RouteStep>,
}

impl Model {
    /// The way of a message that begins at an exchange.
    pub(super) fn route(&self, from: &Exchange, key: &str, headers: &Headers) -> Route {
        let mut route = Route::default();
        self.go_through(from, key, headers, &mut route);
        route
    }

    fn go_through(&self, exchange: &Exchange, key: &str, headers: &Headers, route: &mut Route) {
        if route.exchanges.contains(&exchange.name) {
            return;
        }
        route.exchanges.push(exchange.name.clone());
        route.saw_headers |= exchange.settings.kind == ExchangeType::Headers;
        let mut steps = Vec::new();
        for binding in &exchange.bindings {
            if takes(exchange.settings.kind, &binding.rule, key, headers) {
                steps.push((binding.to.clone(), Some(binding.rule.clone())));
            }
        }
        if let (true, Some(name)) = (steps.is_empty(), &exchange.settings.alternate_exchange)
            && self.exchange(&exchange.namespace, name).is_some()
        {
            steps.push((Destination::Exchange(name.clone()), None));
        }
        for (to, rule) in steps {
            route.steps.push(RouteStep {
                exchange: exchange.name.clone(),
                to: to.clone(),
                rule,
            });
            match to {
                Destination::Queue(name) => {
                    let queue = self.queue(&exchange.namespace, &name);
                    route
                        .queues
                        .insert(queue.expect("a binding leads to it").id);
                }
                Destination::Exchange(name) => {
                    let next = self.exchange(&exchange.namespace, &name);
                    let next = next.expect("another exchange leads to it");
                    self.go_through(next, key, headers, route);
                }
            }
        }
    }
}

/// Whether a binding of an exchange takes a message.
fn takes(kind: ExchangeType, rule: &BindingRule, key: &str, headers: &Headers) -> bool {
    match kind {
        ExchangeType::Direct => rule.key == key,
        ExchangeType::Fanout => true,
        ExchangeType::Topic => fits(&words(&rule.key), &words(key)),
        ExchangeType::Headers => {
            let mut wanted = rule.headers.iter().map(|wanted| {
                let mut all = headers.iter();
                let there = all.find(|(name, _)| *name == wanted.name);
                there.is_some_and(|(_, there)| {
                    let value = wanted.value.as_ref();
                    value.is_none_or(|value| value == there)
                })
            });
            match rule.any {
                true => wanted.any(|is_there| is_there),
                false => wanted.all(|is_there| is_there),
            }
        }
    }
}

/// The words of a key or a pattern; an empty one has none.
fn words(key: &str) -> Vec<&str> {
    match key {
        "" => Vec::new(),
        _ => key.split('.').collect(),
    }
}

/// Whether words fit a pattern: every number of words is tried for a `#`.
fn fits(pattern: &[&str], words: &[&str]) -> bool {
    match pattern {
        [] => words.is_empty(),
        ["#", rest @ ..] => (0..=words.len()).any(|some| fits(rest, &words[some..])),
        ["*", rest @ ..] => !words.is_empty() && fits(rest, &words[1..]),
        [word, rest @ ..] => words.first() == Some(word) && fits(rest, &words[1..]),
    }
}
