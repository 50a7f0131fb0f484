//! Keys that a session owns. [`crate::SessionMode::key`] has the rules.

use crate::context::ApplyContext;
use crate::data::id::{KeyHash, Offset};
use crate::messages::store::MessageStore;
use crate::queue::Queue;

impl Queue {
    /// Whether the key has no owner, and all messages of its line are ready.
    pub(crate) fn may_own(&self, key: KeyHash) -> bool {
        let (keys, ready) = (&self.group.keys, &self.group.ready);
        let is_ready = |at: &Offset| ready.at_or_after(*at).is_some_and(|(it, _)| it == *at);
        keys.line(key)
            .is_none_or(|line| is_ready(&line.head) && keys.followers_of(key).iter().all(is_ready))
    }

    /// The key must be one that a session [may own](Self::may_own). [`Self::promote_next`] ends that.
    pub(crate) fn own(&mut self, key: KeyHash, context: &ApplyContext) {
        let head = self.group.keys.line(key).map(|line| line.head);
        self.group.keys.give_to_owner(key);
        if let Some(head) = head {
            self.group.ready.remove(head, head.plus(1));
            self.put_aside(&context.messages, key, head, head.plus(1));
        }
    }

    /// Whether the message `at` this offset is the next one for the owner of `key`.
    pub(crate) fn is_next_of(&self, key: KeyHash, at: Offset) -> bool {
        let first = self.group.keys.first_aside(key, Offset(0));
        first.is_some_and(|(first, _)| first == at)
    }

    pub(super) fn has_owner_at(&self, store: &MessageStore, at: Offset) -> bool {
        let keys = &self.group.keys;
        !keys.is_empty() && self.key_of(store, at).is_some_and(|it| keys.has_owner(it))
    }
}
