//! Where a connection publishes to: the last few queues and exchanges, for an operator who wants to know who fills one.

use tokio::time::Instant;

use super::NAMES_KEPT_MAX;

/// A queue or an exchange that was published to.
#[derive(Clone, Debug)]
pub struct Destination {
    /// Its namespace.
    pub namespace: String,
    /// The exchange; empty if the messages were published directly to a queue.
    pub exchange: String,
    /// Empty if the messages go to an exchange.
    pub queue: String,
    /// How many messages were sent there, accepted or not.
    pub messages: u64,
    /// When the latest message was published to this destination.
    pub last: Instant,
}

/// The destinations of one connection, most recent first.
#[derive(Debug, Default)]
pub(super) struct Destinations(pub(super) Vec<Destination>);

impl Destinations {
    /// Moves or adds a destination to the front of the list. If the list is full, a new destination replaces the oldest.
    pub(super) fn note(&mut self, namespace: &str, exchange: &str, queue: &str, messages: usize) {
        let now = Instant::now();
        let is_it = |one: &Destination| {
            one.queue == queue && one.exchange == exchange && one.namespace == namespace
        };
        let place = self.0.iter().position(is_it).unwrap_or_else(|| {
            if self.0.len() < NAMES_KEPT_MAX {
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
        self.0[0].messages += messages as u64;
        self.0[0].last = now;
    }
}
