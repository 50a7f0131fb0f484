//! Finds and removes individual dead letters and other messages on behalf of jobs and operators.

use crate::command::{MessageAt, Taken};
use crate::data::id::{Offset, QueueId};
use crate::data::outcome::Rejection;
use crate::data::row::ParkedRow;
use crate::data::status::Exit;
use crate::data::trace::Happened;
use crate::messages::store::MessageStore;
use crate::queue::Queue;
use crate::queue::keys::KeptPlace;
use crate::state::State;

/// Where a dead letter is currently stored.
#[derive(Clone, Copy)]
pub(crate) enum LetterState {
    /// Parked in the queue that gave it up.
    Parked(ParkedRow),
    /// Moved to another queue, for that queue's consumers.
    Moved,
}

impl Queue {
    /// The first message that is or was a dead letter.
    pub(crate) fn first_letter(&self, store: &MessageStore) -> Option<Offset> {
        let moved = self.histories(store).first().map(|(at, _)| *at);
        let parked = self.group.parked.first_in(..).map(|(at, _)| at);
        moved.into_iter().chain(parked).min()
    }

    /// Whether the queue has the message `at.message` at `at.offset`, in any state.
    pub(crate) fn contains(&self, store: &MessageStore, at: &MessageAt) -> bool {
        // Check `has_offset` too, because `message` also finds messages that have already left the queue.
        let message = self.message(store, at.offset);
        self.has_offset(store, at.offset) && message.is_some_and(|message| message.id == at.message)
    }

    /// Whether the message at `at` is ready in this work queue, and has never been a dead letter.
    pub(crate) fn is_fresh(&self, store: &MessageStore, at: &MessageAt) -> bool {
        let ready = self.group.ready.at_or_after(at.offset);
        self.is_work_queue()
            && ready.is_some_and(|(first, _)| first == at.offset)
            && self.contains(store, at)
            && self.history(store, at.offset).is_none()
    }

    /// Whether the dead letter at `at` is parked or was moved here. `None` if the message is missing, is not a dead letter, or is leased.
    pub(crate) fn letter(&self, store: &MessageStore, at: &MessageAt) -> Option<LetterState> {
        let is_it = self
            .message(store, at.offset)
            .is_some_and(|message| message.id == at.message);
        if !is_it || self.uncut(store, at.offset) > at.offset {
            return None;
        }
        if let Some(row) = self.group.parked.get(at.offset) {
            return Some(LetterState::Parked(row));
        }
        let history = self.histories(store).get(&at.offset);
        let is_free = self.group.lease_of(at.offset).is_none();
        (is_free && history.is_some_and(|history| history.is_dead_in(&self.name)))
            .then_some(LetterState::Moved)
    }
}

impl State {
    /// Checks that the message that a publish replaces (`taken`) exists in `namespace` and is not leased.
    pub(crate) fn check_taken(&self, namespace: &str, taken: Taken) -> Result<(), Rejection> {
        let (at, store) = (taken.at(), &self.context.messages);
        let queue = self.queues.get(&at.queue);
        let queue = queue.filter(|queue| &*queue.namespace == namespace);
        let is_free = |queue: &Queue| queue.group.lease_of(at.offset).is_none();
        let (is_there, rejection) = match taken {
            Taken::Letter(_) => (
                queue.is_some_and(|queue| queue.letter(store, &at).is_some()),
                Rejection::DeadLetterNotFound,
            ),
            Taken::Message(_) => (
                queue.is_some_and(|queue| {
                    queue.is_work_queue() && queue.contains(store, &at) && is_free(queue)
                }),
                Rejection::MessageNotFound,
            ),
        };
        is_there.then_some(()).ok_or(rejection)
    }

    /// Removes the message that a publish replaces. If it blocked its key, the key stays blocked until [`State::fill_place`], after the publish.
    pub(crate) fn delete_taken(
        &mut self,
        at: MessageAt,
        exit: Exit,
    ) -> Option<(QueueId, KeptPlace)> {
        let (queue, context) = self.change(at.queue)?;
        let place = queue.keep_place(at.offset, &mut context.messages);
        self.remove_as(at, exit);
        self.recheck_parked(at.queue);
        Some((at.queue, place?))
    }

    /// Gives the position in a key's order that `delete_taken` reserved to the newly published replacement, if there is one.
    pub(crate) fn fill_place(&mut self, place: Option<(QueueId, KeptPlace)>) {
        if let Some((id, place)) = place
            && let Some((queue, context)) = self.change(id)
        {
            queue.fill_place(place, context);
        }
    }

    /// As [`State::delete_message`], and frees its deduplication id.
    pub(crate) fn withdraw_message(&mut self, at: MessageAt) {
        if let Some((queue, context)) = self.change(at.queue) {
            queue.withdraw_ids(at.offset, at.offset.plus(1), context);
        }
        self.delete_message(at);
    }

    /// Removes a message that exists and is not leased. The caller rechecks the queue's parked messages when it is done.
    pub(crate) fn delete_message(&mut self, at: MessageAt) {
        self.remove_as(at, Exit::Deleted);
    }

    fn remove_as(&mut self, at: MessageAt, exit: Exit) {
        if let Some((queue, context)) = self.change(at.queue) {
            context.trace_message(at.queue, at.offset, at.message, Happened::Deleted);
            queue.take_out(at.offset, 1, context);
            queue.depart(at.offset, 1, exit, context);
            queue.counters.moved = queue.counters.moved.saturating_add(1);
        }
    }
}
