//! The delivery state of a queue: its consumers, and the state of each message. Each message is in exactly one of `ready`, `leases`,
//! `delayed`, `scheduled` and `parked`; while it moves from one to another it is *in no state*. A group knows a message only by its offset;
//! *neighbours* are messages with consecutive offsets.
//!
//! The methods here move messages; commands (`apply`) and `timers` decide when. `ready` picks the next message.
//! `line`, `turns` and `single_active` pick the next consumer. `lease` begins and ends leases. `settled` and `attempts`
//! remember answers for clients that retry. `failed` records how often and why messages failed. `cursor` has a group's
//! position in its stream. `keys` orders the messages of each key.

mod aside;
pub(crate) mod attempts;
pub(crate) mod cursor;
pub(crate) mod failed;
pub(crate) mod keys;
pub(crate) mod lease;
pub(crate) mod line;
pub(crate) mod parked;
pub(crate) mod ready;
mod rows;
mod sessions;
pub(crate) mod settled;
pub(crate) mod single_active;
pub(crate) mod turns;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::collections::deadlines::Deadlines;
use crate::collections::on_demand::OnDemand;
use crate::collections::spans::Spans;
use crate::collections::tracked::Tracked;
use crate::context::ApplyContext;
use crate::context::timer::{Cleanup, Timer};
use crate::data::id::{Fence, LeaseTime, Offset, QueueId, SessionId};
use crate::data::row::{Allowance, AttemptRow, Lapse, LeaseRow, QueueRow};
use crate::group::cursor::Cursor;
use crate::group::failed::Failed;
use crate::group::keys::Keys;
use crate::group::line::LinePosition;
use crate::group::parked::Parked;
use crate::group::ready::Ready;

/// The delivery state of one queue: its consumers, and the state of each message.
#[derive(Default)]
pub(crate) struct ConsumerGroup {
    /// The queue that the group belongs to.
    pub(crate) queue: QueueId,
    pub(crate) next_fence: Fence,
    pub(crate) next_turn: u64,
    pub(crate) next_attempt: u64,
    pub(crate) ready: Ready,
    pub(crate) keys: OnDemand<Keys>,
    /// The group's cursor, if it reads a stream.
    pub(crate) cursor: Option<Box<Cursor>>,
    pub(crate) leases: Tracked<Offset, LeaseRow>,
    /// The number of leased messages.
    pub(crate) in_flight: u64,
    /// The delivery counts of messages that were delivered before and are not in flight.
    /// From version 4 on, a message whose deliveries were all released is here with 0.
    pub(crate) returned: OnDemand<Spans<u32>>,
    /// The last lease of each message that is no longer in flight, stored as fence minus offset. Used to recognise late settlements.
    pub(crate) left: OnDemand<Spans<u64>>,
    /// Messages that wait for a retry.
    pub(crate) delayed: OnDemand<Spans<LeaseTime>>,
    /// Messages that were published with a delay, which is not over.
    pub(crate) scheduled: Deadlines,
    pub(crate) parked: OnDemand<Parked>,
    /// The failed deliveries of messages in any state.
    pub(crate) failed: OnDemand<Failed>,
    /// Settled messages that are remembered, by bucket of lease time: see `settled`.
    pub(crate) settled: OnDemand<BTreeMap<u64, Spans<u64>>>,
    pub(crate) attempts: Tracked<u64, AttemptRow>,
    pub(crate) attempts_by_id: OnDemand<BTreeMap<Vec<u8>, u64>>,
    /// The consumers that can take messages, in the order in which they are served.
    pub(crate) line: OnDemand<BTreeMap<LinePosition, SessionId>>,
    /// Whether the next delivery turn goes to messages that must be delivered alone, rather than to ordinary ones: see `turns`.
    pub(crate) alone_next: bool,
    /// The consumer reserved for a message that must be delivered alone. Boxed, like the next two fields, because few queues have one.
    pub(crate) kept_free: Option<Box<KeptFree>>,
    /// Deliveries that the queue's rate allows: see `queue/rate.rs`.
    pub(crate) allowance: Option<Box<Allowance>>,
    /// The active consumer, in a queue with a single active consumer.
    pub(crate) active: Option<Box<SessionId>>,
    /// Consumers that let leases expire and have not settled or extended any since, keyed by the fence of their last expired lease.
    pub(crate) lapsed: OnDemand<BTreeMap<Fence, (SessionId, Lapse)>>,
    /// All sessions, including the passive ones.
    pub(crate) sessions: OnDemand<BTreeSet<SessionId>>,
    /// The number of sessions that are not passive.
    pub(crate) consumers: u32,
    /// Whether the only consumer admits no others.
    pub(crate) has_sole: bool,
    /// Whether messages became available during the current entry.
    pub(crate) became_ready: bool,
    /// The number of messages delivered to consumers during the current entry.
    pub(crate) handed_out: u32,
    /// See [`QueueRow::is_handing_out`].
    pub(crate) is_handing_out: bool,
}

