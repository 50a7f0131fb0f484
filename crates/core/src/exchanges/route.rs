//! Routes a message from an exchange to queues.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::Exchange;
use super::message::LazyMessage;
use crate::collections::tracked::Tracked;
use crate::data::id::{ExchangeId, QueueId};
use crate::data::row::{ExchangeRow, RouteTarget};
use crate::filters::Budget;

/// Where a message goes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Routed {
    /// The queues reached, ascending and without duplicates.
    pub(crate) queues: Vec<QueueId>,
    /// The number of exchanges and queues that the message visits, counting repeated visits, plus the work of filters.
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
    message: &mut LazyMessage<'_>,
    hops_max: usize,
    mut note: impl FnMut(ExchangeId, Option<u64>),
) -> Option<Routed> {
    let (mut queues, mut budget) = (Vec::new(), Budget::of_hops(hops_max));
    budget.hops(1)?;
    // These stay empty, and allocate nothing, unless the message passes a second exchange.
    let (mut seen, mut open) = (BTreeSet::new(), Vec::new());
    let mut is_new = |exchange| exchange != from && seen.insert(exchange);
    let mut first = Some(from);
    while let Some(at) = first.take().or_else(|| open.pop()) {
        let Some(exchange) = exchanges.get(&at).filter(|_| !stops_at(at)) else {
            continue;
        };
        let mut is_taken = false;
        exchange.each_taking(key, message, &mut budget, |number, to| {
            is_taken = true;
            note(at, Some(number));
            match to {
                RouteTarget::Queue(queue) => queues.push(queue),
                RouteTarget::Exchange(next) if is_new(next) => open.push(next),
                RouteTarget::Exchange(_) => {}
            }
        })?;
        if !is_taken && let Some(alternate) = alternate_of(&exchange.row) {
            note(at, None);
            if is_new(alternate) {
                open.push(alternate);
            }
            budget.hops(1)?;
        }
    }
    queues.sort_unstable();
    queues.dedup();
    let hops = budget.hops_used();
    Some(Routed { queues, hops })
}
