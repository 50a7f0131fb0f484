//! The keys of a queue or group, and what they wait for.

use alloc::vec::Vec;

use crate::data::id::{KeyHash, Offset, QueueId};
use crate::data::view::KeyView;
use crate::group::keys::OWNER;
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

    /// The state of one key, even if it has only one message. `None` if it has no pending messages. A key with an owner
    /// has only its ready messages, which all wait, and the first of them counts as its head.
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
            head: match line.head {
                OWNER => first?.0,
                head => head,
            },
            waiting: line.waiting,
            since: published_at.into_iter().chain(parked_at).min(),
            is_held: parked_at.is_some(),
        })
    }

    /// The offsets of up to `max` ready messages that wait for a key, in order.
    #[must_use]
    pub fn waiting_for(&self, queue: QueueId, key: KeyHash, max: usize) -> Vec<Offset> {
        let Some(keys) = self.queues.get(&queue).map(|queue| &queue.group.keys) else {
            return Vec::new();
        };
        let next = |&(first, count): &(Offset, u64)| keys.first_aside(key, first.plus(count));
        let ranges = core::iter::successors(keys.first_aside(key, Offset(0)), next);
        let offsets = ranges.flat_map(|(first, count)| (0..count).map(move |k| first.plus(k)));
        offsets.take(max).collect()
    }

    /// Whether a message is parked and blocks the later messages of its key. Such a message is never dead-lettered automatically.
    #[must_use]
    pub fn is_held(&self, queue: QueueId, offset: Offset) -> bool {
        let queue = self.queues.get(&queue);
        queue.is_some_and(|queue| queue.group.parked.is_held(offset))
    }
}
