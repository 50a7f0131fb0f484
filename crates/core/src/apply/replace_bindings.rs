//! `ReplaceBindings`.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::create_binding::Strictness;
use super::{Answer, check};
use crate::command::ReplaceBindings;
use crate::data::limits::DELETED_PER_COMMAND_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::{BindingRow, LabelsOf};
use crate::state::State;

impl State {
    pub(super) fn replace_bindings(&mut self, command: &ReplaceBindings) -> Answer {
        let (namespace, prefix) = (&command.namespace, command.key_prefix.as_str());
        let (id, to) = self.binding_ends(namespace, &command.exchange, &command.to)?;
        let between = self.edges.bindings_to(to, (id, 0));
        let between = between.take_while(|(exchange, _)| *exchange == id);
        let between: Vec<_> = between.take(DELETED_PER_COMMAND_MAX + 1).collect();
        let must = "have at most 5,000 bindings from the exchange";
        check(
            between.len() <= DELETED_PER_COMMAND_MAX,
            "binding.queue",
            must,
        )?;

        let with_key = |(_, number)| {
            let key = &self.exchanges.get(&id)?.bindings.get(&number)?.rule.key;
            key.starts_with(prefix).then_some((number, key))
        };
        let (replaced, keys): (Vec<u64>, BTreeSet<_>) =
            between.into_iter().filter_map(with_key).unzip();
        if !keys.into_iter().eq(&command.expected_keys) {
            return Err(Rejection::BindingNotFound);
        }

        let new = command
            .rule
            .clone()
            .map(|rule| BindingRow::sorted(to, rule));
        if let Some(new) = &new {
            let must = "begin with the prefix of the replaced keys";
            check(
                new.rule.key.starts_with(prefix),
                "binding.routing_key",
                must,
            )?;
            let labels = |number: &u64| self.labels(&LabelsOf::Binding(id, *number));
            let before = replaced.iter().map(labels).max_by_key(|it| it.weight());
            self.check_labels(
                namespace,
                "labels",
                &before.unwrap_or_default(),
                &command.labels,
            )?;
            self.check_rule(id, &new.rule, Strictness::OfExchange)?;
            if replaced.is_empty() {
                self.check_further_binding(namespace, id, to)?;
            }
        }
        for number in replaced {
            self.remove_binding(id, number);
        }
        if let Some(number) = new.and_then(|new| self.add_binding(id, new)) {
            let of = LabelsOf::Binding(id, number);
            self.set_labels(namespace, of, command.labels.clone());
        }
        Ok(Outcome::Done)
    }
}
