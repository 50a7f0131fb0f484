//! Loads the keys of record batches, and wakes the groups that wait for them. [`crate::command::LoadKeys`] has the rules.

use alloc::vec::Vec;

use super::State;
use crate::data::id::{KeyHash, Offset, QueueId};
use crate::data::partitions::KeyWait;

impl State {
    pub(crate) fn load_keys_of(
        &mut self,
        stream: QueueId,
        first: Offset,
        keys: &[Option<KeyHash>],
    ) {
        let kept = self.queues.get(&stream).and_then(|queue| queue.kept);
        if !kept.is_some_and(|kept| self.context.messages.load_keys(kept, first, keys)) {
            return;
        }
        if let Some((queue, _)) = self.change(stream) {
            queue.group.became_ready = true;
        }
        let waiting = self
            .readers
            .get(&stream)
            .into_iter()
            .flat_map(|readers| &readers.waiting);
        for id in waiting.map(|(_, id)| *id).collect::<Vec<_>>() {
            // The groups are only marked here, since an entry wakes a bounded number.
            if let Some(queue) = self.queues.get_mut(&id)
                && queue
                    .group
                    .cursor_row()
                    .is_some_and(|cursor| cursor.key_wait == KeyWait::Waiting)
                && !queue.waits_for_keys(&self.context.messages)
            {
                queue.set_key_wait(KeyWait::Loaded);
                self.context.dirty.insert(id);
                self.list_group(id);
            }
        }
    }

    /// Loads the key of a dead letter that is about to return to its offset, if `target` is a group.
    pub(crate) fn load_key_of_letter(&mut self, target: QueueId, at: Offset, key: Option<KeyHash>) {
        if let Some(cursor) = self
            .queues
            .get(&target)
            .and_then(|queue| queue.group.cursor_row())
        {
            self.load_keys_of(cursor.stream, at, &[key]);
        }
    }

    /// Whether any group of a stream has one of the kept messages `first..end` before its position.
    pub(crate) fn has_exception_in(&self, stream: QueueId, first: Offset, end: Offset) -> bool {
        let readers = self.readers.get(&stream).into_iter();
        let groups = readers.flat_map(|readers| readers.exceptions.range(..(end, QueueId(0))));
        let mut next =
            groups.filter_map(|(_, id)| self.queues.get(id)?.group.exception_at_or_after(first));
        next.any(|(at, _)| at < end)
    }
}
