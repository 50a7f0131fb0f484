//! Routes a message through the cluster's exchanges, and finds their alternate exchanges.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::iter::once;

use crate::command::{ExtraRouting, delay_queue_of};
use crate::data::exchange::Headers;
use crate::data::filter::FieldReader;
use crate::data::id::ExchangeId;
use crate::data::labels::Labels;
use crate::data::limits::ROUTE_HOPS_MAX;
use crate::data::outcome::Rejection;
use crate::data::row::{ExchangeRow, LabelsOf};
use crate::exchanges::{LazyMessage, Routed, route};
use crate::state::State;

impl State {
    /// See [`route`].
    pub(crate) fn route_from(
        &self,
        from: ExchangeId,
        key: &str,
        message: &mut LazyMessage<'_>,
        hops_max: usize,
        note: impl FnMut(ExchangeId, Option<u64>),
    ) -> Option<Routed> {
        let alternate_of = |row: &ExchangeRow| self.alternate_of(row);
        route(
            &self.exchanges,
            (alternate_of, |_| false),
            from,
            key,
            message,
            hops_max,
            note,
        )
    }

    /// Routes a message by its key and by `extra`. Fails with `TooManyCopies` beyond `hops_max`, or with `QueueNotFound` for a delay queue.
    pub(crate) fn route_with(
        &self,
        (namespace, from): (&str, ExchangeId),
        key: &str,
        extra: Option<&ExtraRouting>,
        message: &mut LazyMessage<'_>,
        hops_max: usize,
    ) -> Result<Routed, Rejection> {
        let limit = ROUTE_HOPS_MAX as u64;
        let Some(extra) = extra else {
            let routed = self.route_from(from, key, message, hops_max, |_, _| {});
            return routed.ok_or(Rejection::TooManyCopies { limit });
        };
        let names = extra.delayed_by.iter();
        let delaying = names.filter_map(|name| self.find_exchange(namespace, name).ok());
        let delaying: BTreeSet<_> = delaying.collect();
        let stops_at = |exchange| delaying.contains(&exchange);
        let routed = self.route_keys(from, (key, &extra.more_keys), message, hops_max, stops_at);
        let (mut routed, stops) = routed.ok_or(Rejection::TooManyCopies { limit })?;
        for exchange in stops.iter().filter_map(|id| self.exchanges.get(id)) {
            let queue = delay_queue_of(&exchange.row.name);
            let found = self.find_target(namespace, &queue).ok();
            let found = found.filter(|id| self.queues.get(id).is_some_and(|it| it.is_work_queue()));
            let Some(id) = found else {
                let namespace = namespace.into();
                return Err(Rejection::QueueNotFound { namespace, queue });
            };
            routed.queues.push(id);
        }
        routed.queues.sort_unstable();
        routed.queues.dedup();
        Ok(routed)
    }

    /// The names of the first exchanges on each route of a message whose labels are `wanted`, beginning with `exchange` itself.
    #[must_use]
    pub fn first_exchanges_with(
        &self,
        (namespace, exchange): (&str, &str),
        keys: (&str, &[String]),
        (headers, fields): (&dyn Fn() -> Headers, FieldReader<'_>),
        wanted: impl Fn(&Labels) -> bool,
    ) -> Vec<String> {
        let stops_at = |id| wanted(&self.labels(&LabelsOf::Exchange(id)));
        let mut message = LazyMessage::new(headers, fields);
        let from = self.find_exchange(namespace, exchange).ok();
        let routed = from
            .and_then(|from| self.route_keys(from, keys, &mut message, ROUTE_HOPS_MAX, stops_at));
        let stops = routed.into_iter().flat_map(|(_, stops)| stops);
        let stops = stops.filter_map(|id| self.exchanges.get(&id));
        stops.map(|exchange| exchange.row.name.clone()).collect()
    }

    /// Routes by each key. Returns the queues, unsorted, and the exchanges at which the message has stopped.
    fn route_keys(
        &self,
        from: ExchangeId,
        (key, more_keys): (&str, &[String]),
        message: &mut LazyMessage<'_>,
        hops_max: usize,
        stops_at: impl Fn(ExchangeId) -> bool,
    ) -> Option<(Routed, BTreeSet<ExchangeId>)> {
        let (mut all, mut stops) = (Routed::default(), BTreeSet::new());
        for key in once(key).chain(more_keys.iter().map(String::as_str)) {
            let alternate_of = |row: &ExchangeRow| self.alternate_of(row);
            let stop = |exchange| {
                let is_stop = stops_at(exchange);
                stops.extend(is_stop.then_some(exchange));
                is_stop
            };
            let (turns, left) = ((alternate_of, stop), hops_max - all.hops);
            let one = route(&self.exchanges, turns, from, key, message, left, |_, _| {})?;
            all.queues.extend(one.queues);
            all.hops += one.hops;
        }
        Some((all, stops))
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
