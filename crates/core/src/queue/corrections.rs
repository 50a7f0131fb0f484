//! Messages that an operator replaced for one consumer group of a stream. [`crate::command::Publish::takes`] has the rules.
//!
//! A stream is immutable, so the group stores a *correction* at the message's offset: a new id and body. It hides the original until the group
//! is done with that offset. The key, time and offset stay the same, and consumers' byte limits count the original's size.

use crate::context::ApplyContext;
use crate::data::id::Offset;
use crate::data::row::Run;
use crate::messages::Message;
use crate::messages::live_counts::KeptBy;
use crate::messages::runs::EntryPart;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

impl Queue {
    /// The message at `at`, or this group's replacement for it. May also return a message that has already left the queue.
    pub(crate) fn message(&self, store: &MessageStore, at: Offset) -> Option<Message> {
        let Some(run) = self.correction(at) else {
            return store[self.source].get(at);
        };
        Some(Message {
            id: run.first_message_id,
            body: run.body,
            published_at: run.published_at,
            bytes: run.bytes,
            shared: run.shared,
        })
    }

    #[inline]
    pub(crate) fn correction(&self, at: Offset) -> Option<&Run> {
        self.group.cursor.as_ref()?.corrections.get(&at)
    }

    /// The group's first replacement message (correction) at or after `from`, with its offset.
    #[inline]
    pub(crate) fn next_correction(&self, from: Offset) -> Option<(Offset, &Run)> {
        let (at, run) = self.group.cursor.as_ref()?.corrections.first_in(from..)?;
        Some((*at, run))
    }

    /// Replaces a parked or finished message of a group by the single message of `run`, and makes it ready as if it had never been granted.
    pub(crate) fn correct(&mut self, at: Offset, run: Run, context: &mut ApplyContext) {
        let end = at.plus(1);
        self.group.parked.remove(at);
        self.group.forget(at, end);
        self.forget_corrections(at, end, context);
        self.change_failures(at, end, context, |_| None);
        self.make_ready_as(at, run, context);
    }

    /// Makes offset `at`, which must have no delivery state, ready with the one message in `run`: the stream's original or a replacement.
    pub(crate) fn make_ready_as(&mut self, at: Offset, run: Run, context: &mut ApplyContext) {
        context.messages.page_in(self.source, at, at.plus(1));
        let kept = context.messages[self.source].get(at);
        if let Some(cursor) = &mut self.group.cursor
            && kept.is_some_and(|kept| kept.id != run.first_message_id)
        {
            context
                .messages
                .live
                .add(&EntryPart::of(&run), KeptBy::Queue);
            cursor.corrections.insert(at, run);
        }
        self.make_ready(at, 1, 0, context);
    }

    /// Drops the corrections of `first..end`, and releases their bodies.
    #[inline]
    pub(super) fn forget_corrections(
        &mut self,
        first: Offset,
        end: Offset,
        context: &mut ApplyContext,
    ) {
        while let Some(cursor) = &mut self.group.cursor
            && let Some(at) = cursor.corrections.first_in(first..end).map(|(at, _)| *at)
            && let Some(run) = cursor.corrections.remove(&at)
        {
            context
                .messages
                .live
                .sub(&EntryPart::of(&run), KeptBy::Queue);
        }
    }

    /// Releases the bodies of a deleted group's corrections.
    pub(super) fn release_corrections(&self, store: &mut MessageStore) {
        for (_, run) in self.group.corrections() {
            store.live.sub(&EntryPart::of(run), KeptBy::Queue);
        }
    }

    /// Marks the bodies of the group's corrections as live after a restore. Returns false if the group has no message at a correction's offset.
    pub(super) fn revive_corrections(&self, store: &mut MessageStore) -> bool {
        self.group.corrections().all(|(at, run)| {
            store.live.add(&EntryPart::of(run), KeptBy::Queue);
            self.group.contains(*at)
        })
    }
}
