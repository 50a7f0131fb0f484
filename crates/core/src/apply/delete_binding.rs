//! `DeleteBinding`.

use super::Answer;
use crate::command::DeleteBinding;
use crate::data::id::ExchangeId;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::LabelsOf;
use crate::exchanges::Binding;
use crate::state::State;
use crate::view::BindingPlace;

impl State {
    pub(super) fn delete_binding(&mut self, command: &DeleteBinding) -> Answer {
        let (id, number) = self.find_binding(&command.namespace, &command.binding)?;
        self.remove_binding(id, number);
        Ok(Outcome::Done)
    }

    /// The binding that is equal to this one, or who is missing.
    pub(crate) fn find_binding(
        &self,
        namespace: &str,
        binding: &Binding,
    ) -> Result<BindingPlace, Rejection> {
        let id = self.find_exchange(namespace, &binding.exchange)?;
        let binding = self.binding_row(namespace, binding)?;
        let exchange = self.exchanges.get(&id);
        let number = exchange.and_then(|exchange| exchange.find(&binding));
        Ok((id, number.ok_or(Rejection::BindingNotFound)?))
    }

    pub(crate) fn remove_binding(&mut self, exchange: ExchangeId, number: u64) {
        let there = self.exchanges.get_mut(&exchange);
        if let Some(binding) = there.and_then(|exchange| exchange.remove(number)) {
            self.arrows.remove(exchange, number, binding.to);
            self.labels.remove(&LabelsOf::Binding(exchange, number));
            self.binding_count = self.binding_count.saturating_sub(1);
        }
    }
}
