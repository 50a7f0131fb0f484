//! A namespace, and the lookup of its queues, groups and exchanges by name.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::ops::Bound::{Excluded, Unbounded};

use crate::data::exchange::{Binding, Destination};
use crate::data::group_name::{join_group, split_group};
use crate::data::id::{ExchangeId, ProducerId, QueueId};
use crate::data::outcome::Rejection;
use crate::data::row::{BindingRow, NamespaceRow, RouteTarget};
use crate::data::version::STREAMS;
use crate::data::view::BindingCursor;
use crate::messages::meters::Meter;
use crate::messages::store::Source;
use crate::queue::Queue;
use crate::state::State;

/// A namespace: its row, and its indexes.
#[derive(Default)]
pub(crate) struct Namespace {
    pub(crate) row: NamespaceRow,
    pub(crate) queues: BTreeMap<String, QueueId>,
    /// The consumer groups, by their names from `join_group`. Kept separate from `queues`, so that no message is routed to a group.
    pub(crate) groups: BTreeMap<String, QueueId>,
    /// The groups with positions, by their own names.
    pub(crate) with_positions: BTreeMap<String, BTreeSet<QueueId>>,
    pub(crate) exchanges: BTreeMap<String, ExchangeId>,
    /// How many bindings its exchanges have.
    pub(crate) bindings: u64,
    /// How many schedules it has.
    pub(crate) schedules: u64,
    /// How many of its queues limit the bytes of their ready messages.
    pub(crate) byte_limits: u64,
    /// Counts the bytes in the namespace's queues; `None` until its first queue is created.
    pub(crate) meter: Option<Meter>,
    pub(crate) producers: BTreeSet<ProducerId>,
    pub(crate) producer_names: BTreeMap<String, ProducerId>,
    /// Queues with parked dead letters, by the name of the queue that they wait for.
    pub(crate) waiting: BTreeMap<String, BTreeSet<QueueId>>,
}

impl State {
    /// Finds a queue by its name, or a group by its joined name.
    ///
    /// # Errors
    /// `NamespaceNotFound`; `QueueNotFound`; for a group also `NotAStream` and `GroupNotFound`.
    pub fn find_queue(&self, namespace: &str, name: &str) -> Result<QueueId, Rejection> {
        if let Some(id) = self.find_namespace(namespace)?.find(name) {
            return Ok(id);
        }
        match split_group(name) {
            (stream, Some(group)) if self.has(STREAMS) => {
                self.find_stream(namespace, stream)?;
                Err(Rejection::GroupNotFound {
                    namespace: namespace.into(),
                    stream: stream.into(),
                    group: group.into(),
                })
            }
            _ => self.find_target(namespace, name),
        }
    }

    pub(crate) fn find_namespace(&self, name: &str) -> Result<&Namespace, Rejection> {
        let missing = || Rejection::NamespaceNotFound {
            namespace: name.into(),
        };
        self.namespaces.get(name).ok_or_else(missing)
    }

    /// Finds a work queue or consumer group. Rejects a stream, which has neither consumers nor dead letters of its own.
    pub(crate) fn find_consumed(&self, namespace: &str, name: &str) -> Result<QueueId, Rejection> {
        let id = self.find_queue(namespace, name)?;
        match self.queues.get(&id).is_some_and(|queue| queue.is_stream()) {
            false => self.of_group_type(id, false),
            true => Err(Rejection::GroupRequired {
                namespace: namespace.into(),
                stream: name.into(),
            }),
        }
    }

    /// Returns `id`, unless a command needs a group with positions and this is none, or the reverse.
    pub(crate) fn of_group_type(
        &self,
        id: QueueId,
        needs_positions: bool,
    ) -> Result<QueueId, Rejection> {
        let queue = self.queues.get(&id);
        queue
            .map_or(Ok(()), |queue| queue.check_group_type(needs_positions))
            .map(|()| id)
    }

