//! One queue: its name, settings and counters, the [`Messages`] in it, and who gets them, its
//! [`ConsumerGroup`]. Here is what concerns both.

pub(crate) mod capacity;
pub(crate) mod credit;
pub(crate) mod ending;
pub(crate) mod expiry;
pub(crate) mod grant;
pub(crate) mod held_bytes;
pub(crate) mod peek;
pub(crate) mod purge;
pub(crate) mod rate;
pub(crate) mod retry;
mod rows;

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::data::id::{LeaseTime, Offset, QueueId, WallTime};
use crate::data::limits::PRIORITY_DEFAULT;
use crate::data::row::{Counters, LeaseRow, ParkedRow, QueueRow, RowKey, Run};
use crate::data::settings::QueueSettings;
use crate::data::version::PRIORITIES;
use crate::data::view::QueueView;
use crate::group::ConsumerGroup;
use crate::messages::Messages;
use crate::messages::runs::EntryPart;
use crate::queue::ending::Ending;

/// What is special about messages that come to a queue.
pub(crate) struct Arrival {
    pub(crate) priority: u8,
    /// When they are ready; none: at once.
    pub(crate) ready_at: Option<WallTime>,
    /// When they expire, if they do.
    pub(crate) expires_at: Option<WallTime>,
}

/// See the top of the file.
pub(crate) struct Queue {
    pub(crate) id: QueueId,
    pub(crate) namespace: Box<str>,
    pub(crate) name: Box<str>,
    pub(crate) revision: u64,
    pub(crate) settings: QueueSettings,
    pub(crate) counters: Counters,
    pub(crate) created_at: Option<WallTime>,
    pub(crate) messages: Messages,
    pub(crate) group: ConsumerGroup,
    /// How it ends by itself, if it does.
    pub(crate) ending: Option<Box<Ending>>,
    /// Its row was there at the last drain.
    pub(crate) stored: bool,
}

impl Queue {
    pub(crate) fn new(id: QueueId, row: QueueRow) -> Self {
        Self {
            id,
            messages: Messages::new(row.next_offset),
            group: ConsumerGroup::new(id, &row),
            ending: Ending::of(&row),
            namespace: row.namespace.into(),
            name: row.name.into(),
            revision: row.revision,
            settings: row.settings,
            counters: row.counters,
            created_at: row.created_at,
            stored: false,
        }
    }

    pub(crate) fn view(&self, now: LeaseTime) -> QueueView<'_> {
        let (messages, group) = (&self.messages, &self.group);
        let oldest = group.ready.at_or_after(Offset(0));
        let oldest = oldest.and_then(|(first, _)| messages.get(first));
        QueueView {
            id: self.id,
            revision: self.revision,
            namespace: &self.namespace,
            name: &self.name,
            settings: &self.settings,
            counters: &self.counters,
            ready: group.ready.len(),
            delayed: group.waiting(),
            in_flight: group.in_flight,
            parked: group.parked.len(),
            bytes: u64::try_from(messages.bytes).unwrap_or(u64::MAX),
            consumers: group.sessions.len() as u64,
            active: group.active.as_deref().copied(),
            next_offset: messages.next_offset,
            created_at: self.created_at,
            oldest_ready: oldest.map(|message| message.published_at),
            receivable: self.is_receivable(now),
            exclusive: self.exclusive().is_some(),
            unused_at: self.unused_at(),
        }
    }

    /// Conservation: what arrived is in the queue or left by a counted door.
    pub(crate) fn is_conserved(&self) -> bool {
        let c = &self.counters;
        let doors = [
            c.acknowledged,
            c.dead_lettered_out,
            c.expired,
            c.dropped,
            c.purged,
            c.moved,
            self.group.messages(),
        ];
        let left = doors.iter().try_fold(0_u64, |sum, n| sum.checked_add(*n));
        let came = c.published.checked_add(c.dead_lettered_in);
        let came = came.and_then(|came| came.checked_add(c.redriven_in));
        came == Some(self.messages.next_offset.0) && came == left
    }

    /// Adds messages at the end, ready or waiting for their time.
    pub(crate) fn append(&mut self, run: Run, arrival: &Arrival, context: &mut ApplyContext) {
        let first = self.messages.next_offset;
        let count = u64::from(run.count);
        let priority = match context.has(PRIORITIES) {
            true => arrival.priority,
            false => PRIORITY_DEFAULT,
        };
        self.messages.append(run, priority, context);
        if let Some(at) = arrival.expires_at {
            let (expiries, times) = (&mut self.messages.expiries, &mut context.expiries);
            expiries.insert(first, count, at, self.id, times);
        }
        match arrival.ready_at {
            Some(at) => {
                let (scheduled, times) = (&mut self.group.scheduled, &mut context.scheduled);
                scheduled.insert(first, count, at, self.id, times);
            }
            None => self.make_ready(first, count, 0, context),
        }
    }

    /// Makes messages that are in no state ready at their old places, each among those of its priority. They are granted alone where
    /// they had as many deliveries as the queue shares.
    pub(crate) fn make_ready(
        &mut self,
        first: Offset,
        count: u64,
        deliveries: u32,
        context: &mut ApplyContext,
    ) {
        let alone = deliveries >= self.deliveries_shared(context);
        let ready = &mut self.group.ready;
        self.messages
            .each_priority(first, count, |priority, first, count| {
                ready.put(first, count, priority, alone);
            });
        self.group.became_ready = true;
        // Their time may have ended meanwhile.
        let (end, now) = (first.plus(count), context.wall_now);
        let (expiries, times) = (&mut self.messages.expiries, &mut context.expiries);
        expiries.look_again(first, end, now, self.id, times);
    }

    /// Ends leases as the consumer group does ([`ConsumerGroup::end_leases`]).
    pub(crate) fn end_leases(
        &mut self,
        start: Offset,
        from: Offset,
        count: u32,
        context: &mut ApplyContext,
    ) -> Option<LeaseRow> {
        self.note_use(context);
        let messages = &self.messages;
        let bytes = || messages.bytes_of(from, count);
        // With a single active consumer others may have waited for just that.
        self.group.became_ready |= self.settings.single_active_consumer;
        self.group.end_leases(start, from, count, &bytes, context)
    }

    /// Forgets messages that are in no state any more.
    pub(crate) fn forget(&mut self, first: Offset, count: u64, context: &mut ApplyContext) {
        let end = first.plus(count);
        self.messages.forget(self.id, first, end, context);
        self.group.returned.remove(first, end);
        if self.group.left.len() > 0 {
            self.group.left.remove(first, end);
        }
    }

    /// Takes back what others know of it, and tells them which of its rows are stored, for its deletion.
    pub(crate) fn dismantle(&self, context: &mut ApplyContext) {
        self.group.cancel(context);
        if let Some(unused_at) = self.unused_at() {
            context.ends.remove(&(unused_at, self.id));
        }
        self.messages
            .expiries
            .cancel(self.id, &mut context.expiries);
        self.group.each_live(|first, count| {
            let live = &mut context.live;
            let sub = |part: EntryPart| live.sub(&part);
            self.messages.runs.each_in(first, first.plus(count), sub);
        });
        if self.stored {
            context.gone.push(RowKey::Queue(self.id));
        }
        self.messages.stored_keys(self.id, &mut context.gone);
        self.group.stored_keys(&mut context.gone);
    }

    /// Keeps a message that is in no state now, granted to nobody.
    pub(crate) fn park(&mut self, offset: Offset, row: ParkedRow) {
        let bytes = self.messages.bytes_of(offset, 1);
        self.group.parked.insert(offset, row, bytes);
    }
}