/// A reservation: the consumer gets no new messages, so that it becomes idle for a message that must be delivered alone. See `turns`.
#[derive(Clone, Copy)]
pub(crate) struct KeptFree {
    /// The reserved consumer, which still holds messages. `None` if the last reservation was abandoned before its consumer became idle.
    pub(crate) consumer: Option<SessionId>,
    /// When the reservation times out, or when it was abandoned.
    pub(crate) until: LeaseTime,
}

impl ConsumerGroup {
    pub(crate) fn new(queue: QueueId, row: &QueueRow) -> Self {
        Self {
            queue,
            next_fence: row.next_fence,
            next_turn: row.next_turn,
            next_attempt: row.next_attempt,
            alone_next: row.alone_next,
            is_handing_out: row.is_handing_out,
            kept_free: row.kept_free_until.map(|until| {
                let consumer = None;
                Box::new(KeptFree { consumer, until })
            }),
            allowance: row.allowance.map(Box::new),
            active: row.active.map(Box::new),
            cursor: row.cursor.map(|row| Box::new(Cursor::new(row))),
            ..Self::default()
        }
    }

    /// The number of messages in all states together.
    pub(crate) fn messages(&self) -> u64 {
        self.ready
            .len()
            .saturating_add(self.in_flight)
            .saturating_add(self.waiting())
            .saturating_add(self.parked.len())
    }

    /// How many messages will become ready by themselves later.
    pub(crate) fn waiting(&self) -> u64 {
        self.delayed.len().saturating_add(self.scheduled.len())
    }

    /// Delays messages, already removed from their previous state, until `due`. Each span has one timer, keyed by its first offset.
    pub(crate) fn delay(
        &mut self,
        first: Offset,
        count: u64,
        due: LeaseTime,
        context: &mut ApplyContext,
    ) {
        let end = first.plus(count);
        if self.delayed.begins_at(end, due) {
            context.timers.remove(&(due, Timer::Delay(self.queue, end)));
        }
        if self.delayed.ends_before(first, due).is_none() {
            context
                .timers
                .insert((due, Timer::Delay(self.queue, first)));
        }
        self.delayed.insert(first, count, due);
    }

    /// Removes up to `max` messages from the front of the delayed span that begins at `first`, and returns how many; `None` if there is
    /// no such span. The caller must give them a new state.
    pub(crate) fn end_delay(
        &mut self,
        first: Offset,
        max: u64,
        context: &mut ApplyContext,
    ) -> Option<u64> {
        let span = self.delayed.begins(first)?;
        let count = span.count.min(max);
        self.end_part_of_delay(first, count, span.value, context);
        Some(count)
    }

    /// Removes up to `max` consecutive messages, starting at `at`, from the ready, delayed, scheduled or parked set, and returns how many.
    /// The caller must give them a new state, or forget them.
    pub(crate) fn take_out(&mut self, at: Offset, max: u64, context: &mut ApplyContext) -> u64 {
        let here = |found: Option<(Offset, u64)>| match found {
            Some((first, count)) if first == at => count.min(max),
            _ => 0,
        };
        let ready = here(self.ready.at_or_after(at));
        if ready > 0 {
            self.ready.remove(at, at.plus(ready));
            return ready;
        }
        let delayed = self.delayed.at_or_after(at);
        let count = here(delayed.map(|(first, span)| (first, span.count)));
        if let Some((_, span)) = delayed.filter(|_| count > 0) {
            self.end_part_of_delay(at, count, span.value, context);
            return count;
        }
        let scheduled = self.scheduled.at_or_after(at);
        let count = here(scheduled.map(|(first, count, _)| (first, count)));
        if count > 0 {
            let times = &mut context.scheduled;
            self.scheduled.remove(at, at.plus(count), self.queue, times);
            return count;
        }
        u64::from(max > 0 && self.parked.remove(at).is_some())
    }

    /// Removes `count` messages, starting at `first`, from the delayed span that contains them.
    fn end_part_of_delay(
        &mut self,
        first: Offset,
        count: u64,
        due: LeaseTime,
        context: &mut ApplyContext,
    ) {
        let end = first.plus(count);
        let timer = |at| (due, Timer::Delay(self.queue, at));
        // A span's timer is keyed by its first offset, so any remainder after `end` needs a new timer.
        context.timers.remove(&timer(first));
        if self.delayed.get(end) == Some(due) {
            context.timers.insert(timer(end));
        }
        self.delayed.remove(first, end);
    }

    /// Forgets the delivery counts, last leases and histories of `first..end`.
    pub(crate) fn forget(&mut self, first: Offset, end: Offset) {
        self.returned.remove(first, end);
        if self.left.len() > 0 {
            self.left.remove(first, end);
        }
        if let Some(cursor) = &mut self.cursor {
            while let Some(at) = cursor.histories.first_in(first..end).map(|(at, _)| *at) {
                cursor.histories.remove(&at);
            }
        }
    }

