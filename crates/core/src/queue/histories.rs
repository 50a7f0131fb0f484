//! The histories of a queue's dead letters.
//!
//! A group of a stream shares its messages with other groups, so what happens to one of them in this group is kept apart. The dead
//! letters that came to the stream are delivered with their histories, but they are no dead letters of a group.

use crate::collections::tracked::Tracked;
use crate::context::ApplyContext;
use crate::data::history::{DeathReason, History};
use crate::data::id::{Offset, WallTime, saturating_u32};
use crate::data::version::GROUP_REPAIRS;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

impl Queue {
    /// The histories that belong to this queue or group itself.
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

    /// What a message went through, if it ever was a dead letter.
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

    /// How many of `max` neighbours of one run go in one grant: a message with a history or a correction of this group goes by itself.
    pub(crate) fn in_one_grant(&self, first: Offset, max: u32) -> u32 {
        let cursor = self.group.cursor.as_ref();
        let next = cursor.and_then(|cursor| cursor.histories.first_in(first..));
        let corrected = self.next_correction(first).map(|(at, _)| at);
        let next = next.map(|(at, _)| *at).into_iter().chain(corrected).min();
        next.map_or(max, |at| saturating_u32(at.0 - first.0).clamp(1, max))
    }

    /// The old place in this group of a dead letter that `from` has, if it can be ready there again: the stream keeps the message, it has not
    /// expired, and the group is done with it.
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
        // A stream that was created again has other messages at the same offsets.
        let is_its_correction = context.has(GROUP_REPAIRS)
            && letter.id > kept.id
            && letter.published_at == kept.published_at
            && from.key_of(store, letter_at) == self.key_of(store, at);
        let is_free = (stream.first_offset..self.group.cursor_row()?.position).contains(&at)
            && !self.group.contains(at)
            && (kept.id == letter.id || is_its_correction)
            && stream
                .expires_at(at)
                .is_none_or(|expiry| expiry > context.wall_now);
        is_free.then_some(at)
    }
}
