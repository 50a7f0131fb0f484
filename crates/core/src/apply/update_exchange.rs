//! `UpdateExchange`.

use super::Answer;
use crate::command::UpdateExchange;
use crate::data::outcome::Outcome;
use crate::state::State;

impl State {
    pub(super) fn update_exchange(&mut self, command: &UpdateExchange) -> Answer {
        let id = self.find_exchange(&command.namespace, &command.exchange)?;
        let wanted = command.alternate_exchange.as_deref();
        let Some(row) = self.exchanges.get(&id).map(|exchange| &exchange.row) else {
            return Ok(Outcome::Done);
        };
        let (alternate, name) =
            self.find_alternate(&command.namespace, wanted, row.rabbitmq_rules)?;
        let before = row.alternate;
        if alternate == before && name == row.alternate_name {
            return Ok(Outcome::Done);
        }
        // Remove the edge to the current alternate exchange first, so that the cycle check ignores it.
        self.edges.remove_alternate(id, before);
        let checked = alternate.map_or(Ok(()), |alternate| self.check_no_cycle(id, alternate));
        if checked.is_err() {
            self.edges.add_alternate(id, before);
        }
        checked?;
        self.edges.add_alternate(id, alternate);
        if let Some(exchange) = self.exchanges.get_mut(&id) {
            exchange.row.alternate = alternate;
            exchange.row.alternate_name = name;
        }
        Ok(Outcome::Done)
    }
}
