//! One queue: its name, settings and counters, the source of its messages, and the [`ConsumerGroup`] that gets them.
//!
//! This folder joins `messages` and `group`, which do not know each other. It changes one queue at a time and knows no other.
//! Start here, then read `grant`, which leases messages. `tail`, `cut`, `gaps`, `seek` and `corrections` have what is special about the group of a stream.
//! `keys` and `followers` keep the order of each key. `key_owners` and `deferred` have the exceptions to that. `places` and `pending` serve lists and named consumers.
//! `statuses` records what becomes of single messages. `positions` has the groups of Kafka's consumers, and `batch_keys` the wait for the keys of its records.

mod batch_keys;
pub(crate) mod capacity;
mod corrections;
pub(crate) mod credit;
mod cut;
mod deferred;
pub(crate) mod delay;
pub(crate) mod ending;
pub(crate) mod expiry;
pub(crate) mod failures;
mod followers;
mod gaps;
pub(crate) mod grant;
pub(crate) mod held_bytes;
mod histories;
mod isolation;
mod key_owners;
pub(crate) mod keys;
pub(crate) mod peek;
mod pending;
pub(crate) mod places;
mod positions;
pub(crate) mod purge;
pub(crate) mod rate;
mod reservations;
pub(crate) mod retry;
mod rows;
mod seek;
mod statuses;
mod stream;
mod tail;
mod unready_bytes;

use alloc::boxed::Box;
use alloc::sync::Arc;

use crate::context::ApplyContext;
use crate::data::id::{KeyHash, Offset, QueueId, WallTime};
use crate::data::row::{AppliedPolicy, Counters, LeaseRow, ParkedRow, QueueRow, RowKey, Run};
use crate::data::settings::QueueSettings;
use crate::data::trace::Happened;
use crate::data::version::PRIORITIES;
use crate::data::view::QueueView;
use crate::group::ConsumerGroup;
use crate::messages::priority::Priority;
use crate::messages::store::{MessageStore, Source};
use crate::queue::ending::Ending;

/// The keys, priority and times of messages that are added to a queue.
pub(crate) struct Arrival<'a> {
    /// One key per message, or empty.
    pub(crate) keys: &'a [Option<KeyHash>],
    pub(crate) priority: u8,
    /// The size of each body, if it is known.
    pub(crate) body_bytes: Option<u32>,
    /// When the messages become ready; `None` means at once.
    pub(crate) ready_at: Option<WallTime>,
    /// When the messages expire; `None` means never.
    pub(crate) expires_at: Option<WallTime>,
}

/// A work queue, a stream, or a consumer group of a stream.
pub(crate) struct Queue {
    pub(crate) id: QueueId,
    pub(crate) namespace: Box<str>,
    pub(crate) name: Box<str>,
    pub(crate) revision: u64,
    /// The settings in effect. Shared with the previously created queue if they are equal: see `State::share_settings`.
    pub(crate) settings: Arc<QueueSettings>,
    /// The policy that it follows. Shared likewise.
    pub(crate) policy: Option<Arc<AppliedPolicy>>,
    /// See [`QueueRow::declarations`].
    pub(crate) declarations: Box<[QueueSettings]>,
    pub(crate) counters: Counters,
    pub(crate) created_at: Option<WallTime>,
    /// The handle of the messages that this queue delivers. For a stream, it covers only the delayed messages.
    pub(crate) source: Source,
    /// For a stream, the handle of its retained messages. Its consumer groups use this handle as their `source`.
    pub(crate) kept: Option<Source>,
    pub(crate) group: ConsumerGroup,
    /// The conditions under which the queue is deleted automatically, if any.
    pub(crate) ending: Option<Box<Ending>>,
    /// The bytes of the leased and delayed messages, if the limits need them.
    pub(crate) unready_bytes: Option<Box<u128>>,
    /// See [`QueueRow::last_delayed_with_key`].
    last_delayed_with_key: Option<Box<Offset>>,
    /// Whether a checkpoint has the queue's row, which a deletion must then remove.
    pub(crate) stored: bool,
}

impl Queue {
    pub(crate) fn new(id: QueueId, row: QueueRow, source: Source) -> Self {
        Self {
            id,
            source,
            kept: None,
            group: ConsumerGroup::new(id, &row),
            ending: Ending::of(&row),
            unready_bytes: None,
            last_delayed_with_key: row.last_delayed_with_key.map(Box::new),
            namespace: row.namespace.into(),
            name: row.name.into(),
            revision: row.revision,
            settings: Arc::new(row.settings),
            policy: row.policy.map(Arc::new),
            declarations: row.declarations.into(),
            counters: row.counters,
            created_at: row.created_at,
            stored: false,
        }
    }

