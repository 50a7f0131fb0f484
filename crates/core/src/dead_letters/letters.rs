//! Dead letters as somebody works on them: which messages are some, and how they leave their queue.

use crate::command::MessageAt;
use crate::data::id::Offset;
use crate::data::row::ParkedRow;
use crate::messages::store::MessageStore;
use crate::queue::Queue;
use crate::state::State;

/// How a dead letter waits.
#[derive(Clone, Copy)]
pub(crate) enum LetterState {
    /// In the queue that gave it up.
    Parked(ParkedRow),
    /// In another one, for whoever consumes that.
    Moved,
}

impl Queue {
    /// The first message that is or was a dead letter.
    pub(crate) fn first_letter(&self, store: &MessageStore) -> Option<Offset> {
        let moved = store[self.source].deaths.first().map(|(at, _)| *at);
        let parked = self.group.parked.first_in(..).map(|(at, _)| at);
        moved.into_iter().chain(parked).min()
    }

    /// How the dead letter at this place waits. None if it is not there, is none, or somebody holds it.
    pub(crate) fn letter(&self, store: &MessageStore, at: &MessageAt) -> Option<LetterState> {
        let is_it = store[self.source]
            .get(at.offset)
            .is_some_and(|message| message.id == at.message);
        if !is_it {
            return None;
        }
        if let Some(row) = self.group.parked.get(at.offset) {
            return Some(LetterState::Parked(row));
        }
        let history = store[self.source].deaths.get(&at.offset);
        let is_free = self.group.lease_of(at.offset).is_none();
        (is_free && history.is_some_and(|history| history.is_dead_in(&self.name)))
            .then_some(LetterState::Moved)
    }
}

impl State {
    /// Whether a dead letter is there, in this namespace, and nobody holds it.
    pub(crate) fn is_letter(&self, namespace: &str, at: MessageAt) -> bool {
        let queue = self.queues.get(&at.queue);
        let queue = queue.filter(|queue| &*queue.namespace == namespace);
        queue.is_some_and(|queue| queue.letter(&self.context.messages, &at).is_some())
    }

    /// Removes a dead letter that is there. Whoever is done with the queue looks at what is parked in it.
    pub(crate) fn delete_letter(&mut self, at: MessageAt) {
        if let Some((queue, context)) = self.change(at.queue) {
            queue.group.take_out(at.offset, 1, context);
            queue.forget(at.offset, 1, context);
            queue.counters.moved = queue.counters.moved.saturating_add(1);
        }
    }
}
