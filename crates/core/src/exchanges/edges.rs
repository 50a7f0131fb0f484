//! The routing graph: the edges from each exchange to the targets of its bindings and to its alternate exchange.

use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::data::id::ExchangeId;
use crate::data::row::RouteTarget;

/// Used in place of a binding's number for the edge to an alternate exchange.
const ALTERNATE: u64 = u64::MAX;

/// All edges of the routing graph, as (target, source exchange, binding number).
#[derive(Default)]
pub(crate) struct Edges(BTreeSet<(RouteTarget, ExchangeId, u64)>);

impl Edges {
    pub(crate) fn add(&mut self, from: ExchangeId, number: u64, to: RouteTarget) {
        self.0.insert((to, from, number));
    }

    pub(crate) fn remove(&mut self, from: ExchangeId, number: u64, to: RouteTarget) {
        self.0.remove(&(to, from, number));
    }

    pub(crate) fn add_alternate(&mut self, from: ExchangeId, to: Option<ExchangeId>) {
        if let Some(to) = to {
            self.add(from, ALTERNATE, RouteTarget::Exchange(to));
        }
    }

    pub(crate) fn remove_alternate(&mut self, from: ExchangeId, to: Option<ExchangeId>) {
        if let Some(to) = to {
            self.remove(from, ALTERNATE, RouteTarget::Exchange(to));
        }
    }

    /// The bindings that lead to `to`, as ascending (exchange, binding number), starting at `from`.
    pub(crate) fn bindings_to(
        &self,
        to: RouteTarget,
        from: (ExchangeId, u64),
    ) -> impl Iterator<Item = (ExchangeId, u64)> {
        let all = self.0.range((to, from.0, from.1)..);
        let all = all.take_while(move |(found, ..)| *found == to);
        let all = all.map(|(_, exchange, number)| (*exchange, *number));
        all.filter(|(_, number)| *number != ALTERNATE)
    }

    /// The distinct exchanges that have an edge to `to`.
    pub(crate) fn sources(&self, to: ExchangeId) -> impl Iterator<Item = ExchangeId> {
        let to = RouteTarget::Exchange(to);
        let mut edges = self.0.range((to, ExchangeId(0), 0)..);
        let mut last = None;
        core::iter::from_fn(move || {
            let mut edge = edges.next()?;
            if last == Some(edge.1) {
                // Skip the remaining edges from this source: one exchange may have very many bindings to the same target.
                edges = self
                    .0
                    .range((to, ExchangeId(edge.1.0.checked_add(1)?), 0)..);
                edge = edges.next()?;
            }
            last = (edge.0 == to).then_some(edge.1);
            last
        })
    }

    /// An upper bound on the edges that [`Edges::way`] examines to find a path to `to`, capped at `max`.
    pub(crate) fn path_search_cost(&self, to: ExchangeId, max: usize) -> usize {
        if self.sources(to).next().is_none() {
            return 0;
        }
        let first = (RouteTarget::Exchange(ExchangeId(0)), ExchangeId(0), 0);
        self.0.range(first..).take(max).count()
    }

    /// The exchanges on a path from `from` to `to`, both included; `None` if there is no path.
    pub(crate) fn way(&self, from: ExchangeId, to: ExchangeId) -> Option<Vec<ExchangeId>> {
        // Search backwards from `to`: a forward search would also visit the far more numerous edges to queues.
        let mut leads_to: BTreeMap<ExchangeId, ExchangeId> = BTreeMap::from([(to, to)]);
        let mut open = Vec::from([to]);
        while !leads_to.contains_key(&from) {
            let at = open.pop()?;
            for source in self.sources(at) {
                if let Entry::Vacant(entry) = leads_to.entry(source) {
                    entry.insert(at);
                    open.push(source);
                }
            }
        }
        let mut way = Vec::from([from]);
        let mut at = from;
        while at != to {
            at = *leads_to.get(&at)?;
            way.push(at);
        }
        Some(way)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exchange(id: u64) -> RouteTarget {
        RouteTarget::Exchange(ExchangeId(id))
    }

    #[test]
    fn ways_are_found_by_bindings_and_alternates() {
        let mut edges = Edges::default();
        edges.add(ExchangeId(1), 0, exchange(2));
        edges.add(ExchangeId(1), 1, exchange(2));
        edges.add_alternate(ExchangeId(2), Some(ExchangeId(3)));
        let way = |edges: &Edges, from, to| {
            let way = edges.way(ExchangeId(from), ExchangeId(to));
            way.map(|way| way.iter().map(|id| id.0).collect::<Vec<_>>())
        };
        assert_eq!(way(&edges, 1, 3), Some(Vec::from([1, 2, 3])));
        assert_eq!(way(&edges, 3, 1), None);
        assert_eq!(way(&edges, 2, 2), Some(Vec::from([2])));
        let sources: Vec<_> = edges.sources(ExchangeId(2)).collect();
        assert_eq!(sources, [ExchangeId(1)]);
        edges.remove_alternate(ExchangeId(2), Some(ExchangeId(3)));
        assert_eq!(way(&edges, 1, 3), None);
        let bindings: Vec<_> = edges.bindings_to(exchange(2), (ExchangeId(1), 1)).collect();
        assert_eq!(bindings, [(ExchangeId(1), 1)]);
    }
}