    /// The settings that were declared or updated, without the values of a policy.
    pub(crate) fn own_settings(&self) -> &QueueSettings {
        match &self.policy {
            Some(policy) => &policy.own_settings,
            None => &self.settings,
        }
    }

    pub(crate) fn view<'a>(&'a self, context: &'a ApplyContext) -> QueueView<'a> {
        let (messages, group) = (&context.messages[self.source], &self.group);
        let oldest = self.ready_at_or_after(&context.messages, Offset(0));
        let oldest = oldest.and_then(|(first, _)| messages.get(first));
        let view = QueueView {
            id: self.id,
            revision: self.revision,
            namespace: &self.namespace,
            name: &self.name,
            settings: &self.settings,
            own_settings: self.own_settings(),
            policy: self.policy.as_deref().map(|policy| policy.name.as_str()),
            declarations: &self.declarations,
            counters: self.counters_now(&context.messages),
            ready: self.ready_count(&context.messages),
            waiting_for_key: group.ready.aside_len(),
            keys: self.key_count(),
            held_keys: group.keys.held.len() as u64,
            delayed: group.waiting(),
            in_flight: group.in_flight,
            parked: group.parked.len(),
            bytes: match self.is_group() {
                true => 0,
                false => u64::try_from(messages.bytes).unwrap_or(u64::MAX),
            },
            consumers: group.consumers.into(),
            active: group.active.as_deref().copied(),
            next_offset: messages.readable_end(),
            created_at: self.created_at,
            oldest_ready: oldest.map(|message| message.published_at),
            receivable: self.is_receivable(context),
            exclusive: self.exclusive().is_some(),
            owner: self.exclusive(),
            unused_at: self.unused_at(),
            abandoned_at: self.abandoned_at(),
            entrance: self.entrance(),
            expires: self.expires(),
            deduplication_ids: context.deduplication.count_of(self.id),
            failing: group.failed.failing(),
            first_failing: self.first_failing(context),
            stream: None,
            group: self.group_view(context),
        };
        match self.kept {
            Some(kept) => context.messages[kept].stream_view(view),
            None if self.has_positions() => self.view_with_positions(view, context),
            None => view,
        }
    }

    /// Conservation: every message that arrived is still in the queue, or a counter says how it left.
    pub(crate) fn is_conserved(&self, store: &MessageStore) -> bool {
        if let Some(kept) = self.kept {
            return self.stream_is_conserved(&store[kept]);
        }
        if self.is_group() {
            return self.has_positions() || self.is_conserved_as_group();
        }
        let c = &self.counters;
        let accounted_for = [
            c.acknowledged,
            c.dead_lettered_out,
            c.expired,
            c.dropped,
            c.purged,
            c.moved,
            self.group.messages(),
        ];
        let left = accounted_for
            .iter()
            .try_fold(0_u64, |sum, n| sum.checked_add(*n));
        let came = c.published.checked_add(c.dead_lettered_in);
        let came = came.and_then(|came| came.checked_add(c.redriven_in));
        came == Some(store[self.source].next_offset.0) && came == left
    }

    /// Appends messages to the queue, either ready or delayed until `arrival.ready_at`.
    pub(crate) fn append(&mut self, run: Run, arrival: &Arrival<'_>, context: &mut ApplyContext) {
        if let (Some(kept), None) = (self.kept, arrival.ready_at) {
            return self.keep(kept, run, arrival.expires_at, arrival.keys, context);
        }
        let count = u64::from(run.count);
        let priority = match context.has(PRIORITIES) && !self.is_stream() {
            true => Priority {
                level: self.settings.clamp_priority(arrival.priority),
                published: arrival.priority,
            },
            false => Priority::DEFAULT,
        };
        let keeps_sizes = context.has(PRIORITIES);
        let first = context
            .messages
            .append(self.source, run, priority, keeps_sizes);
        context.messages[self.source].set_keys(first, arrival.keys);
        if let Some(bytes) = self.counted_body(arrival.body_bytes) {
            context.messages[self.source].set_body_size(first, run.count, bytes);
        }
        if let Some(at) = arrival.expires_at {
            context.messages.set_expiry(self.source, first, count, at);
        }
        match arrival.ready_at {
            Some(at) => {
                let (scheduled, times) = (&mut self.group.scheduled, &mut context.scheduled);
                scheduled.insert(first, count, at, self.id, times);
                self.add_unready(&context.messages, first, count);
            }
            None => self.make_ready(first, count, 0, context),
        }
    }

