//! Reading the state without changing it. The answers are in `data/view.rs`.

mod ancestors;
mod batch_keys;
pub(crate) mod caps;
pub(crate) mod compaction;
pub(crate) mod explain_route;
mod groups;
pub(crate) mod holders;
mod keys;
mod memberships;
pub(crate) mod pages;
mod partitions;
pub(crate) mod places;
pub(crate) mod runs;
pub(crate) mod status;
mod streams;
pub(crate) mod survey;
mod transactional;
mod workers;

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Included, Unbounded};

use crate::command::MessageAt;
use crate::data::exchange::Binding;
use crate::data::failure::Failures;
use crate::data::grant::Grant;
use crate::data::id::{
    ExchangeId, JobId, NodeId, Offset, ProducerId, QueueId, SessionId, WallTime,
};
use crate::data::job::{JobPlace, JobRow};
use crate::data::row::{NodeRow, RouteTarget};
use crate::data::tls::TlsRule;
use crate::data::view::{
    BindingCursor, BindingFilter, ExchangeView, MessageState, NamedProducer, Peeked, ProducerView,
    QueueView, SessionView,
};
use crate::state::State;

impl State {
    /// The record of a node id; `None` if the id was never used.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<NodeRow> {
        self.nodes.get(&id).copied()
    }

    /// All node ids that were ever taken, ascending.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, NodeRow)> {
        self.nodes.iter().map(|(id, row)| (*id, *row))
    }

    /// The most recently set TLS policy, if any. After [`State::take_over`], it is still the original cluster's policy.
    #[must_use]
    pub fn tls_rule(&self) -> Option<TlsRule> {
        self.tls_rule.get(&()).copied()
    }

    /// Names of all namespaces, ascending.
    pub fn namespaces(&self) -> impl Iterator<Item = &str> {
        self.namespaces.keys().map(|name| name.as_str())
    }

    /// When a namespace was created; none where that was not recorded.
    #[must_use]
    pub fn namespace_created_at(&self, namespace: &str) -> Option<WallTime> {
        self.namespaces.get(namespace)?.row.created_at
    }

    /// Looks up a queue by name, or a consumer group by its name from `join_group`.
    #[must_use]
    pub fn queue(&self, namespace: &str, name: &str) -> Option<QueueView<'_>> {
        let id = self.namespaces.get(namespace)?.find(name)?;
        self.queue_by_id(id)
    }

    /// Looks up a queue by id.
    #[must_use]
    pub fn queue_by_id(&self, id: QueueId) -> Option<QueueView<'_>> {
        self.queues.get(&id).map(|queue| queue.view(&self.context))
    }

    /// Work queues and streams of a namespace in name order, those after `after` if given.
    pub fn queues<'a>(
        &'a self,
        namespace: &str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = QueueView<'a>> {
        let named = self.named_queues(namespace, after);
        named.filter_map(|(_, id)| self.queue_by_id(*id))
    }

    /// The names of a namespace's work queues and streams. Much cheaper than `queues`.
    pub fn queue_names<'a>(
        &'a self,
        namespace: &str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = &'a str> {
        let named = self.named_queues(namespace, after);
        named.map(|(name, _)| name.as_str())
    }

    fn named_queues<'a>(
        &'a self,
        namespace: &str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = (&'a String, &'a QueueId)> {
        let from = after.map_or(Unbounded, Excluded);
        let space = self.namespaces.get(namespace).into_iter();
        space.flat_map(move |space| space.queues.range::<str, _>((from, Unbounded)))
    }

    /// The queues and groups of all namespaces in creation order, starting after `after` if given.
    /// The order is stable: only a deletion changes it.
    pub fn queues_in_order(&self, after: Option<QueueId>) -> impl Iterator<Item = QueueView<'_>> {
        let from = after.map_or(Unbounded, Excluded);
        let queues = self.queues.range((from, Unbounded));
        queues.map(|(_, queue)| queue.view(&self.context))
    }

    /// How many queues there are, groups included.
    #[must_use]
    pub fn queue_count(&self) -> usize {
        self.queues.len()
    }

    /// The exchange of this name.
    #[must_use]
    pub fn exchange(&self, namespace: &str, name: &str) -> Option<ExchangeView<'_>> {
        let id = self.namespaces.get(namespace)?.exchanges.get(name)?;
        self.exchange_by_id(*id)
    }

    fn exchange_by_id(&self, id: ExchangeId) -> Option<ExchangeView<'_>> {
        let exchange = self.exchanges.get(&id)?;
        let alternate = exchange.row.alternate;
        let alternate = alternate.and_then(|id| self.exchanges.get(&id));
        let alternate = alternate.map(|alternate| alternate.row.name.as_str());
        Some(ExchangeView {
            id,
            name: &exchange.row.name,
            kind: exchange.row.kind,
            alternate_exchange: alternate.or(exchange.row.alternate_name.as_deref()),
            auto_delete: exchange.row.auto_delete,
            rabbitmq_rules: exchange.row.rabbitmq_rules,
            bindings: exchange.bindings.len() as u64,
            has_filters: !exchange.filtered.is_empty(),
            unroutable: exchange.row.unroutable,
            created_at: exchange.row.created_at,
        })
    }

    /// Exchanges of a namespace in name order, those after `after` if given.
    pub fn exchanges<'a>(
        &'a self,
        namespace: &str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = ExchangeView<'a>> {
        let from = after.map_or(Unbounded, Excluded);
        let space = self.namespaces.get(namespace).into_iter();
        let named = space.flat_map(move |space| space.exchanges.range::<str, _>((from, Unbounded)));
        named.filter_map(|(_, id)| self.exchange_by_id(*id))
    }

    /// A namespace's bindings, starting at `from`, in the creation order of their exchanges and then their own. Empty if the namespace or
    /// the name in `filter` does not exist.
    pub fn bindings<'a>(
        &'a self,
        namespace: &'a str,
        filter: BindingFilter<'_>,
        from: BindingCursor,
    ) -> impl Iterator<Item = (BindingCursor, Binding)> + 'a {
        let exchange = |name: &str| self.find_exchange(namespace, name).ok();
        let to = match filter {
            BindingFilter::ToQueue(name) => {
                let queue = self.find_queue(namespace, name).ok();
                queue.map(RouteTarget::Queue)
            }
            BindingFilter::ToExchange(name) => exchange(name).map(RouteTarget::Exchange),
            BindingFilter::All | BindingFilter::Of(_) => None,
        };
        let leading = to.into_iter();
        let leading = leading.flat_map(move |to| self.edges.bindings_to(to, from));
        let of = match filter {
            BindingFilter::All => Some(from.0..ExchangeId(u64::MAX)),
            BindingFilter::Of(name) => exchange(name)
                .filter(|id| *id >= from.0)
                .map(|id| id..ExchangeId(id.0.saturating_add(1))),
            BindingFilter::ToQueue(_) | BindingFilter::ToExchange(_) => None,
        };
        let exchanges = of
            .into_iter()
            .flat_map(|range| self.exchanges.range(range))
            .filter(move |(_, exchange)| exchange.row.namespace == namespace);
        let of = exchanges.flat_map(move |(id, exchange)| {
            let first = if *id == from.0 { from.1 } else { 0 };
            let numbers = exchange.bindings.range(first..);
            numbers.map(|(number, _)| (*id, *number))
        });
        let places = leading.chain(of);
        places.filter_map(|(id, number)| {
            let exchange = self.exchanges.get(&id)?;
            let binding = exchange.bindings.get(&number)?;
            let binding = self.named_binding(&exchange.row.name, binding)?;
            Some(((id, number), binding))
        })
    }

    /// The first consecutive messages of a work queue, from an offset on, that a `Fetch` may name and would get.
    #[must_use]
    pub fn fetchable(&self, queue: QueueId, from: Offset) -> Option<core::ops::Range<Offset>> {
        let queue = self.queues.get(&queue)?;
        let (first, count) = queue.group.ready.grantable_from(from)?;
        (queue.is_receivable(&self.context)).then(|| first..first.plus(count))
    }

    /// Up to `limit` messages of a queue from offset `from`, in order, optionally `only` those in one state. Empty if the queue is gone.
    /// For a stream, returns the retained messages, or the delayed ones if `only` is `Delayed`.
    #[must_use]
    pub fn peek(
        &self,
        queue: QueueId,
        only: Option<MessageState>,
        from: Offset,
        limit: usize,
    ) -> Vec<Peeked> {
        let in_age = from.max(self.first_within_max_age(queue));
        let (Some(queue), context) = (self.queues.get(&queue), &self.context) else {
            return Vec::new();
        };
        let is_asked = |state| only.is_none_or(|only| only == state);
        match queue.kept {
            Some(kept) if is_asked(MessageState::Kept) => {
                context.messages[kept].peek_kept(in_age, limit)
            }
            Some(_) => queue.peek(only, from, limit, context),
            // Messages past the stream's maximum age are hidden, unless they are still leased.
            None if from < in_age && is_asked(MessageState::InFlight) => {
                let mut peeked = queue.peek(Some(MessageState::InFlight), from, limit, context);
                peeked.retain(|message| message.offset < in_age);
                peeked.extend(queue.peek(only, in_age, limit - peeked.len(), context));
                peeked
            }
            None => queue.peek(only, in_age, limit, context),
        }
    }

    /// The failed deliveries of a message. None if it had none, or is not there.
    #[must_use]
    pub fn failures(&self, queue: QueueId, offset: Offset) -> Option<Failures> {
        self.queues.get(&queue)?.failures(offset, &self.context)
    }

    /// The dead letters of a queue from an offset on, moved in or parked. Examines up to `looks_max` current or former dead letters.
    /// Returns up to `limit` letters, and where to continue (`None` at the end).
    #[must_use]
    pub fn dead_letters(
        &self,
        queue: QueueId,
        from: Offset,
        limit: usize,
        looks_max: usize,
    ) -> (Vec<Peeked>, Option<Offset>) {
        let from = from.max(self.first_within_max_age(queue));
        let queue = self.queues.get(&queue);
        queue.map_or((Vec::new(), None), |queue| {
            queue.dead_letters(from, limit, looks_max, &self.context)
        })
    }

    /// The messages that `job` redrove, scanning from `from`, including those delivered since. Examines up to `looks_max`
    /// queues and current or former dead letters. Also returns where to continue (`None` at the end).
    #[must_use]
    pub fn redriven_by(
        &self,
        job: JobId,
        from: JobPlace,
        looks_max: usize,
    ) -> (Vec<MessageAt>, Option<JobPlace>) {
        let (mut found, mut left) = (Vec::new(), looks_max.max(1));
        for (id, queue) in self.queues.range(from.queue..) {
            let first = if *id == from.queue {
                from.offset
            } else {
                Offset(0)
            };
            for (offset, history) in queue.histories(&self.context.messages).range(first..) {
                if left == 0 {
                    let next = JobPlace {
                        queue: *id,
                        offset: *offset,
                    };
                    return (found, Some(next));
                }
                left -= 1;
                let message = queue.message(&self.context.messages, *offset);
                if let Some(message) = message.filter(|_| history.redriven_by == Some(job)) {
                    found.push(MessageAt {
                        queue: *id,
                        offset: *offset,
                        message: message.id,
                    });
                }
            }
            if left == 0 {
                let queue = QueueId(id.0.saturating_add(1));
                let offset = Offset(0);
                return (found, Some(JobPlace { queue, offset }));
            }
            left -= 1;
        }
        (found, None)
    }

    /// Queues whose parked dead letters are to be sent to an exchange.
    pub fn forwarding(&self) -> impl Iterator<Item = QueueId> {
        self.forwarding.iter().copied()
    }

    /// All dead-letter jobs, the oldest first.
    pub fn jobs(&self) -> impl Iterator<Item = (JobId, &JobRow)> {
        self.jobs.iter().map(|(id, job)| (*id, &**job))
    }

    /// A job.
    #[must_use]
    pub fn job(&self, id: JobId) -> Option<&JobRow> {
        self.jobs.get(&id).map(|job| &**job)
    }

    /// A session.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<SessionView> {
        self.context
            .sessions
            .get(&id)
            .map(|session| session.view(id))
    }

    /// All sessions, ascending.
    pub fn sessions(&self) -> impl Iterator<Item = SessionView> {
        self.context
            .sessions
            .iter()
            .map(|(id, session)| session.view(*id))
    }

    /// Whether a receive attempt was answered and is remembered, even if none of its leases is left.
    #[must_use]
    pub fn remembers_attempt(&self, queue: QueueId, attempt: &[u8]) -> bool {
        let queue = self.queues.get(&queue);
        let now = self.context.lease_now;
        queue.is_some_and(|queue| queue.group.attempt(attempt, now).is_some())
    }

    /// What a session holds, in queue order.
    #[must_use]
    pub fn held(&self, id: SessionId) -> Vec<Grant> {
        let Some(session) = self.context.sessions.get(&id) else {
            return Vec::new();
        };
        self.queues
            .get(&session.row.queue)
            .map(|queue| queue.grants_held(&self.context.messages, session))
            .unwrap_or_default()
    }

    /// Whether any message refers to a body in the log entries `first_index..=last_index`. There are no false negatives, but a live body in the
    /// same bucket of [`crate::data::limits::BODY_BUCKET_INDEXES`] entries can cause a false positive.
    #[must_use]
    pub fn body_is_live(&self, first_index: u64, last_index: u64) -> bool {
        self.body_is_local(first_index, last_index, 0)
    }

    /// The ranges of log entries that contain all live bodies, as ascending (first index, last index) pairs. The ranges are rounded out to
    /// whole buckets of [`crate::data::limits::BODY_BUCKET_INDEXES`].
    #[must_use]
    pub fn live_bodies(&self) -> Vec<(u64, u64)> {
        self.local_bodies(0)
    }

    /// The named producers of a namespace with a name prefix, in name order, those after `after` if given.
    pub fn named_producers<'a>(
        &'a self,
        namespace: &str,
        prefix: &'a str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = NamedProducer<'a>> {
        let after = after.filter(|after| *after >= prefix);
        let from = after.map_or(Included(prefix), Excluded);
        let space = self.namespaces.get(namespace).into_iter();
        let named =
            space.flat_map(move |space| space.producer_names.range::<str, _>((from, Unbounded)));
        let named = named.take_while(move |(name, _)| name.starts_with(prefix));
        named.filter_map(|(name, id)| {
            let row = &self.producers.get(id)?.row;
            Some(NamedProducer {
                name,
                id: *id,
                epoch: row.epoch,
                last_sequence: row.last_sequence,
                used_at: row.used_at,
                user: row.user,
            })
        })
    }

    /// The last sequence that a producer stored; none if there is no such producer.
    #[must_use]
    pub fn last_sequence(&self, id: ProducerId) -> Option<u64> {
        Some(self.producers.get(&id)?.row.last_sequence)
    }

    /// A producer of this namespace.
    #[must_use]
    pub fn producer(&self, namespace: &str, id: ProducerId) -> Option<ProducerView> {
        let row = &self.producers.get(&id)?.row;
        (row.namespace == namespace).then_some(ProducerView {
            epoch: row.epoch,
            last_sequence: row.last_sequence,
            user: row.user,
        })
    }

    /// How many producers are remembered.
    #[must_use]
    pub fn producers(&self) -> usize {
        self.producers.len()
    }

    /// The total number of accepted messages that reached no queue.
    #[must_use]
    pub fn unroutable(&self) -> u64 {
        self.unroutable
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::SettleKind;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    #[test]
    fn queues_are_listed_in_name_order_and_page_by_page() {
        let script = Script::with_queues(&["b", "c", "a"]);
        let names = |after| {
            let queues = script.state.queues("default", after);
            let names = queues.map(|queue| queue.name).collect::<Vec<_>>();
            let alone = script.state.queue_names("default", after);
            assert_eq!(alone.collect::<Vec<_>>(), names);
            names
        };
        assert_eq!(names(None), vec!["a", "b", "c"]);
        assert_eq!(names(Some("a")), vec!["b", "c"]);
        assert_eq!(names(Some("bb")), vec!["c"]);
        assert_eq!(script.state.queues("none", None).count(), 0);
        let made = |after| {
            let queues = script.state.queues_in_order(after);
            queues.map(|queue| queue.name).collect::<Vec<_>>()
        };
        assert_eq!(made(None), vec!["b", "c", "a"]);
        assert_eq!(made(Some(QueueId(1))), vec!["c", "a"]);
        assert_eq!(script.state.queue_count(), 3);
    }

    #[test]
    fn peeking_tells_every_state_and_changes_nothing() {
        let mut script = Script::new();
        script.run(create("q", dead_to("missing", 3)));
        script.run(publish("q", 5));
        script.receive("q", 4, "a");
        let later = SettleKind::Nack {
            delay_ms: Some(700),
        };
        let reject = SettleKind::Reject;
        script.settle(vec![range(0, 1, 1, later), range(2, 1, 3, reject)]);
        let before = script.state.rows();
        let told = |only, from, limit| {
            let peeked = script.state.peek(QueueId(1), only, Offset(from), limit);
            peeked
                .iter()
                .map(|p| {
                    (
                        p.offset.0,
                        p.state,
                        p.delivery_count,
                        p.due.map(|due| due.0),
                    )
                })
                .collect::<Vec<_>>()
        };
        let lease = Some(limits::LEASE_MS_DEFAULT);
        let all = vec![
            (0, MessageState::Delayed, 1, Some(700)),
            (1, MessageState::InFlight, 1, lease),
            (2, MessageState::Parked, 1, None),
            (3, MessageState::InFlight, 1, lease),
            (4, MessageState::Ready, 0, None),
        ];
        assert_eq!(told(None, 0, 9), all);
        assert_eq!(told(None, 2, 2), all[2..4]);
        assert_eq!(told(Some(MessageState::InFlight), 2, 9), all[3..4]);
        assert_eq!(told(None, u64::MAX, 9), vec![]);
        assert_eq!(script.state.peek(QueueId(9), None, Offset(0), 9), vec![]);
        assert_eq!(script.state.rows(), before);
    }
}
