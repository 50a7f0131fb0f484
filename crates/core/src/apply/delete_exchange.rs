//! `DeleteExchange`.

use alloc::vec::Vec;

use super::Answer;
use crate::command::DeleteExchange;
use crate::data::limits::IN_USE_TOLD_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::RouteTarget;
use crate::state::State;

impl State {
    pub(super) fn delete_exchange(&mut self, command: &DeleteExchange) -> Answer {
        let id = self.find_exchange(&command.namespace, &command.exchange)?;
        let there = self.exchanges.get(&id);
        let bindings = there.map_or(0, |exchange| exchange.bindings.len() as u64);
        let by = self.edges.sources(id);
        let by = by.filter_map(|source| self.exchanges.get(&source));
        let by = by.filter(|source| !command.with_sources || source.row.alternate == Some(id));
        let by: Vec<_> = by
            .take(IN_USE_TOLD_MAX)
            .map(|source| source.row.name.clone())
            .collect();
        if !by.is_empty() || (bindings > 0 && !command.with_bindings) {
            return Err(Rejection::ExchangeInUse { by, bindings });
        }
        if let Some(part) = self.delete_part_of_exchange(id) {
            return Ok(part);
        }
        let target = RouteTarget::Exchange(id);
        if let Some(part) = self.delete_some_bindings_to(target) {
            return Ok(part);
        }
        let bindings = bindings + self.remove_bindings_to(target);
        self.remove_exchange(id);
        Ok(Outcome::Unbound { bindings })
    }
}
