//! What clients publish and get, for the list of clients, the metrics and the traces. `broker/reports.rs` fills it for every protocol.

mod destinations;
mod full_queues;
pub(crate) mod spans;
pub(crate) mod totals;

use std::sync::{Arc, Mutex};

use ticketrail_core::limits::NAME_BYTES_MAX;
use ticketrail_core::split_group;

pub use self::destinations::Destination;
use self::destinations::Destinations;
pub use self::full_queues::OTHERS;
use self::totals::MessageCounts;
use crate::input::namespace::namespace_or_default;
use crate::runtime::lock;

/// How many destinations are remembered of a connection.
const NAMES_KEPT_MAX: usize = 10;
/// How many polled queues are remembered. A worker of Redis or Kafka may name dozens in each call.
const POLLED_KEPT_MAX: usize = 100;

/// What one connection publishes to and polls.
#[derive(Debug, Default)]
pub struct Usage {
    /// Shared by all connections of its protocol.
    pub(crate) messages: Arc<MessageCounts>,
    destinations: Mutex<Destinations>,
    polled: Mutex<Vec<(String, String)>>,
}

impl Usage {
    /// The usage of a new connection, whose messages add to these counts.
    #[must_use]
    pub fn new(messages: Arc<MessageCounts>) -> Self {
        Self {
            messages,
            ..Self::default()
        }
    }

    /// The queues and exchanges that it has published to, the most recent first.
    #[must_use]
    pub fn destinations(&self) -> Vec<Destination> {
        lock(&self.destinations).0.clone()
    }

    /// The namespaces and queues from which it gets messages without a session, the newest last.
    #[must_use]
    pub fn polled(&self) -> Vec<(String, String)> {
        lock(&self.polled).clone()
    }

    /// Records messages for an exchange or for a queue, of which the other name is empty.
    pub(crate) fn sends(&self, namespace: &str, (exchange, queue): (&str, &str), messages: usize) {
        if exchange.len().max(queue.len()) <= NAME_BYTES_MAX {
            let namespace = namespace_or_default(namespace);
            lock(&self.destinations).note(namespace, exchange, queue, messages);
        }
    }

    pub(crate) fn polls(&self, namespace: &str, queue: &str) {
        let (namespace, queue) = (namespace_or_default(namespace), split_group(queue).0);
        let mut polled = lock(&self.polled);
        let is_known = polled.iter().any(|it| it.0 == namespace && it.1 == queue);
        if !is_known && queue.len() <= NAME_BYTES_MAX {
            if polled.len() == POLLED_KEPT_MAX {
                polled.remove(0);
            }
            polled.push((namespace.to_owned(), queue.to_owned()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noted(names: &[(&str, &str)]) -> Vec<String> {
        let usage = Usage::default();
        names.iter().for_each(|to| usage.sends("shop", *to, 1));
        let told = |one: &Destination| format!("{}/{} {}", one.exchange, one.queue, one.messages);
        usage.destinations().iter().map(told).collect()
    }

    #[test]
    fn queues_and_exchanges_are_counted_and_the_latest_comes_first() {
        let names = [("", "a"), ("", "a"), ("x", ""), ("x", ""), ("", "b")];
        assert_eq!(noted(&names), ["/b 1", "x/ 2", "/a 2"]);
        let again = [&names[..], &[("", "a")]].concat();
        assert_eq!(noted(&again), ["/a 3", "/b 1", "x/ 2"]);
    }

    #[test]
    fn what_is_kept_is_bounded() {
        let queues: Vec<_> = (0..100).map(|number| number.to_string()).collect();
        let names: Vec<_> = queues.iter().map(|queue| ("", queue.as_str())).collect();
        let kept = noted(&names);
        assert_eq!(kept.len(), NAMES_KEPT_MAX);
        assert_eq!(kept[..2], ["/99 1", "/98 1"]);
        assert!(noted(&[("", &"q".repeat(NAME_BYTES_MAX + 1))]).is_empty());
    }
}
