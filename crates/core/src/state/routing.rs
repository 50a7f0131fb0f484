//! Routes a message through the cluster's exchanges, and finds their alternate exchanges.

use crate::data::id::ExchangeId;
use crate::data::row::ExchangeRow;
use crate::exchanges::{LazyHeaders, Routed, route};
use crate::state::State;

impl State {
    /// See [`route`].
    pub(crate) fn route_from(
        &self,
        from: ExchangeId,
        key: &str,
        headers: &mut LazyHeaders<'_>,
        hops_max: usize,
        note: impl FnMut(ExchangeId, Option<u64>),
    ) -> Option<Routed> {
        let alternate_of = |row: &ExchangeRow| self.alternate_of(row);
        route(
            &self.exchanges,
            alternate_of,
            from,
            key,
            headers,
            hops_max,
            note,
        )
    }

    /// The exchange that now gets the messages that match no binding of `row`.
    pub(crate) fn alternate_of(&self, row: &ExchangeRow) -> Option<ExchangeId> {
        let Some(name) = &row.alternate_name else {
            return row.alternate;
        };
        self.namespaces
            .get(&row.namespace)?
            .exchanges
            .get(name)
            .copied()
    }
}
