//! One queue: its name, settings and counters, the source of its messages, and the [`ConsumerGroup`] that gets them.
//!
//! This folder joins `messages` and `group`, which do not know each other. It changes one queue at a time and knows no other.
//! Start here, then read `grant`, which leases messages.

pub(crate) mod capacity;
pub(crate) mod credit;
pub(crate) mod ending;
pub(crate) mod expiry;
pub(crate) mod failures;
pub(crate) mod grant;
pub(crate) mod held_bytes;
pub(crate) mod peek;
pub(crate) mod purge;
pub(crate) mod rate;
pub(crate) mod retry;
mod rows;

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::limits::PRIORITY_DEFAULT;
use crate::data::row::{Counters, LeaseRow, ParkedRow, QueueRow, RowKey, Run};
use crate::data::settings::QueueSettings;
use crate::data::trace::Happened;
use crate::data::version::PRIORITIES;
use crate::data::view::QueueView;
use crate::group::ConsumerGroup;
use crate::messages::store::{MessageStore, Source};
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
    /// The messages that it reads.
    pub(crate) source: Source,
    pub(crate) group: ConsumerGroup,
    /// How it ends by itself, if it does.
    pub(crate) ending: Option<Box<Ending>>,
    /// Its row was there at the last drain.
    pub(crate) stored: bool,
}

impl Queue {
    pub(crate) fn new(id: QueueId, row: QueueRow, source: Source) -> Self {
        Self {
            id,
            source,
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

    pub(crate) fn view<'a>(&'a self, context: &'a ApplyContext) -> QueueView<'a> {
        let (messages, group) = (&context.messages[self.source], &self.group);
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
            receivable: self.is_receivable(context.lease_now),
            exclusive: self.exclusive().is_some(),
            unused_at: self.unused_at(),
            failing: group.failed.failing(),
            first_failing: self.first_failing(context),
        }
    }

    /// Conservation: what arrived is in the queue or left by a counted door.
    pub(crate) fn is_conserved(&self, store: &MessageStore) -> bool {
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
        came == Some(store[self.source].next_offset.0) && came == left
    }

    /// Adds messages at the end, ready or waiting for their time.
    pub(crate) fn append(&mut self, run: Run, arrival: &Arrival, context: &mut ApplyContext) {
        let count = u64::from(run.count);
        let priority = match context.has(PRIORITIES) {
            true => arrival.priority,
            false => PRIORITY_DEFAULT,
        };
        let keeps_sizes = context.has(PRIORITIES);
        let first = context
            .messages
            .append(self.source, run, priority, keeps_sizes);
        if let Some(at) = arrival.expires_at {
            context.messages.set_expiry(self.source, first, count, at);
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
        context.messages[self.source].each_priority(first, count, |priority, first, count| {
            ready.put(first, count, priority, alone);
        });
        self.group.became_ready = true;
        let (end, now) = (first.plus(count), context.wall_now);
        context
            .messages
            .recheck_expiry(self.source, first, end, now);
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
        let source = self.source;
        let bytes = |context: &ApplyContext| context.messages[source].bytes_of(from, count);
        // With a single active consumer others may have waited for just that.
        self.group.became_ready |= self.settings.single_active_consumer;
        self.group.end_leases(start, from, count, &bytes, context)
    }

    /// Removes messages that are in no state any more: the group is done with them, and nobody else reads a work queue's.
    pub(crate) fn forget(&mut self, first: Offset, count: u64, context: &mut ApplyContext) {
        let end = first.plus(count);
        if let Err(reason) = context.messages.forget(self.source, first, end) {
            context.halt(reason);
        }
        self.group.forget(first, end);
        self.change_failures(first, end, context, |_| None);
    }

    /// Takes back what others know of it, and tells them which of its rows are stored, for its deletion.
    pub(crate) fn dismantle(&self, context: &mut ApplyContext) {
        self.group.cancel(context);
        if let Some(unused_at) = self.unused_at() {
            context.ends.remove(&(unused_at, self.id));
        }
        self.group.each_live(|first, count| {
            context
                .messages
                .release_bodies(self.source, first, first.plus(count));
        });
        if self.stored {
            context.gone.push(RowKey::Queue(self.id));
        }
        context.messages[self.source].stored_keys(&mut context.gone);
        context.messages.close(self.source);
        self.group.stored_keys(&mut context.gone);
    }

    /// Traces what becomes of a message that is still here.
    pub(crate) fn trace(&self, at: Offset, what: Happened, context: &mut ApplyContext) {
        if let Some(message) = context.messages[self.source].get(at) {
            context.trace_message(self.id, at, message.id, what);
        }
    }

    /// Keeps a message that is in no state now, granted to nobody.
    pub(crate) fn park(&mut self, store: &MessageStore, offset: Offset, row: ParkedRow) {
        let bytes = store[self.source].bytes_of(offset, 1);
        self.group.parked.insert(offset, row, bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::credit::Credit;
    use super::*;
    use crate::command::{Command, DeleteQueue};
    use crate::data::id::{LeaseTime, MessageId};
    use crate::data::row::{Row, RowKey};
    use crate::stories::script::*;

    /// No command makes such a reader yet. Groups of streams will be some.
    #[test]
    fn a_second_reader_of_the_same_messages_has_its_own_leases_and_no_copies() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 3));
        let id = script.queue("q").id;
        let mut rows = script.state.rows().into_iter();
        let Some((_, Row::Queue(row))) = rows.find(|(key, _)| *key == RowKey::Queue(id)) else {
            panic!("the queue has no row");
        };
        let live = script.state.live_in(0, u64::MAX, usize::MAX);
        let (owner, context) = script.state.change(id).unwrap();
        let mut reader = Queue::new(QueueId(99), *row, owner.source);
        reader.make_ready(Offset(0), 3, 0, context);

        let grant = |queue: &mut Queue, max, context: &mut ApplyContext| {
            let mut credit = Credit::of(queue.group.begin_receive(), max);
            queue
                .grant_front(&mut credit, LeaseTime(9), None, context)
                .unwrap()
        };
        let (of_owner, of_reader) = (grant(owner, 1, context), grant(&mut reader, 3, context));
        assert_eq!((of_owner.count, of_reader.count), (1, 3));
        assert_eq!((of_owner.queue, of_reader.queue), (id, QueueId(99)));
        assert_eq!(of_reader.body, of_owner.body);

        // The reader is done with all three, and the owner still gets the other two.
        reader.end_leases(Offset(0), Offset(0), 3, context).unwrap();
        reader.group.forget(Offset(0), Offset(3));
        assert_eq!((reader.group.messages(), owner.group.messages()), (0, 3));
        let rest = grant(owner, 3, context);
        assert_eq!((rest.first_message_id, rest.count), (MessageId(2), 2));
        assert_eq!(script.state.live_in(0, u64::MAX, usize::MAX), live);
    }

    #[test]
    fn a_queue_that_takes_the_slot_of_a_deleted_one_is_empty() {
        let mut script = Script::with_queues(&["old"]);
        script.run(publish("old", 3));
        script.run(Command::DeleteQueue(DeleteQueue {
            namespace: "default".into(),
            queue: "old".into(),
            if_empty: false,
        }));
        script.run(create("new", QueueSettings::default()));
        let new = script.queue("new");
        assert_eq!((new.bytes, new.next_offset), (0, Offset(0)));
        assert_eq!(script.state.live_bodies(), []);
    }
}