    /// Makes messages that currently have no delivery state ready, at their own offsets and priorities. `isolation` decides whether they must
    /// be delivered alone. A message with a key waits behind the earlier messages of that key.
    pub(crate) fn make_ready(
        &mut self,
        first: Offset,
        count: u64,
        deliveries: u32,
        context: &mut ApplyContext,
    ) {
        let (end, now) = (first.plus(count), context.wall_now);
        let mut at = first;
        while at < end {
            let (alone, stop) = self.isolation(at, end, deliveries, context);
            match self.has_lines(&context.messages) && self.group.seeking().is_none() {
                true => self.join_lines(at, stop, alone, context),
                false => self.put_ready(&context.messages, at, stop, alone),
            }
            at = stop;
        }
        self.group.became_ready = true;
        context
            .messages
            .recheck_expiry(self.source, first, end, now);
    }

    /// Calls [`ConsumerGroup::end_leases`], restarts the idle timer, and releases any of the messages that the stream has trimmed.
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
        // With a single active consumer, a `Receive` may have waited for these leases to end.
        self.group.became_ready |= self.settings.single_active_consumer;
        let ended = self.group.end_leases(start, from, count, &bytes, context)?;
        self.sub_unready(&context.messages, from, count.into());
        let end = from.plus(count.into());
        if let Some(cursor) = self.group.cursor.as_deref() {
            // Update the per-key order before `let_go`, which may free the trimmed messages and with them the record of their keys.
            self.leave_lines(from, end.min(cursor.row.cut_below), context);
        }
        self.let_go(from, end, context);
        Some(ended)
    }

    /// Forgets finished messages, which the caller has taken out of their state. A work queue also frees them; a group's stream keeps them.
    /// Where the queue may be a work queue, call `depart` instead.
    pub(crate) fn forget(&mut self, first: Offset, count: u64, context: &mut ApplyContext) {
        let end = first.plus(count);
        self.leave_lines(first, end, context);
        if !self.is_group()
            && let Err(reason) = context.messages.forget(self.source, first, end)
        {
            context.halt(reason);
        }
        self.group.forget(first, end);
        self.forget_corrections(first, end, context);
        context.deduplication.free(self.id, first, end);
        self.change_failures(first, end, context, |_| None);
    }

    /// Prepares the queue's deletion: removes it from the shared context, and reports its stored rows as gone.
    pub(crate) fn dismantle(&self, context: &mut ApplyContext) {
        self.group.cancel(context);
        let (ids, gone) = (&mut context.deduplication, &mut context.gone);
        ids.remove_queue(self.id, gone);
        (context.statuses).remove_queue(self.id, &mut context.messages, gone);
        if let Some(kept) = self.kept {
            context.messages.close_stream(kept, &mut context.gone);
        }
        if let Some(unused_at) = self.unused_at() {
            context.ends.remove(&(unused_at, self.id));
        }
        if self.stored {
            context.gone.push(RowKey::Queue(self.id));
        }
        self.group.stored_keys(&mut context.gone);
        if self.is_group() {
            context.positions.remove_group(self.own_stream(), self.id);
            self.release_corrections(&mut context.messages);
            let held = self.leases_of_cut();
            return held.for_each(|(first, end)| self.let_go(first, end, context));
        }
        self.group.each_live(|first, count| {
            context
                .messages
                .release_bodies(self.source, first, first.plus(count));
        });
        context.messages[self.source].stored_keys(&mut context.gone);
        context.messages.close(self.source);
    }

    /// Adds `what` to the entry's trace for the message at `at`. Must be called before the message is removed.
    pub(crate) fn trace(&self, at: Offset, what: Happened, context: &mut ApplyContext) {
        if let Some(message) = self.message(&context.messages, at) {
            context.trace_message(self.id, at, message.id, what);
        }
    }

    /// Parks a message that the caller has taken out of its state.
    pub(crate) fn park(&mut self, offset: Offset, row: ParkedRow, context: &mut ApplyContext) {
        let store = &context.messages;
        let is_held = self.holds(store, offset, row.reason);
        let bytes = store[self.source].counted_bytes_of(offset, 1);
        self.group.parked.insert(offset, row, bytes, is_held);
        if !is_held {
            self.leave_lines(offset, offset.plus(1), context);
        } else if !self.group.keys.is_follower(offset) {
            let key = self.key_of(store, offset);
            self.group.keys.held.extend(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Command, DeleteQueue};
    use crate::stories::script::*;

    #[test]
    fn a_queue_that_takes_the_slot_of_a_deleted_one_is_empty() {
        let mut script = Script::with_queues(&["old"]);
        script.run(publish("old", 3));
        script.run(Command::DeleteQueue(DeleteQueue {
            namespace: "default".into(),
            queue: "old".into(),
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        }));
        script.run(create("new", QueueSettings::default()));
        let new = script.queue("new");
        assert_eq!((new.bytes, new.next_offset), (0, Offset(0)));
        assert_eq!(script.state.live_bodies(), []);
    }
}
