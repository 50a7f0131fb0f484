//! The histories of a queue's dead letters.
//!
//! The groups of a stream share its messages, so each group stores its own histories separately. A message that was dead-lettered into the
//! stream is delivered with its history, but does not count as a dead letter of any group.

use crate::collections::tracked::Tracked;
use crate::context::ApplyContext;
use crate::data::history::{DeathReason, History};
use crate::data::id::{Offset, WallTime, saturating_u32};
use crate::data::version::GROUP_REPAIRS;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

impl Queue {
    /// The queue's own dead-letter histories. For a consumer group, they exclude those stored with its stream.
    pub(crate) fn histories<'a>(&'a self, store: &'a MessageStore) -> &'a Tracked<Offset, History> {
        match &self.group.cursor {
            Some(cursor) => &cursor.histories,
            None => &store[self.source].deaths,
        }
    }

    pub(crate) fn histories_mut<'a>(
        &'a mut self,
        store: &'a mut MessageStore,
    ) -> &'a mut Tracked<Offset, History> {
        match &mut self.group.cursor {
            Some(cursor) => &mut cursor.histories,
            None => &mut store[self.source].deaths,
        }
    }

    /// The dead-letter history of the message at `at`, if it has one.
    pub(crate) fn history<'a>(
        &'a self,
        store: &'a MessageStore,
        at: Offset,
    ) -> Option<&'a History> {
        let cursor = self.group.cursor.as_ref();
        let own = cursor.and_then(|cursor| cursor.histories.get(&at));
        own.or_else(|| store[self.source].deaths.get(&at))
    }

    /// Takes a message's history, for a caller that changes it or moves the message.
    pub(crate) fn take_history(&mut self, store: &mut MessageStore, at: Offset) -> History {
        let own = self.histories_mut(store).remove(&at);
        own.unwrap_or_else(|| store[self.source].history(at))
    }

    /// Records in a message's history that this queue gave it up. `in_order` is true from version 2 on.
    pub(crate) fn note_death(
        &self,
        history: &mut History,
        offset: Offset,
        (reason, at): (DeathReason, WallTime),
        in_order: bool,
    ) {
        history.add((self.id, &self.name), reason, at, in_order);
        if let Some(death) = history.deaths.last_mut().filter(|_| self.is_group()) {
            death.offset = Some(offset);
        }
    }

    /// How many of `max` messages from `first` can share a grant. One that has a group-specific history or replacement needs its own grant.
    pub(crate) fn in_one_grant(&self, first: Offset, max: u32) -> u32 {
        let cursor = self.group.cursor.as_ref();
        let next = cursor.and_then(|cursor| cursor.histories.first_in(first..));
        let corrected = self.next_correction(first).map(|(at, _)| at);
        let next = next.map(|(at, _)| *at).into_iter().chain(corrected).min();
        next.map_or(max, |at| saturating_u32(at.0 - first.0).clamp(1, max))
    }

    /// The original offset in this group of the dead letter at `letter_at` in `from`, if it can be redelivered there: the stream still retains
    /// the message, it has not expired, and the group is done with that offset.
    pub(crate) fn old_place(
        &self,
        from: &Self,
        letter_at: Offset,
        context: &ApplyContext,
    ) -> Option<Offset> {
        let store = &context.messages;
        let (at, stream) = (
            from.history(store, letter_at)?.deaths.last()?.offset?,
            &store[self.source],
        );
        let (letter, kept) = (from.message(store, letter_at)?, stream.get(at)?);
        let key = from.key_of(store, letter_at);
        // Check that the dead letter is this message or a correction of it: a recreated stream has different messages at the same offsets.
        let is_its_correction = context.has(GROUP_REPAIRS)
            && letter.id > kept.id
            && letter.published_at == kept.published_at
            && key == self.key_or(store, at, key);
        let is_free = (stream.first_offset..self.group.cursor_row()?.position).contains(&at)
            && !self.group.contains(at)
            && (kept.id == letter.id || is_its_correction)
            && stream
                .expires_at(at)
                .is_none_or(|expiry| expiry > context.wall_now);
        is_free.then_some(at)
    }
}
