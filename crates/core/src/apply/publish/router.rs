//! Where the messages of a publish go.

use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;

use crate::command::PublishRun;
use crate::data::exchange::MessageHeaders;
use crate::data::id::{Position, QueueId};
use crate::data::outcome::Rejection;
use crate::exchanges::LazyMessage;
use crate::state::State;
use crate::state::namespace::Namespace;

/// The queues that messages go to, without duplicates. Most messages go to one queue.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Queues {
    None,
    One(QueueId),
    Many(Rc<[QueueId]>),
}

impl Queues {
    pub(super) fn ids(&self) -> &[QueueId] {
        match self {
            Self::None => &[],
            Self::One(queue) => core::slice::from_ref(queue),
            Self::Many(queues) => queues,
        }
    }

    /// Splits the queues into those for which `holds` is true, and the rest.
    pub(super) fn partition(&self, holds: impl Fn(&QueueId) -> bool) -> (Self, Self) {
        let (these, others): (Vec<_>, Vec<_>) = self.ids().iter().copied().partition(holds);
        (these.into(), others.into())
    }

    pub(super) fn len(&self) -> usize {
        self.ids().len()
    }
}

impl From<Option<QueueId>> for Queues {
    fn from(queue: Option<QueueId>) -> Self {
        queue.map_or(Self::None, Self::One)
    }
}

impl From<Vec<QueueId>> for Queues {
    fn from(queues: Vec<QueueId>) -> Self {
        match *queues {
            [] => Self::None,
            [queue] => Self::One(queue),
            _ => Self::Many(queues.into()),
        }
    }
}

/// Finds the queues of messages that are published to an exchange.
pub(super) struct Router<'a> {
    pub(super) state: &'a State,
    /// The name of the publish's namespace.
    pub(super) name: &'a str,
    pub(super) namespace: &'a Namespace,
    pub(super) at: Position,
    pub(super) headers: &'a dyn MessageHeaders,
    /// The remaining routing budget of this publish: how many more exchanges and queues its messages may pass through.
    pub(super) hops_left: usize,
}

impl Router<'_> {
    /// The queues of a run on the default exchange.
    pub(super) fn route_by_name(&self, run: &PublishRun) -> Queues {
        let first = self.namespace.route(&run.routing_key);
        let Some(extra) = &run.options.routing else {
            return first.into();
        };
        let more = extra.more_keys.iter().map(|key| self.namespace.route(key));
        let all: BTreeSet<_> = more.chain([first]).flatten().collect();
        Vec::from_iter(all).into()
    }

    /// Routes message `item` of `run`. Returns (its queues, how many of the `count` messages starting at `item` share that result).
    pub(super) fn route(
        &mut self,
        run: &PublishRun,
        item: u32,
        count: u32,
    ) -> (Result<Queues, Rejection>, u32) {
        let Some(exchange) = self.namespace.exchanges.get(&run.exchange).copied() else {
            let rejection = Rejection::ExchangeNotFound {
                namespace: self.name.into(),
                exchange: run.exchange.clone(),
            };
            return (Err(rejection), count);
        };
        let read = || self.headers.headers(self.at.place, item);
        let field = |field: &_| self.headers.field(self.at.place, item, field);
        let mut message = LazyMessage::new(&read, &field);
        let left = self.hops_left;
        let (from, extra) = ((self.name, exchange), run.options.routing.as_deref());
        let routed = (self.state).route_with(from, &run.routing_key, extra, &mut message, left);
        let routed = match routed {
            Ok(routed) => routed,
            Err(rejection) => {
                // The hops of a route that fails are not known, so none are left for later messages.
                self.hops_left = 0;
                return (Err(rejection), count);
            }
        };
        self.hops_left = left.saturating_sub(routed.hops);
        let alike = if message.was_read() { 1 } else { count };
        (Ok(routed.queues.into()), alike)
    }
}
