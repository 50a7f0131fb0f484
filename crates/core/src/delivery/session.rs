//! How a session loses its connection, and how it ends.

use core::ops::Range;

use crate::context::timer::Timer;
use crate::data::event::{Event, SessionEnd};
use crate::data::failure::FailureKind;
use crate::data::id::{Offset, Owner, QueueId, SessionId, saturating_u32};
use crate::data::limits;
use crate::data::row::LeaseRow;
use crate::data::version::SHORT_ENTRIES;
use crate::queue::failures::Cause;
use crate::state::State;

impl State {
    /// Emits a `LeasesLost` event, or extends the previous event if that covers the session's directly preceding offsets.
    pub(crate) fn tell_lost(
        &mut self,
        session: SessionId,
        owner: Owner,
        queue: QueueId,
        first_offset: Offset,
        count: u32,
    ) {
        if let Some(Event::LeasesLost {
            session: before,
            owner: its_owner,
            queue: its_queue,
            first_offset: its_first,
            count: its_count,
        }) = self.context.events.last_mut()
            && (*before, *its_owner, *its_queue) == (session, owner, queue)
            && its_first.plus(u64::from(*its_count)) == first_offset
            && let Some(total) = its_count.checked_add(count)
        {
            *its_count = total;
            return;
        }
        self.context.events.push(Event::LeasesLost {
            session,
            owner,
            queue,
            first_offset,
            count,
        });
    }

    /// Tells the session that held a lease range, if any, that the range has ended. `first` is its first offset.
    pub(crate) fn tell_holder_lost(&mut self, queue: QueueId, first: Offset, lease: &LeaseRow) {
        if let Some(holder) = lease.session
            && let Some(session) = self.context.sessions.get(&holder)
        {
            self.tell_lost(holder, session.row.owner, queue, first, lease.count);
        }
    }

    /// Marks a session as disconnected: stops deliveries to it, and starts its grace period.
    pub(crate) fn disconnect(&mut self, id: SessionId) {
        let Some(session) = self.context.sessions.get_mut(&id) else {
            return;
        };
        let until = match session.row.mode.bound {
            true => self.context.lease_now,
            false => self.context.lease_now.plus_ms(limits::SESSION_GRACE_MS),
        };
        session.row.grace_until = Some(until);
        let queue = session.row.queue;
        self.context.timers.insert((until, Timer::Grace(id)));
        if let Some((queue, context)) = self.change(queue) {
            queue.group.leave_line(id, context);
        }
    }

    /// Takes up to `max` messages from a session whose grace is over, as failed deliveries. Returns how many,
    /// and whether the session now holds nothing.
    pub(crate) fn expire_held(&mut self, id: SessionId, max: usize) -> (usize, bool) {
        let mut taken = 0;
        while let Some(session) = self.context.sessions.get(&id)
            && let Some(first) = session.leases.first().copied()
        {
            let (owner, queue) = (session.row.owner, session.row.queue);
            let left = max.saturating_sub(taken) as u64;
            if left == 0 {
                return (taken, false);
            }
            let lease = self.queues.get(&queue);
            let lease = lease.and_then(|queue| queue.group.leases.get(&first));
            let count = lease.map_or(0, |lease| u64::from(lease.count).min(left));
            let ended =
                self.take_from_ended(id, owner, queue, first..first.plus(count), left, false);
            if self.context.broken.is_some() {
                return (taken, false);
            }
            taken = taken.saturating_add(ended);
        }
        (taken, true)
    }

    /// Whether the client closed the session's last connection cleanly.
    pub(crate) fn left_in_order(&self, id: SessionId) -> bool {
        let session = self.context.sessions.get(&id);
        session.is_some_and(|session| session.row.left_in_order)
    }

    /// Fails the delivery of the session's oldest leased message, the only one that the consumer is assumed to have started.
    pub(crate) fn fail_first_held(&mut self, id: SessionId) {
        let Some(session) = self.context.sessions.get(&id) else {
            return;
        };
        let (owner, queue) = (session.row.owner, session.row.queue);
        if let Some(first) = self.first_held(id) {
            self.take_from_ended(id, owner, queue, first..first.plus(1), 1, false);
        }
    }

    /// The offset of the earliest-delivered message that the session still holds.
    pub(crate) fn first_held(&self, id: SessionId) -> Option<Offset> {
        let session = self.context.sessions.get(&id)?;
        let group = &self.queues.get(&session.row.queue)?.group;
        let leases = session.leases.iter();
        let leases =
            leases.filter_map(|first| Some((group.leases.get(first)?.first_fence, *first)));
        leases.min().map(|(_, first)| first)
    }

