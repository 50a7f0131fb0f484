//! Removes a queue, a binding or a producer in one go.

use alloc::vec::Vec;

use crate::context::timer::Timer;
use crate::data::event::{Event, SessionEnd};
use crate::data::id::{ExchangeId, ProducerId, QueueId, SessionId};
use crate::data::row::{LabelsOf, RouteTarget, RowKey};
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// Removes a queue with its messages, consumers and bindings, and returns the number of bindings. A stream's groups must be removed first.
    pub(crate) fn remove_with_all(&mut self, id: QueueId) -> u64 {
        self.stop_waiting(id);
        let bindings = self.remove_bindings_to(RouteTarget::Queue(id));
        if let Some(queue) = self.queues.remove(&id) {
            for session in queue.group.sessions.iter() {
                self.end_with_queue(*session, &queue);
            }
            self.remove_queue(*queue);
        }
        bindings
    }

    /// Deletes a group if it has no position, set or pending.
    pub(crate) fn remove_without_positions(&mut self, id: QueueId) {
        let mut pending = self.transactionals.pending.range((id, 0)..=(id, u32::MAX));
        if pending.next().is_none() && self.context.positions.of(id).next().is_none() {
            self.remove_with_all(id);
        }
    }

    pub(crate) fn remove_bindings_to(&mut self, to: RouteTarget) -> u64 {
        let all = self.edges.bindings_to(to, (ExchangeId(0), 0));
        let all: Vec<_> = all.collect();
        for (exchange, number) in &all {
            self.remove_binding(*exchange, *number);
        }
        all.len() as u64
    }

    /// Ends a session whose queue is being deleted, and reports its leases as lost.
    fn end_with_queue(&mut self, id: SessionId, queue: &Queue) {
        let Some(session) = self.context.sessions.remove(&id) else {
            return;
        };
        self.context
            .session_counts
            .remove(&queue.namespace, id, &session.row);
        if let Some(until) = session.row.grace_until {
            self.context.timers.remove(&(until, Timer::Grace(id)));
        }
        let owner = session.row.owner;
        for first in session.leases {
            let lease = queue.group.leases.get(&first);
            let count = lease.map_or(0, |lease| lease.count);
            self.tell_lost(id, owner, queue.id, first, count);
        }
        self.context.events.push(Event::SessionEnded {
            session: id,
            owner,
            why: SessionEnd::QueueDeleted,
        });
    }

    fn remove_queue(&mut self, queue: Queue) {
        if queue.is_stream() {
            self.sequences.note_deleted_stream(&self.context);
        }
        queue.dismantle(&mut self.context);
        if let Some(cursor) = &queue.group.cursor {
            self.unlist_group(queue.source, queue.id, cursor.listed);
        }
        self.labels
            .remove(&queue.namespace, &LabelsOf::Queue(queue.id));
        if let Some(namespace) = self.namespaces.get_unmarked(&*queue.namespace) {
            namespace.unindex(&queue);
        }
        // Recheck the queues that were about to move parked messages: the deleted queue may have been their target.
        let unparking: Vec<QueueId> = self.unparking.iter().copied().collect();
        for source in unparking {
            self.wait_for_target(source);
        }
        self.context.events.push(Event::QueueDeleted {
            queue: queue.id,
            namespace: queue.namespace.into(),
            name: queue.name.into(),
        });
    }

    pub(crate) fn remove_binding(&mut self, exchange: ExchangeId, number: u64) {
        if let Some(there) = self.exchanges.get_mut(&exchange)
            && let Some(binding) = there.remove(number)
        {
            self.edges.remove(exchange, number, binding.to);
            self.labels
                .remove(&there.row.namespace, &LabelsOf::Binding(exchange, number));
            self.count_bindings(exchange, -1);
            self.note_if_unbound(exchange);
        }
    }

    /// Removes a producer and its records of published messages.
    pub(crate) fn forget_producer(&mut self, id: ProducerId) {
        let Some(producer) = self.producers.remove(&id) else {
            return;
        };
        if !producer.row.rests {
            self.awake_producers.take(&producer.row.namespace, 1);
        }
        if producer.row.name.is_some() {
            self.named_producers = self.named_producers.saturating_sub(1);
        }
        self.producer_uses.remove(&(producer.row.used_at, id));
        if let Some(namespace) = self.namespaces.get_unmarked(&producer.row.namespace) {
            namespace.producers.remove(&id);
            if let Some(name) = &producer.row.name {
                namespace.producer_names.remove(name);
            }
        }
        let chunks: Vec<u64> = producer.chunks.stored_keys();
        let keys = chunks.into_iter();
        let keys = keys.map(|chunk| RowKey::ProducerChunk(id, chunk));
        self.context.gone.extend(keys);
    }
}