    /// Whether there is a message at this offset, in any state.
    pub(crate) fn contains(&self, at: Offset) -> bool {
        self.state_range(at).is_some_and(|(first, _)| first == at)
    }

    /// Whether a message of this group is not leased and never was.
    pub(crate) fn is_untouched(&self, at: Offset) -> bool {
        let was_leased = self.returned.get(at).is_some() || self.left.get(at).is_some();
        !was_leased && self.lease_of(at).is_none()
    }

    /// Visits all messages in any state, as ranges in no order.
    pub(crate) fn each_live(&self, mut each: impl FnMut(Offset, u64)) {
        for (_, first, count) in self.ready.iter() {
            each(first, count);
        }
        self.each_unready(&mut each);
        for offset in self.parked.offsets() {
            each(offset, 1);
        }
    }

    /// Visits the leased and delayed messages, as ranges in no order.
    pub(crate) fn each_unready(&self, mut each: impl FnMut(Offset, u64)) {
        for (first, lease) in self.leases.iter() {
            each(*first, u64::from(lease.count));
        }
        for (first, span) in self.delayed.iter() {
            each(first, span.count);
        }
        for (first, count) in self.scheduled.iter() {
            each(first, count);
        }
    }

    /// Visits each range that may contain a key's first message, for a restore: deliverable (including a group's unread messages), leased,
    /// waiting for a retry, or parked while blocking a key.
    pub(crate) fn each_begun(&self, mut each: impl FnMut(Offset, u64)) {
        for (first, count) in self.ready.grantable() {
            each(first, count);
        }
        for (first, lease) in self.leases.iter().filter(|(_, it)| !it.was_deferred) {
            each(*first, u64::from(lease.count));
        }
        for (first, span) in self.delayed.iter() {
            if span.value != LeaseTime::NEVER {
                each(first, span.count);
            }
        }
        for offset in self.parked.held.keys() {
            each(*offset, 1);
        }
    }

    /// Cancels the group's timers and cleanups and releases its reasons, when the queue is deleted.
    pub(crate) fn cancel(&self, context: &mut ApplyContext) {
        let queue = self.queue;
        for (first, lease) in self.leases.iter() {
            let timer = Timer::Lease(queue, *first);
            context.timers.remove(&(lease.deadline, timer));
        }
        for (first, span) in self.delayed.iter() {
            let timer = Timer::Delay(queue, first);
            context.timers.remove(&(span.value, timer));
        }
        if let Some(kept_free) = &self.kept_free {
            let timer = Timer::KeptFree(queue);
            context.timers.remove(&(kept_free.until, timer));
        }
        let allowance = self.allowance.as_deref();
        if let Some(until) = allowance.and_then(|allowance| allowance.until) {
            context.timers.remove(&(until, Timer::Allowance(queue)));
        }
        self.scheduled.cancel(queue, &mut context.scheduled);
        self.failed.cancel(&mut context.reasons);
        for bucket in self.settled.keys() {
            let due = crate::group::settled::forgotten_at(*bucket);
            let cleanup = Cleanup::Settled(queue, *bucket);
            context.cleanups.remove(&(due, cleanup));
        }
        for (number, attempt) in self.attempts.iter() {
            let due = crate::group::attempts::forgotten_at(attempt);
            let cleanup = Cleanup::Attempt(queue, *number);
            context.cleanups.remove(&(due, cleanup));
        }
    }

    /// Cancels the timer of the rate limit, because it has fired or the rate has changed.
    pub(crate) fn end_wait_for_allowance(&mut self, context: &mut ApplyContext) {
        let allowance = self.allowance.as_deref_mut();
        if let Some(until) = allowance.and_then(|allowance| allowance.until.take()) {
            let timer = Timer::Allowance(self.queue);
            context.timers.remove(&(until, timer));
        }
        self.became_ready = true;
    }

    /// The first range of consecutive messages in the same state at or after `at`, as (first offset, count).
    pub(crate) fn state_range(&self, at: Offset) -> Option<(Offset, u64)> {
        let leased = || {
            let (first, count) = self.leased_at_or_after(at)?;
            let end = first.plus(count);
            let first = first.max(at);
            Some((first, end.0.saturating_sub(first.0)))
        };
        let scheduled = self.scheduled.at_or_after(at);
        let scheduled = scheduled.map(|(first, count, _)| (first, count));
        let delayed = self.delayed.at_or_after(at);
        let delayed = delayed.map(|(first, span)| (first, span.count));
        let parked = self.parked.first_in(at..).map(|(offset, _)| (offset, 1));
        let found = [
            self.ready.at_or_after(at),
            leased(),
            delayed,
            scheduled,
            parked,
        ];
        found
            .into_iter()
            .flatten()
            .min_by_key(|(offset, _)| *offset)
    }
}
