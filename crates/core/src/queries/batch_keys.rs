//! What the leader should load and unload of the keys of record batches. No outcome depends on these answers.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::runs::MessageRun;
use crate::command::UnloadKeys;
use crate::data::id::{Offset, QueueId, saturating_u32};
use crate::data::limits::{KEY_BLOCK, KEYS_AHEAD, KEYS_AHEAD_BYTES};
use crate::queue::Queue;
use crate::state::State;

/// How many blocks one call of [`State::keys_to_unload`] looks at.
const BLOCKS_PER_CALL: usize = 64;

impl State {
    /// The streams whose groups may need more keys because of the last entry.
    #[must_use]
    pub fn streams_wanting_keys(&self) -> &[QueueId] {
        &self.context.wanting_keys
    }

    /// The streams that may have keys to load or unload.
    pub fn streams_with_batch_keys(&self) -> impl Iterator<Item = QueueId> {
        self.context.messages.with_batch_keys.iter().copied()
    }

    /// The messages whose keys a group of this stream needs soonest, within [`KEY_BLOCK`] offsets.
    #[must_use]
    pub fn keys_to_load(&self, stream: QueueId) -> Vec<MessageRun> {
        let (store, mut found) = (&self.context.messages, Vec::new());
        let needs = self.groups_of(stream).filter_map(|group| {
            let (from, unloaded) = (group.reads_from(store)?, group.next_unloaded(store)?);
            Some((unloaded.0 - from.0, from, unloaded))
        });
        let (Some(messages), Some((ahead, from, mut at))) = (self.kept_by(stream), needs.min())
        else {
            return found;
        };
        // The command has no key for the messages between the runs. So none of them may be one whose key could be unloaded before it is applied.
        let loaded = messages.batch_keys().loaded.at_or_after(at);
        let end = at
            .plus(KEY_BLOCK)
            .min(loaded.map_or(messages.next_offset, |(first, _)| first))
            .min(messages.readable_end());
        if messages.bytes_below(from.plus(ahead)) - messages.bytes_below(from) < KEYS_AHEAD_BYTES {
            while let Some(range) = messages.unloaded_in(at, end) {
                found.extend(self.runs(stream, range.start, range.end, usize::MAX));
                at = range.end;
            }
        }
        found
    }

    /// Blocks of loaded keys from an offset on that no group needs, and where the search goes on.
    #[must_use]
    pub fn keys_to_unload(
        &self,
        stream: QueueId,
        mut from: Offset,
    ) -> (Vec<UnloadKeys>, Option<Offset>) {
        let mut found = Vec::new();
        let Some(messages) = self
            .kept_by(stream)
            .filter(|messages| messages.batch_keys().loaded.len() > 0)
        else {
            return (found, None);
        };
        let positions: BTreeSet<Offset> = self
            .groups_of(stream)
            .filter_map(|group| group.reads_from(&self.context.messages))
            .collect();
        for _ in 0..BLOCKS_PER_CALL {
            let Some((first, _)) = messages
                .batch_keys()
                .loaded
                .at_or_after(from.max(messages.first_offset))
            else {
                return (found, None);
            };
            from = first.plus(KEY_BLOCK - first.0 % KEY_BLOCK);
            let within_reach = Offset(first.0.saturating_sub(KEYS_AHEAD + KEY_BLOCK))..from;
            if positions.range(within_reach).next().is_none()
                && !self.has_exception_in(stream, first, from)
            {
                found.push(UnloadKeys {
                    stream,
                    first,
                    count: saturating_u32(from.0 - first.0),
                });
            }
        }
        (found, Some(from))
    }

    pub(crate) fn groups_of(&self, stream: QueueId) -> impl Iterator<Item = &Queue> {
        let stream = self.queues.get(&stream).into_iter();
        let groups = stream
            .flat_map(|stream| self.named_groups(&stream.namespace, Some(&stream.name), None));
        groups.filter_map(|(_, id)| Some(&**self.queues.get(&id)?))
    }
}
