//! Routes a message from an exchange to queues.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::ops::ControlFlow;

use super::Exchange;
use crate::collections::tracked::Tracked;
use crate::data::exchange::Headers;
use crate::data::id::{ExchangeId, QueueId};
use crate::data::row::{ExchangeRow, RouteTarget};

/// The headers of one message, read when they are asked for.
pub(crate) struct LazyHeaders<'a> {
    read: &'a dyn Fn() -> Headers,
    known: Option<Headers>,
}

impl<'a> LazyHeaders<'a> {
    pub(crate) fn new(read: &'a dyn Fn() -> Headers) -> Self {
        Self { read, known: None }
    }

    pub(super) fn get(&mut self) -> &Headers {
        self.known.get_or_insert_with(self.read)
    }

    /// Whether the headers were read, so that the route depends on them.
    pub(crate) fn were_asked_for(&self) -> bool {
        self.known.is_some()
    }
}

/// Where a message goes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Routed {
    /// The queues reached, ascending and without duplicates.
    pub(crate) queues: Vec<QueueId>,
    /// The number of exchanges and queues that the message visits, counting repeated visits.
    pub(crate) hops: usize,
}

/// Finds the queues that a message reaches from the exchange `from`. Returns `None` as soon as it visits more than `hops_max` exchanges
/// and queues. `note` is called for each edge followed, with the source exchange and the binding's number, or `None` for the edge to
/// an alternate exchange. The message goes no further than an exchange for which `stops_at` is true.
pub(crate) fn route(
    exchanges: &Tracked<ExchangeId, Exchange>,
    (alternate_of, mut stops_at): (
        impl Fn(&ExchangeRow) -> Option<ExchangeId>,
        impl FnMut(ExchangeId) -> bool,
    ),
    from: ExchangeId,
    key: &str,
    headers: &mut LazyHeaders<'_>,
    hops_max: usize,
    mut note: impl FnMut(ExchangeId, Option<u64>),
) -> Option<Routed> {
    let (mut queues, mut hops) = (Vec::new(), 0);
    let mut hop = || {
        hops += 1;
        match hops > hops_max {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    };
    hop().continue_value()?;
    // These stay empty, and allocate nothing, unless the message passes a second exchange.
    let (mut seen, mut open) = (BTreeSet::new(), Vec::new());
    let mut is_new = |exchange| exchange != from && seen.insert(exchange);
    let mut first = Some(from);
    while let Some(at) = first.take().or_else(|| open.pop()) {
        let Some(exchange) = exchanges.get(&at).filter(|_| !stops_at(at)) else {
            continue;
        };
        let mut is_taken = false;
        let (index, bindings) = (&exchange.index, &exchange.bindings);
        let told = index.each(bindings, key, headers, &mut |number| {
            is_taken = true;
            note(at, Some(number));
            match bindings.get(&number).map(|binding| binding.to) {
                Some(RouteTarget::Queue(queue)) => queues.push(queue),
                Some(RouteTarget::Exchange(next)) if is_new(next) => open.push(next),
                _ => {}
            }
            hop()
        });
        told.continue_value()?;
        if !is_taken && let Some(alternate) = alternate_of(&exchange.row) {
            note(at, None);
            if is_new(alternate) {
                open.push(alternate);
            }
            hop().continue_value()?;
        }
    }
    queues.sort_unstable();
    queues.dedup();
    Some(Routed { queues, hops })
}
