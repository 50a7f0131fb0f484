//! A namespace: what it has, by name.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use crate::data::exchange::{Binding, Destination};
use crate::data::id::{ExchangeId, ProducerId, QueueId};
use crate::data::outcome::Rejection;
use crate::data::row::{BindingRow, NamespaceRow, RouteTarget};
use crate::data::view::BindingPlace;
use crate::state::State;

/// A namespace: its row, and its indexes.
#[derive(Default)]
pub(crate) struct Namespace {
    pub(crate) row: NamespaceRow,
    pub(crate) queues: BTreeMap<String, QueueId>,
    pub(crate) exchanges: BTreeMap<String, ExchangeId>,
    pub(crate) producers: BTreeSet<ProducerId>,
    pub(crate) producer_names: BTreeMap<String, ProducerId>,
    /// Queues with parked dead letters, by the name of the queue that they wait for.
    pub(crate) waiting: BTreeMap<String, BTreeSet<QueueId>>,
}

impl State {
    /// The queue, or who is missing.
    ///
    /// # Errors
    /// `NamespaceNotFound`; `QueueNotFound`.
    pub fn find_queue(&self, namespace: &str, name: &str) -> Result<QueueId, Rejection> {
        let Some(space) = self.namespaces.get(namespace) else {
            return Err(Rejection::NamespaceNotFound {
                namespace: namespace.into(),
            });
        };
        let id = space.queues.get(name).copied();
        id.ok_or_else(|| Rejection::QueueNotFound {
            namespace: namespace.into(),
            queue: name.into(),
        })
    }

    /// The exchange, or who is missing.
    ///
    /// # Errors
    /// `NamespaceNotFound`; `ExchangeNotFound`.
    pub fn find_exchange(&self, namespace: &str, name: &str) -> Result<ExchangeId, Rejection> {
        let Some(space) = self.namespaces.get(namespace) else {
            return Err(Rejection::NamespaceNotFound {
                namespace: namespace.into(),
            });
        };
        let id = space.exchanges.get(name).copied();
        id.ok_or_else(|| Rejection::ExchangeNotFound {
            namespace: namespace.into(),
            exchange: name.into(),
        })
    }

    /// The binding that is equal to this one, or who is missing.
    pub(crate) fn find_binding(
        &self,
        namespace: &str,
        binding: &Binding,
    ) -> Result<BindingPlace, Rejection> {
        let id = self.find_exchange(namespace, &binding.exchange)?;
        let binding = self.binding_row(namespace, binding)?;
        let exchange = self.exchanges.get(&id);
        let number = exchange.and_then(|exchange| exchange.find(&binding));
        Ok((id, number.ok_or(Rejection::BindingNotFound)?))
    }

    /// A binding as it is kept, with its ends as they are now.
    pub(crate) fn binding_row(
        &self,
        namespace: &str,
        binding: &Binding,
    ) -> Result<BindingRow, Rejection> {
        let to = match &binding.to {
            Destination::Queue(name) => RouteTarget::Queue(self.find_queue(namespace, name)?),
            Destination::Exchange(name) => {
                RouteTarget::Exchange(self.find_exchange(namespace, name)?)
            }
        };
        let mut rule = binding.rule.clone();
        rule.headers.sort_unstable();
        Ok(BindingRow { to, rule })
    }

    /// Is there a namespace of this name?
    #[must_use]
    pub fn has_namespace(&self, namespace: &str) -> bool {
        self.namespaces.get(namespace).is_some()
    }
}

impl Namespace {
    /// Where the default exchange puts messages with this key: in the queue of that name, if it is there.
    pub(crate) fn route(&self, routing_key: &str) -> Option<QueueId> {
        self.queues.get(routing_key).copied()
    }
}