    /// Finds a stream by name. Returns its id and the handle of its retained messages.
    pub(crate) fn find_stream(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<(QueueId, Source), Rejection> {
        let id = self.find_target(namespace, name)?;
        let kept = self.queues.get(&id).and_then(|queue| queue.kept);
        let kept = kept.ok_or_else(|| Rejection::NotAStream {
            namespace: namespace.into(),
            queue: name.into(),
        })?;
        Ok((id, kept))
    }

    /// The consumer groups of `stream`, or of all streams, as (name from `join_group`, id). Starts after the name `after`, if given.
    pub(crate) fn named_groups<'a>(
        &'a self,
        namespace: &str,
        stream: Option<&str>,
        after: Option<&str>,
    ) -> impl Iterator<Item = (&'a str, QueueId)> + use<'a> {
        let prefix = stream.map_or_else(String::new, |stream| join_group(stream, ""));
        let from = (Excluded(after.unwrap_or("").max(&prefix)), Unbounded);
        let space = self.namespaces.get(namespace);
        let named = space.map(|space| space.groups.range::<str, _>(from));
        let named = named.into_iter().flatten();
        let named = named.take_while(move |(name, _)| name.starts_with(&prefix));
        named.map(|(name, id)| (name.as_str(), *id))
    }

    /// Finds a work queue or stream, to which messages can be sent. A group is not a valid target.
    pub(crate) fn find_target(&self, namespace: &str, name: &str) -> Result<QueueId, Rejection> {
        let id = self.find_namespace(namespace)?.queues.get(name).copied();
        id.ok_or_else(|| Rejection::QueueNotFound {
            namespace: namespace.into(),
            queue: name.into(),
        })
    }

    /// Finds an exchange by its name.
    ///
    /// # Errors
    /// `NamespaceNotFound`; `ExchangeNotFound`.
    pub fn find_exchange(&self, namespace: &str, name: &str) -> Result<ExchangeId, Rejection> {
        let id = self.find_namespace(namespace)?.exchanges.get(name).copied();
        id.ok_or_else(|| Rejection::ExchangeNotFound {
            namespace: namespace.into(),
            exchange: name.into(),
        })
    }

    /// Finds the binding that is equal to this one, or reports what is missing.
    pub(crate) fn find_binding(
        &self,
        namespace: &str,
        binding: &Binding,
    ) -> Result<BindingCursor, Rejection> {
        let id = self.find_exchange(namespace, &binding.exchange)?;
        let binding = self.binding_row(namespace, binding)?;
        let exchange = self.exchanges.get(&id);
        let number = exchange.and_then(|exchange| exchange.find(&binding));
        Ok((id, number.ok_or(Rejection::BindingNotFound)?))
    }

    /// Converts a binding to its stored form: resolves the destination's name to its current id, and sorts the headers.
    pub(crate) fn binding_row(
        &self,
        namespace: &str,
        binding: &Binding,
    ) -> Result<BindingRow, Rejection> {
        let to = self.route_target(namespace, &binding.to)?;
        Ok(BindingRow::sorted(to, binding.rule.clone()))
    }

    /// The ids of an exchange and of a destination.
    pub(crate) fn binding_ends(
        &self,
        namespace: &str,
        exchange: &str,
        to: &Destination,
    ) -> Result<(ExchangeId, RouteTarget), Rejection> {
        let exchange = self.find_exchange(namespace, exchange)?;
        Ok((exchange, self.route_target(namespace, to)?))
    }

    fn route_target(&self, namespace: &str, to: &Destination) -> Result<RouteTarget, Rejection> {
        Ok(match to {
            Destination::Queue(name) => RouteTarget::Queue(self.find_target(namespace, name)?),
            Destination::Exchange(name) => {
                RouteTarget::Exchange(self.find_exchange(namespace, name)?)
            }
        })
    }

    /// Is there a namespace of this name?
    #[must_use]
    pub fn has_namespace(&self, namespace: &str) -> bool {
        self.namespaces.get(namespace).is_some()
    }

    /// Whether a queue of the namespace has a limit that would count [the sizes of bodies](crate::command::RunOptions::body_bytes).
    #[must_use]
    pub fn limits_bodies(&self, namespace: &str) -> bool {
        let namespace = self.namespaces.get(namespace);
        namespace.is_some_and(|namespace| namespace.byte_limits > 0)
    }
}

impl Namespace {
    /// Lists a queue, a stream or a group under its name. Returns false if the name was taken.
    pub(crate) fn index(&mut self, queue: &Queue) -> bool {
        if let Some(group) = split_group(&queue.name).1.filter(|_| queue.has_positions()) {
            self.with_positions
                .entry(group.into())
                .or_default()
                .insert(queue.id);
        }
        self.byte_limits += u64::from(queue.settings.limits_ready_bytes());
        let names = match queue.is_group() {
            true => &mut self.groups,
            false => &mut self.queues,
        };
        names.insert(queue.name.clone().into(), queue.id).is_none()
    }

    pub(crate) fn unindex(&mut self, queue: &Queue) {
        self.byte_limits -= u64::from(queue.settings.limits_ready_bytes());
        self.queues.remove(&*queue.name);
        self.groups.remove(&*queue.name);
        if let (_, Some(group)) = split_group(&queue.name)
            && let Some(ids) = self.with_positions.get_mut(group)
            && ids.remove(&queue.id)
            && ids.is_empty()
        {
            self.with_positions.remove(group);
        }
    }

    /// Looks up a queue by name, or a consumer group by its name from `join_group`.
    pub(crate) fn find(&self, name: &str) -> Option<QueueId> {
        self.queues
            .get(name)
            .or_else(|| self.groups.get(name))
            .copied()
    }

    /// The queue, stream or group whose name comes next after `name`.
    pub(crate) fn next_after(&self, name: &str) -> Option<QueueId> {
        let rest = (Excluded(name), Unbounded);
        let firsts = [&self.queues, &self.groups].map(|all| all.range::<str, _>(rest).next());
        firsts.into_iter().flatten().min().map(|(_, id)| *id)
    }

    /// Where the default exchange puts messages with this key: in the queue of that name, if it is there.
    pub(crate) fn route(&self, routing_key: &str) -> Option<QueueId> {
        self.queues.get(routing_key).copied()
    }
}
