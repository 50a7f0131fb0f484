//! Removes an exchange: on request, or because it has `auto_delete` and has lost its last binding.

use crate::data::id::ExchangeId;
use crate::data::limits::DELETED_PER_COMMAND_MAX;
use crate::data::row::{LabelsOf, RouteTarget, RowKey};
use crate::state::State;

impl State {
    /// Schedules the deletion of an exchange with `auto_delete`, if it had bindings and has none left.
    pub(crate) fn note_if_unbound(&mut self, id: ExchangeId) {
        if let Some(exchange) = self.exchanges.get(&id)
            && exchange.row.auto_delete
            && exchange.row.next_binding > 0
            && exchange.bindings.is_empty()
        {
            self.unbound.insert(id);
        }
    }

    /// Deletes unbound exchanges, within the entry's limit. Removing the bindings to one may leave further exchanges unbound.
    pub(crate) fn remove_unbound_exchanges(&mut self) {
        for _ in 0..DELETED_PER_COMMAND_MAX {
            let Some(id) = self.unbound.first().copied() else {
                return;
            };
            let target = RouteTarget::Exchange(id);
            let binding = self.edges.bindings_to(target, (ExchangeId(0), 0)).next();
            match binding {
                Some((source, number)) => self.remove_binding(source, number),
                None => self.remove_exchange(id),
            }
        }
    }

    /// Removes an exchange with its own bindings. No edge may lead to it.
    pub(crate) fn remove_exchange(&mut self, id: ExchangeId) {
        self.unbound.remove(&id);
        let Some(exchange) = self.exchanges.remove(&id) else {
            return;
        };
        self.edges.remove_alternate(id, exchange.row.alternate);
        for (number, binding) in exchange.bindings.iter() {
            self.edges.remove(id, *number, binding.to);
            self.labels
                .remove(&exchange.row.namespace, &LabelsOf::Binding(id, *number));
        }
        self.labels
            .remove(&exchange.row.namespace, &LabelsOf::Exchange(id));
        let bindings = exchange.bindings.len() as u64;
        self.binding_count = self.binding_count.saturating_sub(bindings);
        let stored = exchange.bindings.stored_keys().into_iter();
        let gone = stored.map(|number| RowKey::Binding(id, number));
        self.context.gone.extend(gone);
        if let Some(namespace) = self.namespaces.get_unmarked(&exchange.row.namespace) {
            namespace.exchanges.remove(&exchange.row.name);
            namespace.bindings = namespace.bindings.saturating_sub(bindings);
        }
    }
}
