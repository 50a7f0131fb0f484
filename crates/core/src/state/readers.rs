//! Indexes of the groups that a stream must wake or sweep. A group that is in no index causes no work.
//!
//! All of this follows from the rows, so a restored state does the same work in the same entries. `delivery/readers.rs` does it.

use alloc::collections::BTreeSet;

use crate::data::id::{Offset, QueueId};
use crate::group::cursor::ReaderIndexEntry;
use crate::messages::Messages;
use crate::messages::store::Source;
use crate::state::State;

/// The groups of one stream, which has at least one. [`ReaderIndexEntry`] explains the indexes.
#[derive(Default)]
pub(crate) struct Readers {
    /// The group that has waited longest comes first.
    pub(crate) waiting: BTreeSet<(Offset, QueueId)>,
    pub(crate) exceptions: BTreeSet<(Offset, QueueId)>,
    pub(crate) seeking: BTreeSet<QueueId>,
}

impl Readers {
    /// The groups that wait for messages which the stream has.
    pub(crate) fn to_wake(&self, stream: &Messages) -> impl Iterator<Item = QueueId> {
        let behind = self.waiting.range(..(stream.next_offset, QueueId(0)));
        behind.map(|(_, id)| *id)
    }

    /// The next group that has a seek to finish, or exceptions that are cut.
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
    /// Puts a group that may have changed into the indexes of its stream. Nothing happens for another queue.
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

    /// A stream has one group more, which is in no index yet.
    pub(crate) fn count_group(&mut self, kept: Source) {
        let kept = &mut self.context.messages[kept];
        if let Some(stream) = &mut kept.stream {
            stream.groups += 1;
            self.group_count += 1;
            self.readers.entry(kept.owner).or_default();
        }
    }

    /// A group is gone.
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

    /// The groups of a stream and what it keeps; none if it has no group.
    pub(crate) fn readers_of(&self, stream: QueueId) -> Option<(&Readers, &Messages)> {
        let kept = self.queues.get(&stream)?.kept?;
        Some((self.readers.get(&stream)?, &self.context.messages[kept]))
    }

    /// The lowest offset of an unswept exception in any group of a stream. Messages from there on must stay, even if they are cut.
    pub(crate) fn needed_from(&self, stream: QueueId) -> Option<Offset> {
        let (first, _) = self.readers.get(&stream)?.exceptions.first()?;
        Some(*first)
    }
}
