//! Reads lists, streams and the messages of named consumers by their places. The terms are those of [`crate::command::Push`] and
//! [`crate::command::AsConsumer`]. A missing queue, or one of another kind, has nothing to show.

use alloc::vec::Vec;
use core::iter::successors;
use core::ops::RangeInclusive;

use crate::data::id::{LeaseTime, Offset, QueueId, SessionId};
use crate::data::places::{End, Located, TimedOffset, places_among};
use crate::data::row::Named;
use crate::state::State;

/// A named consumer of a group.
#[derive(Clone, Copy, Debug)]
pub struct NamedView<'a> {
    /// Its session.
    pub session: SessionId,
    /// Its name, and when it was last seen.
    pub named: &'a Named,
    /// How many messages it has leased.
    pub held: u64,
}

/// A message that a named consumer has leased.
#[derive(Clone, Copy, Debug)]
pub struct PendingView<'a> {
    /// Its time and offset.
    pub at: TimedOffset,
    /// The consumer's name.
    pub consumer: &'a str,
    /// When it was last delivered or claimed.
    pub granted_at: LeaseTime,
    /// How often it was delivered.
    pub delivery_count: u32,
}

impl State {
    /// The first `max` elements of a work queue at the places `start..=stop`, from left to right.
    #[must_use]
    pub fn elements(&self, queue: QueueId, start: i64, stop: i64, max: usize) -> Vec<Located> {
        let Some(queue) = self.queues.get(&queue).filter(|q| q.is_work_queue()) else {
            return Vec::new();
        };
        let offsets = queue.offsets_at(places_among(queue.group.ready.len(), start, stop));
        let found = queue.elements(&offsets, End::Left, max, &self.context.messages);
        found.into_iter().map(|(_, element)| element).collect()
    }

    /// The first `max` elements of a work queue as seen from one end, each with the end at which it arrived. `after` is that end and the offset
    /// of the last element of the page before. Unlike places, these do not move between calls.
    #[must_use]
    pub fn elements_from(
        &self,
        queue: QueueId,
        end: End,
        after: Option<(End, Offset)>,
        max: usize,
    ) -> Vec<(End, Located)> {
        let Some(queue) = self.queues.get(&queue).filter(|q| q.is_work_queue()) else {
            return Vec::new();
        };
        queue.elements_from(end, after, max, &self.context.messages)
    }

    /// The first `max` messages of a stream within `range`, or with `is_reversed` the last ones, the newest first. None is deleted.
    #[must_use]
    pub fn stream_range(
        &self,
        stream: QueueId,
        range: RangeInclusive<TimedOffset>,
        is_reversed: bool,
        max: usize,
    ) -> Vec<Located> {
        let Some(kept) = self.queues.get(&stream).and_then(|queue| queue.kept) else {
            return Vec::new();
        };
        let kept = &self.context.messages[kept];
        let after = range.end().next();
        let end = after.map_or(kept.readable_end(), |after| kept.offset_from(after));
        kept.undeleted(kept.offset_from(*range.start())..end, is_reversed, max)
    }

    /// The time and offset of the message before `end`, even if it is deleted or cut; `None` if no message ever was there. A cut message may get
    /// the time of a later one. `queue` is a stream or one of its groups.
    #[must_use]
    pub fn timed_offset_before(&self, queue: QueueId, end: Offset) -> Option<TimedOffset> {
        let queue = self.queues.get(&queue)?;
        self.context.messages[queue.kept.unwrap_or(queue.source)].timed_offset_before(end)
    }

    /// The named consumers of a group, ordered by name.
    pub fn named_consumers(&self, group: QueueId) -> impl Iterator<Item = NamedView<'_>> {
        let cursor = self.queues.get(&group);
        let cursor = cursor.and_then(|queue| queue.group.cursor.as_deref());
        let sessions = cursor.into_iter().flat_map(|cursor| cursor.named.values());
        sessions.filter_map(|session| self.named_view(*session))
    }

    /// The consumer of a group that has this name.
    #[must_use]
    pub fn named_consumer(&self, group: QueueId, name: &str) -> Option<NamedView<'_>> {
        self.named_view(self.queues.get(&group)?.group.named(name)?)
    }

    /// The named consumer that a session is, if it is one.
    #[must_use]
    pub fn named_view(&self, session: SessionId) -> Option<NamedView<'_>> {
        let found = self.context.sessions.get(&session)?;
        Some(NamedView {
            session,
            named: found.row.named.as_ref()?,
            held: found.held,
        })
    }

    /// The pending messages of a group at or after `from`, by offset: those of one named consumer, or of all.
    pub fn pending(
        &self,
        group: QueueId,
        consumer: Option<SessionId>,
        from: TimedOffset,
    ) -> impl Iterator<Item = PendingView<'_>> {
        let (context, group) = (&self.context, self.queues.get(&group));
        group.into_iter().flat_map(move |queue| {
            let leased = queue.leased_from(consumer, from, context);
            leased.filter_map(move |(offset, lease)| {
                Some(PendingView {
                    consumer: &queue.pending_for(&lease, context)?.name,
                    at: context.messages[queue.source].locate(offset)?.at,
                    granted_at: lease.granted_at,
                    delivery_count: lease.delivery_count,
                })
            })
        })
    }

    /// The newest pending message of a group.
    #[must_use]
    pub fn last_pending(&self, group: QueueId) -> Option<TimedOffset> {
        let (context, queue) = (&self.context, self.queues.get(&group)?);
        let all = &queue.group.leases;
        let mut leases = successors(all.last_in(..), |(first, _)| all.last_in(..**first));
        let (first, lease) =
            leases.find(|(_, lease)| queue.pending_for(lease, context).is_some())?;
        let last = first.plus(u64::from(lease.count) - 1);
        Some(context.messages[queue.source].locate(last)?.at)
    }

    /// Whether a stream has deleted the message at this offset. `queue` is a stream or one of its groups.
    #[must_use]
    pub fn is_deleted(&self, queue: QueueId, at: Offset) -> bool {
        let source = self.queues.get(&queue).map(|q| q.kept.unwrap_or(q.source));
        source.is_some_and(|source| self.context.messages[source].is_deleted(at))
    }
}
