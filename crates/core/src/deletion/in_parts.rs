//! Incremental `DeleteQueue`, `DeleteExchange` and `DeleteNamespace`, for objects too large for one command. Each function returns `None` if
//! the rest is small enough to delete at once. Each part records its own deleted rows, so that the last command need not list them all.

use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::event::SessionEnd;
use crate::data::id::{ExchangeId, QueueId, saturating_u32};
use crate::data::limits::DELETED_PER_COMMAND_MAX;
use crate::data::outcome::Outcome;
use crate::data::row::{RouteTarget, RowKey};
use crate::data::status::Exit;
use crate::data::version::SHORT_ENTRIES;
use crate::state::State;

const PART: u64 = DELETED_PER_COMMAND_MAX as u64;

impl State {
    pub(crate) fn delete_part_of_queue(&mut self, id: QueueId) -> Option<Outcome> {
        self.delete_some_groups(id)
            .or_else(|| self.delete_some_holders(id))
            .or_else(|| self.delete_some_statuses(id))
            .or_else(|| self.delete_some_bindings_to(RouteTarget::Queue(id)))
            .or_else(|| self.cut_large_stream(id))
    }

    /// Deletes a part of a queue's leases, or else of its sessions.
    pub(crate) fn delete_some_holders(&mut self, id: QueueId) -> Option<Outcome> {
        self.delete_some_leases(id)
            .or_else(|| self.end_some_sessions(id))
    }

    pub(crate) fn delete_some_statuses(&mut self, id: QueueId) -> Option<Outcome> {
        let context = &mut self.context;
        context
            .statuses
            .of(id)
            .filter(|all| all.indexes.count > PART)?;
        (context.statuses).forget_first(id, PART, &mut context.messages);
        Some(deleted(0, 0))
    }

    pub(crate) fn delete_part_of_exchange(&mut self, id: ExchangeId) -> Option<Outcome> {
        let numbers = self.exchanges.get(&id)?.bindings.keys();
        for number in self.part_of(numbers.copied())? {
            self.remove_binding(id, number);
            if self
                .exchanges
                .get_unmarked(&id)?
                .bindings
                .hand_over_removal(&number)
            {
                self.context.gone.push(RowKey::Binding(id, number));
            }
        }
        Some(deleted(0, PART))
    }

    pub(crate) fn delete_part_of_namespace(&mut self, name: &str) -> Option<Outcome> {
        let producers = self.namespaces.get(name)?.producers.iter();
        for producer in self.part_of(producers.copied())? {
            self.forget_producer(producer);
        }
        Some(deleted(0, 0))
    }

    pub(crate) fn delete_some_bindings_to(&mut self, to: RouteTarget) -> Option<Outcome> {
        let bindings = self.edges.bindings_to(to, (ExchangeId(0), 0));
        for (exchange, number) in self.part_of(bindings)? {
            self.remove_binding(exchange, number);
        }
        Some(deleted(0, PART))
    }

    /// Deletes the groups of a stream, in the order of their names.
    fn delete_some_groups(&mut self, id: QueueId) -> Option<Outcome> {
        let mut left = PART;
        loop {
            let stream = self.queues.get(&id).filter(|queue| queue.is_stream())?;
            let mut groups = self.named_groups(&stream.namespace, Some(&stream.name), None);
            let (_, group) = groups.next()?;
            drop(groups);
            if left == 0 || self.delete_part_of_queue(group).is_some() {
                return Some(deleted(0, 0));
            }
            left = left.saturating_sub(self.queues.get(&group)?.effort_to_remove(&self.context));
            self.remove_with_all(group);
        }
    }

    /// Purges a stream if it has too many messages to free in one entry. They are then freed gradually, at the end of each entry.
    fn cut_large_stream(&mut self, id: QueueId) -> Option<Outcome> {
        let kept = self.queues.get(&id)?.kept?;
        if self.context.messages[kept].is_freed_at_once() {
            return None;
        }
        let (queue, context) = self.change(id)?;
        Some(deleted(queue.purge_kept(context), 0))
    }

    fn end_some_sessions(&mut self, id: QueueId) -> Option<Outcome> {
        let sessions = self.queues.get(&id)?.group.sessions.iter();
        for session in self.part_of(sessions.copied())? {
            self.end_session(session, SessionEnd::QueueDeleted, true);
        }
        Some(deleted(0, 0))
    }

    fn delete_some_leases(&mut self, id: QueueId) -> Option<Outcome> {
        if !self.has(SHORT_ENTRIES) || self.queues.get(&id)?.group.in_flight <= PART {
            return None;
        }
        let (queue, _) = self.change(id)?;
        if queue.is_group() && !queue.settings.paused {
            // Pause the group. Otherwise its consumers would lease new messages after each deletion step, until the stream is exhausted.
            Arc::make_mut(&mut queue.settings).paused = true;
            if let Some(policy) = &mut queue.policy {
                Arc::make_mut(policy).own_settings.paused = true;
            }
            queue.revision = queue.revision.saturating_add(1);
        }
        let mut left = saturating_u32(PART);
        while left > 0 {
            let (queue, context) = self.change(id)?;
            let (first, lease) = queue.group.leases.first()?;
            let (first, count) = (*first, lease.count.min(left));
            let lease = queue.end_leases(first, first, count, context)?;
            if queue.group.leases.hand_over_removal(&first) {
                context.gone.push(RowKey::Lease(id, first));
            }
            queue.depart(first, u64::from(count), Exit::Deleted, context);
            queue.counters.purged = queue.counters.purged.saturating_add(u64::from(count));
            self.tell_holder_lost(id, first, &lease);
            left -= count;
        }
        Some(deleted(PART, 0))
    }

    /// The first part of `all`, if there are too many items for one command.
    fn part_of<T>(&self, mut all: impl Iterator<Item = T>) -> Option<Vec<T>> {
        let part = all.by_ref().take(DELETED_PER_COMMAND_MAX).collect();
        (self.has(SHORT_ENTRIES) && all.next().is_some()).then_some(part)
    }
}

fn deleted(messages: u64, bindings: u64) -> Outcome {
    Outcome::PartlyDeleted { messages, bindings }
}
