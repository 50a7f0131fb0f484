//! Indexes of the consumer groups that a stream must wake or clean up. A group that is in no index causes no work.
//!
//! The indexes are derived from the rows, so a restored state does the same work in the same entries. That work is in `delivery/readers.rs`.

use alloc::collections::BTreeSet;

use crate::data::id::{Offset, QueueId};
use crate::group::cursor::ReaderIndexEntry;
use crate::messages::Messages;
use crate::messages::store::Source;
use crate::state::State;

/// The groups of one stream, which has at least one. [`ReaderIndexEntry`] explains the indexes.
#[derive(Default)]
pub(crate) struct Readers {
    /// The groups that wait for new messages, longest-waiting first.
    pub(crate) waiting: BTreeSet<(Offset, QueueId)>,
    pub(crate) exceptions: BTreeSet<(Offset, QueueId)>,
    pub(crate) seeking: BTreeSet<QueueId>,
}

impl Readers {
    /// The waiting groups for which the stream now has messages.
    pub(crate) fn to_wake(&self, stream: &Messages) -> impl Iterator<Item = QueueId> {
        let behind = self.waiting.range(..(stream.readable_end(), QueueId(0)));
        behind.map(|(_, id)| *id)
    }

    /// The next group to clean up: one with an unfinished seek, or with unfinished messages that retention has removed.
    pub(crate) fn to_sweep(&self, stream: &Messages) -> Option<QueueId> {
        let first = self.exceptions.first();
        let cut = first.filter(|(at, _)| *at < stream.first_offset);
        self.seeking.first().or(cut.map(|(_, id)| id)).copied()
    }

    pub(crate) fn has_work(&self, stream: &Messages) -> bool {
        self.to_sweep(stream).is_some() || self.to_wake(stream).next().is_some()
    }

    fn relist(&mut self, id: QueueId, before: ReaderIndexEntry, now: ReaderIndexEntry) {
        let relist = |index: &mut BTreeSet<_>, before: Option<Offset>, now: Option<Offset>| {
            if before != now {
                if let Some(before) = before {
                    index.remove(&(before, id));
                }
                index.extend(now.map(|now| (now, id)));
            }
        };
        relist(&mut self.waiting, before.waits_at, now.waits_at);
        relist(&mut self.exceptions, before.exception, now.exception);
        match now.seeks {
            true => self.seeking.insert(id),
            false => self.seeking.remove(&id),
        };
    }
}

impl State {
    /// Updates a consumer group's entries in its stream's indexes. Does nothing if `id` is not a group.
    pub(crate) fn list_group(&mut self, id: QueueId) {
        let Some(queue) = self.queues.get_mut(&id) else {
            return;
        };
        if let Some(now) = queue.needs()
            && let Some(cursor) = queue.group.cursor.as_deref_mut()
            && now != cursor.listed
            && let Some(readers) = self.readers.get_mut(&cursor.row.stream)
        {
            readers.relist(id, core::mem::replace(&mut cursor.listed, now), now);
            if readers.has_work(&self.context.messages[queue.source]) {
                self.context.changed_streams.insert(cursor.row.stream);
            }
        }
    }

    /// Counts a new consumer group of the stream whose messages are in `kept`. Does not index the group yet.
    pub(crate) fn count_group(&mut self, kept: Source) {
        let kept = &mut self.context.messages[kept];
        if let Some(stream) = &mut kept.stream {
            stream.groups += 1;
            self.group_count += 1;
            self.readers.entry(kept.owner).or_default();
        }
    }

    /// Removes a deleted consumer group from its stream's indexes and from the group counts.
    pub(crate) fn unlist_group(&mut self, kept: Source, id: QueueId, listed: ReaderIndexEntry) {
        let kept = &mut self.context.messages[kept];
        if let (Some(readers), Some(stream)) = (self.readers.get_mut(&kept.owner), &mut kept.stream)
        {
            readers.relist(id, listed, ReaderIndexEntry::default());
            stream.groups -= 1;
            self.group_count -= 1;
            if stream.groups == 0 {
                self.readers.remove(&kept.owner);
            }
        }
    }

    /// A stream's group indexes and its retained messages, or `None` if the stream has no group.
    pub(crate) fn readers_of(&self, stream: QueueId) -> Option<(&Readers, &Messages)> {
        let kept = self.queues.get(&stream)?.kept?;
        Some((self.readers.get(&stream)?, &self.context.messages[kept]))
    }

    /// The lowest delivered offset that any group of the stream still tracks. Messages from there on must not be freed, even past retention.
    pub(crate) fn needed_from(&self, stream: QueueId) -> Option<Offset> {
        let (first, _) = self.readers.get(&stream)?.exceptions.first()?;
        Some(*first)
    }
}
