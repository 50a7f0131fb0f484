//! The keys of a queue or group, and what they wait for.

use alloc::vec::Vec;

use crate::data::id::{KeyHash, Offset, QueueId};
use crate::data::view::KeyView;
use crate::state::State;

impl State {
    /// Up to `max` keys that have waiting messages or are blocked by a parked message, ascending by hash. Starts after `after`, if given.
    #[must_use]
    pub fn waiting_keys(&self, queue: QueueId, after: Option<KeyHash>, max: usize) -> Vec<KeyView> {
        let Some(keys) = self.queues.get(&queue).map(|queue| &queue.group.keys) else {
            return Vec::new();
        };
        let next = |key: &KeyHash| keys.next_waiting(Some(*key));
        let waiting = core::iter::successors(keys.next_waiting(after), next).take(max);
        waiting.filter_map(|key| self.key(queue, key)).collect()
    }

    /// The state of one key, even if it has only one message. `None` if it has no pending messages.
    #[must_use]
    pub fn key(&self, queue: QueueId, key: KeyHash) -> Option<KeyView> {
        let queue = self.queues.get(&queue)?;
        let (group, messages) = (&queue.group, &self.context.messages[queue.source]);
        let line = group.keys.line(key)?;
        let first = group.keys.first_aside(key, Offset(0));
        let published_at = first.and_then(|(at, _)| Some(messages.get(at)?.published_at));
        let parked_at = group.parked.get(line.head).map(|row| row.at);
        Some(KeyView {
            key,
            head: line.head,
            waiting: line.waiting,
            since: published_at.into_iter().chain(parked_at).min(),
            is_held: parked_at.is_some(),
        })
    }

    /// Whether a message is parked and blocks the later messages of its key. Such a message is never dead-lettered automatically.
    #[must_use]
    pub fn is_held(&self, queue: QueueId, offset: Offset) -> bool {
        let queue = self.queues.get(&queue);
        queue.is_some_and(|queue| queue.group.parked.is_held(offset))
    }
}
