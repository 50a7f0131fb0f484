//! Finds the numbers of an exchange's bindings that match a message. The cost depends on the key and on the matches, not on how many
//! other bindings there are.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;

use super::headers::HeaderIndex;
use super::message::LazyMessage;
use super::topic::PatternTree;
use crate::collections::small_map::SmallMap;
use crate::collections::tracked::Tracked;
use crate::data::exchange::{BindingRule, ExchangeType};
use crate::data::row::BindingRow;

/// A set of binding numbers.
pub(super) type Numbers = SmallMap<u64, ()>;

/// The index of an exchange's bindings, by the type of the exchange.
pub(super) enum BindingIndex {
    Direct(BTreeMap<Box<str>, Numbers>),
    /// Every binding matches.
    Fanout(Numbers),
    Topic(PatternTree),
    Headers(HeaderIndex),
}

impl BindingIndex {
    pub(super) fn new(kind: ExchangeType) -> Self {
        match kind {
            ExchangeType::Direct => Self::Direct(BTreeMap::new()),
            ExchangeType::Fanout => Self::Fanout(Numbers::default()),
            ExchangeType::Topic => Self::Topic(PatternTree::default()),
            ExchangeType::Headers => Self::Headers(HeaderIndex::default()),
        }
    }

    pub(super) fn add(&mut self, number: u64, rule: &BindingRule) {
        match self {
            Self::Direct(keys) => match keys.get_mut(rule.key.as_str()) {
                Some(numbers) => drop(numbers.insert(number, ())),
                None => drop(keys.insert(rule.key.as_str().into(), Numbers::One(number, ()))),
            },
            Self::Fanout(numbers) => drop(numbers.insert(number, ())),
            Self::Topic(patterns) => patterns.add(&rule.key, number),
            Self::Headers(headers) => headers.add(number, rule),
        }
    }

    pub(super) fn remove(&mut self, number: u64, rule: &BindingRule) {
        match self {
            Self::Direct(keys) => {
                if let Some(numbers) = keys.get_mut(rule.key.as_str()) {
                    numbers.remove(&number);
                    if numbers.len() == 0 {
                        keys.remove(rule.key.as_str());
                    }
                }
            }
            Self::Fanout(numbers) => drop(numbers.remove(&number)),
            Self::Topic(patterns) => patterns.remove(&rule.key, number),
            Self::Headers(headers) => headers.remove(number, rule),
        }
    }

    /// Visits the bindings whose key or headers match a message, each once and the oldest first, until the callback returns `None`.
    pub(super) fn each<'a>(
        &self,
        all: &Tracked<u64, BindingRow>,
        key: &str,
        message: &mut LazyMessage<'a>,
        tell: &mut dyn FnMut(u64, &mut LazyMessage<'a>) -> Option<()>,
    ) -> Option<()> {
        let found = match self {
            Self::Direct(keys) => {
                let mut numbers = keys.get(key).into_iter().flat_map(SmallMap::iter);
                return numbers.try_for_each(|(number, ())| tell(*number, message));
            }
            Self::Fanout(numbers) => {
                return (numbers.iter()).try_for_each(|(number, ())| tell(*number, message));
            }
            Self::Topic(patterns) => patterns.taking(key),
            Self::Headers(index) => {
                let headers = message.headers();
                let mut candidates = index.candidates(headers);
                candidates.retain(|number| all.get(number).is_some_and(|it| it.rule.fits(headers)));
                candidates
            }
        };
        (found.into_iter()).try_for_each(|number| tell(number, message))
    }
}

#[cfg(test)]
mod tests {
    use std::string::{String, ToString};
    use std::time::{Duration, Instant};
    use std::vec;
    use std::vec::Vec;

    use super::*;
    use crate::data::exchange::HeaderMatch;
    use crate::data::id::QueueId;
    use crate::data::row::{ExchangeRow, RouteTarget};
    use crate::exchanges::Exchange;

    const BINDINGS: u64 = 100_000;

    fn key(customer: u64) -> String {
        std::format!("shop.{}.{customer}.created", customer % 10)
    }

    /// An exchange with a binding for each customer.
    fn bound(kind: ExchangeType) -> Exchange {
        let mut exchange = Exchange::new(ExchangeRow {
            namespace: "default".into(),
            name: "x".into(),
            kind,
            alternate: None,
            next_binding: 0,
            unroutable: 0,
            created_at: None,
            alternate_name: None,
            auto_delete: false,
            rabbitmq_rules: false,
        });
        for customer in 0..BINDINGS {
            let mut rule = BindingRule::default();
            match kind {
                ExchangeType::Topic => rule.key = std::format!("shop.*.{customer}.#"),
                ExchangeType::Headers => rule.headers = vec![header(customer)],
                ExchangeType::Direct | ExchangeType::Fanout => rule.key = key(customer),
            }
            let to = RouteTarget::Queue(QueueId(1));
            exchange.add(BindingRow { to, rule });
        }
        exchange
    }

    fn header(customer: u64) -> HeaderMatch {
        HeaderMatch {
            name: "customer".into(),
            value: Some(customer.to_string().into_bytes()),
        }
    }

    #[test]
    fn routing_stays_fast_with_a_hundred_thousand_bindings() {
        // Skip fanout exchanges: all of their bindings match every message.
        for &kind in ExchangeType::ALL
            .iter()
            .filter(|kind| **kind != ExchangeType::Fanout)
        {
            let exchange = bound(kind);
            let begun = Instant::now();
            for customer in (0..10_000).map(|n| n * 7_919 % BINDINGS) {
                let read = || {
                    let HeaderMatch { name, value } = header(customer);
                    vec![(name, value.unwrap())]
                };
                let mut taking = Vec::new();
                let mut message = LazyMessage::new(&read, &|_| Default::default());
                let (index, all) = (&exchange.index, &exchange.bindings);
                let told = index.each(all, &key(customer), &mut message, &mut |number, _| {
                    taking.push(number);
                    Some(())
                });
                assert_eq!((told, taking), (Some(()), vec![customer]));
                // The limit catches a linear scan of the bindings, which would take minutes.
                assert!(begun.elapsed() < Duration::from_secs(20), "{kind:?}");
            }
        }
    }
}
