//! How a group waits for the keys of record batches. [`crate::command::LoadKeys`] has the rules.

use super::Queue;
use crate::data::id::{KeyHash, Offset, saturating_u32};
use crate::data::limits::KEYS_AHEAD;
use crate::data::partitions::KeyWait;
use crate::messages::store::MessageStore;

impl Queue {
    /// Whether this is a group that cannot go on until keys are loaded.
    #[inline]
    pub(crate) fn waits_for_keys(&self, store: &MessageStore) -> bool {
        self.group.cursor.as_deref().is_some_and(|cursor| {
            let (position, stream) = (cursor.row.position, &store[self.source]);
            let next = || self.next_stored(store, position);
            stream.batch_keys().unloaded.len() > 0
                && next() < stream.readable_end()
                && stream.is_unloaded(next())
                && self
                    .group
                    .ready
                    .next(false)
                    .is_none_or(|next| next.first >= position)
        })
    }

    pub(crate) fn set_key_wait(&mut self, wait: KeyWait) {
        if let Some(cursor) = &mut self.group.cursor {
            cursor.row.key_wait = wait;
        }
    }

    /// How many of `max` messages from `first` come before an unloaded key.
    pub(super) fn with_loaded_keys(&self, store: &MessageStore, first: Offset, max: u32) -> u32 {
        let unloaded = store[self.source].unloaded_in(first, first.plus(max.into()));
        unloaded.map_or(max, |range| saturating_u32(range.start.0 - first.0))
    }

    /// The key of the message at `at`, to which a dead letter with the key `of_letter` would return.
    pub(crate) fn key_or(
        &self,
        store: &MessageStore,
        at: Offset,
        of_letter: Option<KeyHash>,
    ) -> Option<KeyHash> {
        match store[self.source].is_unloaded(at) {
            true => of_letter,
            false => self.key_of(store, at),
        }
    }

    /// Where a group that leases goes on reading its stream; `None` for other queues.
    pub(crate) fn reads_from(&self, store: &MessageStore) -> Option<Offset> {
        let cursor = self
            .group
            .cursor_row()
            .filter(|cursor| !cursor.has_positions)?;
        Some(self.next_stored(store, cursor.seeking.unwrap_or(cursor.position)))
    }

    /// The first unloaded key that a group will soon need.
    pub(crate) fn next_unloaded(&self, store: &MessageStore) -> Option<Offset> {
        let from = self.reads_from(store)?;
        let stream = &store[self.source];
        let end = from.plus(KEYS_AHEAD).min(stream.readable_end());
        Some(stream.unloaded_in(from, end)?.start)
    }
}
