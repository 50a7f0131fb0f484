//! The keys of a queue or group, and what they wait for.

use alloc::vec::Vec;

use crate::data::id::{KeyHash, Offset, QueueId};
use crate::data::view::KeyView;
use crate::state::State;

impl State {
    /// Up to `max` keys that have messages aside or a held head, ascending by hash; those after `after` if given.
    #[must_use]
    pub fn waiting_keys(&self, queue: QueueId, after: Option<KeyHash>, max: usize) -> Vec<KeyView> {
        let Some(keys) = self.queues.get(&queue).map(|queue| &queue.group.keys) else {
            return Vec::new();
        };
        let next = |key: &KeyHash| keys.next_waiting(Some(*key));
        let waiting = core::iter::successors(keys.next_waiting(after), next).take(max);
        waiting.filter_map(|key| self.key(queue, key)).collect()
    }

    /// One key, also if nothing waits behind its head. None if it is free.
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

    /// Whether a message is parked and keeps its place in its key. It goes to no dead-letter target by itself.
    #[must_use]
    pub fn is_held(&self, queue: QueueId, offset: Offset) -> bool {
        let queue = self.queues.get(&queue);
        queue.is_some_and(|queue| queue.group.parked.is_held(offset))
    }
}
