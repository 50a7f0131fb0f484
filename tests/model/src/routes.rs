//! Where a message goes: from exchange to exchange, by each binding that takes it.

use std::collections::BTreeSet;

use ticketrail_core::command::{DELAY_QUEUE_PREFIX, ExtraRouting, delay_queue_of};
use ticketrail_core::exchange::{Headers, RouteStep};
use ticketrail_core::filter::Fields;
use ticketrail_core::{BindingRule, Destination, ExchangeType, QueueId, WallTime, limits};

use super::headers::field_of;
use super::state::{Exchange, Model};

/// The way of a message.
#[derive(Clone, Debug, Default)]
pub(super) struct Route {
    /// The queues that get it.
    pub(super) queues: BTreeSet<QueueId>,
    /// The exchanges that it went through, each once.
    pub(super) exchanges: Vec<String>,
    /// A headers exchange or a filter is on it.
    pub(super) saw_headers: bool,
    /// Each binding that sent it on, and each way to an alternate exchange.
    pub(super) steps: Vec<RouteStep>,
    /// The exchanges that would delay it.
    delaying: Vec<String>,
    /// It has reached one whose delay queue, which is named here, is missing.
    pub(super) lacks: Option<String>,
}

impl Model {
    /// The way of a message that begins at an exchange.
    pub(super) fn route(&self, from: &Exchange, key: &str, headers: &Headers) -> Route {
        let mut route = Route::default();
        self.go_through(from, key, headers, &mut route);
        route
    }

    /// The ways of all keys of a message together.
    pub(super) fn route_with(
        &self,
        from: &Exchange,
        key: &str,
        extra: Option<&ExtraRouting>,
        headers: &Headers,
    ) -> Route {
        let extra = extra.cloned().unwrap_or_default();
        let mut route = Route {
            delaying: extra.delayed_by,
            ..Route::default()
        };
        let mut passed = Vec::new();
        for key in [key.to_owned()].iter().chain(&extra.more_keys) {
            self.go_through(from, key, headers, &mut route);
            passed.append(&mut route.exchanges);
        }
        let here = self
            .exchanges
            .iter()
            .filter(|e| e.namespace == from.namespace);
        for exchange in
            here.filter(|e| passed.contains(&e.name) && route.delaying.contains(&e.name))
        {
            let name = delay_queue_of(&exchange.name);
            match self
                .target(&from.namespace, &name)
                .filter(|queue| queue.is_work_queue())
            {
                Some(queue) => _ = route.queues.insert(queue.id),
                None => _ = route.lacks.get_or_insert(name),
            }
        }
        route
    }

    /// The queues that the keys of a message name on the default exchange.
    pub(super) fn named_by(
        &self,
        namespace: &str,
        key: &str,
        extra: Option<&ExtraRouting>,
    ) -> BTreeSet<QueueId> {
        let more = extra.iter().flat_map(|extra| &extra.more_keys);
        let keys = more.map(String::as_str).chain([key]);
        let queues = keys.filter_map(|key| self.target(namespace, key));
        queues.map(|queue| queue.id).collect()
    }

    /// Whether messages wait in this queue until an exchange routes them.
    pub(super) fn is_delay_queue(&self, id: QueueId) -> bool {
        let queue = &self.queues[&id];
        self.version >= 5 && queue.is_work_queue() && queue.name.starts_with(DELAY_QUEUE_PREFIX)
    }

    /// When a message that comes to a delay queue is ready; none if it is at once.
    pub(super) fn after_delay(&self, delay_ms: u64) -> Option<WallTime> {
        (delay_ms > 0).then(|| self.wall_now.plus_ms(delay_ms.min(limits::DELAY_MS_MAX)))
    }

    fn go_through(&self, exchange: &Exchange, key: &str, headers: &Headers, route: &mut Route) {
        if route.exchanges.contains(&exchange.name) {
            return;
        }
        route.exchanges.push(exchange.name.clone());
        if route.delaying.contains(&exchange.name) {
            return;
        }
        route.saw_headers |= exchange.settings.kind == ExchangeType::Headers;
        let mut steps = Vec::new();
        for binding in &exchange.bindings {
            if !takes(exchange.settings.kind, &binding.rule, key, headers) {
                continue;
            }
            // The evaluator has tests of its own. Here every filter is evaluated, which checks the core's index.
            let (filter, read) = (binding.rule.filter.as_ref(), |it: &_| field_of(headers, it));
            route.saw_headers |= filter.is_some();
            if filter.is_none_or(|it| it.first_failure(&read, &mut Fields::new()).is_none()) {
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