    /// Whether the session holds too many leases to release them in one step.
    pub(crate) fn ends_in_parts(&self, id: SessionId) -> bool {
        let session = self
            .context
            .sessions
            .get(&id)
            .filter(|_| self.has(SHORT_ENTRIES));
        session.is_some_and(|session| session.held > limits::DELETED_PER_COMMAND_MAX as u64)
    }

    /// Stops deliveries to a session that holds too much to end at once, and releases a part of its leases. The message `kept` stays
    /// leased; it must be the first of a lease range.
    pub(crate) fn give_back_part(&mut self, id: SessionId, kept: Option<Offset>) {
        let Some(session) = self.context.sessions.get(&id) else {
            return;
        };
        let (row, mut left) = (session.row.clone(), limits::DELETED_PER_COMMAND_MAX);
        let starts: alloc::vec::Vec<Offset> =
            session.leases.iter().copied().take(left + 1).collect();
        if let Some((queue, context)) = self.change(row.queue) {
            queue.set_prefetch(id, 0, row.prefetch_bytes, context);
        }
        for start in starts {
            let Some((queue, _)) = self.change(row.queue) else {
                return;
            };
            let skip = u32::from(kept == Some(start));
            let count = queue
                .group
                .leases
                .get(&start)
                .map_or(0, |lease| lease.count - skip);
            let (first, count) = (
                start.plus(skip.into()),
                count.min(saturating_u32(left as u64)),
            );
            let range = first..first.plus(count.into());
            let ended = self.take_from_ended(id, row.owner, row.queue, range, left as u64, true);
            left = left.saturating_sub(ended);
        }
    }

    /// Ends a session. With `release`, its leased messages return without penalty; otherwise their deliveries count as failed.
    pub(crate) fn end_session(&mut self, id: SessionId, why: SessionEnd, release: bool) {
        let there = self.context.sessions.get(&id);
        if let Some(row) = there.map(|session| session.row.clone())
            && let Some((queue, context)) = self.change(row.queue)
        {
            let group = &mut queue.group;
            let session = group.leave_line(id, context);
            if let Some(lapse) = session.and_then(|session| session.row.lapse) {
                group.lapsed.remove(&lapse.last_fence);
            }
            group.remove_session(id, &row);
            context.session_counts.remove(&queue.namespace, id, &row);
        }
        let Some(session) = self.context.sessions.remove(&id) else {
            return;
        };
        if let Some(until) = session.row.grace_until {
            self.context.timers.remove(&(until, Timer::Grace(id)));
        }
        let (owner, queue_id) = (session.row.owner, session.row.queue);
        // Snapshot the lease ranges before ending any: revoking the later leases of a key may split them.
        let queue = self.queues.get(&queue_id);
        let range = |first: &Offset| Some((*first, queue?.group.leases.get(first)?.count));
        let ranges: alloc::vec::Vec<_> = session.leases.iter().filter_map(range).collect();
        for (first, count) in ranges {
            let range = first..first.plus(count.into());
            self.take_from_ended(id, owner, queue_id, range, u64::MAX, release);
        }
        if let Some((queue, context)) = self.change(queue_id) {
            if let Some(key) = session.row.mode.key {
                queue.promote_next(key, context);
            }
            queue.note_departure(session.row.mode, context);
        }
        self.context.events.push(Event::SessionEnded {
            session: id,
            owner,
            why,
        });
    }

    /// Ends the remaining leases in `range`, and the later leases of their keys, until `enough` have ended. Returns how many ended.
    fn take_from_ended(
        &mut self,
        session: SessionId,
        owner: Owner,
        id: QueueId,
        range: Range<Offset>,
        enough: u64,
        release: bool,
    ) -> usize {
        let (mut at, mut ended) = (range.start, 0);
        while (ended as u64) < enough
            && let Some(next) = self.recall_for(id, at, range.end, Some(owner))
            && let Some((queue, context)) = self.change(id)
            && let Some(lease) = queue.end_leases(next.start, next.first, next.count, context)
        {
            if release {
                queue.take_back(next.first, &lease, 0, context);
            } else {
                let expired = &mut queue.counters.leases_expired;
                *expired = expired.saturating_add(u64::from(next.count));
            }
            self.tell_lost(session, owner, id, next.first, next.count);
            if !release {
                let cause = Cause::silent(FailureKind::ConsumerLost);
                self.fail(id, next.first, &lease, None, cause);
            }
            (at, ended) = (next.end(), ended + next.with_recalled());
        }
        ended
    }
}
