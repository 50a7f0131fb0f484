//! Where a connection publishes to: the last few queues and exchanges, for an operator who wants to know who fills one.

use ticketrail_core::limits::NAME_BYTES_MAX;
use ticketrail_proto::v1::PublishItem;
use tokio::time::Instant;

use crate::limits::DESTINATIONS_KEPT_MAX;

/// A queue or an exchange that was published to.
#[derive(Clone, Debug)]
pub(crate) struct Destination {
    pub(crate) namespace: String,
    /// The exchange; empty if the messages were published directly to a queue.
    pub(crate) exchange: String,
    /// Empty if the messages go to an exchange.
    pub(crate) queue: String,
    /// How many messages were sent there, accepted or not.
    pub(crate) messages: u64,
    /// When the latest message was published to this destination.
    pub(crate) last: Instant,
}

/// The destinations of one connection, most recent first.
#[derive(Debug, Default)]
pub(super) struct Destinations(pub(super) Vec<Destination>);

impl Destinations {
    /// Records a batch. Consecutive messages with the same destination share one lookup.
    pub(super) fn note(&mut self, namespace: &str, items: &[PublishItem], now: Instant) {
        for run in items.chunk_by(|one, next| names(one) == names(next)) {
            self.note_run(namespace, names(&run[0]), run.len(), now);
        }
    }

    /// Records messages with the same destination.
    pub(super) fn note_run(
        &mut self,
        namespace: &str,
        (exchange, queue): (&str, &str),
        messages: usize,
        now: Instant,
    ) {
        // The names are not validated yet, so skip overlong ones.
        if exchange.len().max(queue.len()) <= NAME_BYTES_MAX {
            let latest = self.bring_to_front(namespace, exchange, queue, now);
            latest.messages += messages as u64;
            latest.last = now;
        }
    }

    /// Moves or adds a destination to the front of the list. If the list is full, a new destination replaces the oldest.
    fn bring_to_front(
        &mut self,
        namespace: &str,
        exchange: &str,
        queue: &str,
        now: Instant,
    ) -> &mut Destination {
        let is_it = |one: &Destination| {
            one.queue == queue && one.exchange == exchange && one.namespace == namespace
        };
        let place = self.0.iter().position(is_it).unwrap_or_else(|| {
            if self.0.len() < DESTINATIONS_KEPT_MAX {
                self.0.push(Destination {
                    namespace: String::new(),
                    exchange: String::new(),
                    queue: String::new(),
                    messages: 0,
                    last: now,
                });
            }
            // Reuses the allocation: a client that publishes to many queues in turn gets here for each message.
            let place = self.0.len() - 1;
            let oldest = &mut self.0[place];
            namespace.clone_into(&mut oldest.namespace);
            exchange.clone_into(&mut oldest.exchange);
            queue.clone_into(&mut oldest.queue);
            oldest.messages = 0;
            place
        });
        self.0[..=place].rotate_right(1);
        &mut self.0[0]
    }
}

/// A message's destination as (exchange, queue), one of which is empty. Routing keys for an exchange are omitted, as they may all differ.
fn names(item: &PublishItem) -> (&str, &str) {
    match item.exchange.as_str() {
        "" => ("", &item.routing_key),
        exchange => (exchange, ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noted(items: &[(&str, &str)]) -> Vec<String> {
        let item = |(exchange, key): &(&str, &str)| PublishItem {
            exchange: (*exchange).to_owned(),
            routing_key: (*key).to_owned(),
            ..PublishItem::default()
        };
        let items: Vec<_> = items.iter().map(item).collect();
        let mut destinations = Destinations::default();
        destinations.note("shop", &items, Instant::now());
        let told = |one: &Destination| format!("{}/{} {}", one.exchange, one.queue, one.messages);
        destinations.0.iter().map(told).collect()
    }

    #[test]
    fn queues_and_exchanges_are_counted_and_the_latest_comes_first() {
        let items = [("", "a"), ("", "a"), ("x", "1"), ("x", "2"), ("", "b")];
        assert_eq!(noted(&items), ["/b 1", "x/ 2", "/a 2"]);
        let again = [&items[..], &[("", "a")]].concat();
        assert_eq!(noted(&again), ["/a 3", "/b 1", "x/ 2"]);
    }

    #[test]
    fn what_is_kept_is_bounded() {
        let queues: Vec<_> = (0..100).map(|number| number.to_string()).collect();
        let items: Vec<_> = queues.iter().map(|queue| ("", queue.as_str())).collect();
        let kept = noted(&items);
        assert_eq!(kept.len(), DESTINATIONS_KEPT_MAX);
        assert_eq!(kept[..2], ["/99 1", "/98 1"]);
        assert!(noted(&[("", &"q".repeat(NAME_BYTES_MAX + 1))]).is_empty());
    }
}
