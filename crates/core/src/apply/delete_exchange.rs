//! `DeleteExchange`.

use alloc::vec::Vec;

use super::Answer;
use crate::command::DeleteExchange;
use crate::data::id::ExchangeId;
use crate::data::limits::IN_USE_TOLD_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::{LabelsOf, RowKey};
use crate::state::State;

impl State {
    pub(super) fn delete_exchange(&mut self, command: &DeleteExchange) -> Answer {
        let id = self.find_exchange(&command.namespace, &command.exchange)?;
        let there = self.exchanges.get(&id);
        let bindings = there.map_or(0, |exchange| exchange.bindings.len() as u64);
        let by = self.edges.sources(id).take(IN_USE_TOLD_MAX);
        let by = by.filter_map(|source| self.exchanges.get(&source));
        let by: Vec<_> = by.map(|source| source.row.name.clone()).collect();
        if !by.is_empty() || (bindings > 0 && !command.with_bindings) {
            return Err(Rejection::ExchangeInUse { by, bindings });
        }
        if let Some(part) = self.delete_part_of_exchange(id) {
            return Ok(part);
        }
        self.remove_exchange(id);
        Ok(Outcome::Unbound { bindings })
    }

    fn remove_exchange(&mut self, id: ExchangeId) {
        let Some(exchange) = self.exchanges.remove(&id) else {
            return;
        };
        self.edges.remove_alternate(id, exchange.row.alternate);
        for (number, binding) in exchange.bindings.iter() {
            self.edges.remove(id, *number, binding.to);
            self.labels.remove(&LabelsOf::Binding(id, *number));
        }
        self.labels.remove(&LabelsOf::Exchange(id));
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
