//! A namespace: what it has, by name.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use crate::data::id::{ExchangeId, ProducerId, QueueId};
use crate::data::outcome::Rejection;
use crate::data::row::NamespaceRow;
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
}
