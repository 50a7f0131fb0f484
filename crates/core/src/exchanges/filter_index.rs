//! Finds bindings by the values that their filters require. So a topic with a subscription for each customer evaluates only that customer's filter.
//!
//! Which filters are evaluated decides when a route's budget is used up. So it depends only on the bindings, not on their history.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::headers::{HeaderIndex, ascending};
use super::message::LazyMessage;
use crate::data::exchange::{BindingRule, ExchangeType};
use crate::data::filter::Field;
use crate::filters::{Budget, hashes_of, value_hash};

/// A filter is indexed by each combination of its values. A field is left out if it would make more than this, since one command may
/// remove thousands of bindings.
const COMBINATIONS_MAX: usize = 256;
/// The fields by which one filter is indexed.
const FIELDS_MAX: usize = 8;

#[derive(Default)]
pub(super) struct FilterIndex {
    combinations: HeaderIndex,
    /// How often each field is required.
    fields: BTreeMap<Field, usize>,
}

/// What a binding is indexed by.
pub(super) struct Indexed<'a> {
    fields: Vec<&'a Field>,
    combinations: Vec<Box<[u64]>>,
}

impl<'a> Indexed<'a> {
    /// `None` if the rule's filter requires no value, or if its key or its headers matter, too.
    pub(super) fn of(kind: ExchangeType, rule: &'a BindingRule) -> Option<Self> {
        let filter = rule.filter.as_ref().filter(|_| match kind {
            ExchangeType::Fanout => true,
            ExchangeType::Headers => rule.headers.is_empty() && !rule.any,
            ExchangeType::Direct | ExchangeType::Topic => false,
        })?;
        let (mut fields, mut combinations) = (Vec::new(), Vec::from([Vec::new()]));
        let conjuncts = filter.condition().conjuncts().into_iter();
        let required = conjuncts.filter_map(|conjunct| conjunct.required_values());
        for (field, values) in required.take(FIELDS_MAX) {
            if combinations.len() * values.len() <= COMBINATIONS_MAX {
                let longer = combinations.iter().flat_map(|begun: &Vec<u64>| {
                    let with = |value| [&begun[..], &[value_hash(field, value)]].concat();
                    values.iter().copied().map(with)
                });
                combinations = longer.collect();
                fields.push(field);
            }
        }
        let sorted = |hashes: Vec<u64>| ascending(hashes.into_iter()).into();
        (!fields.is_empty()).then(|| Self {
            fields,
            combinations: combinations.into_iter().map(sorted).collect(),
        })
    }
}

impl FilterIndex {
    pub(super) fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    pub(super) fn add(&mut self, number: u64, indexed: Indexed<'_>) {
        self.combinations.add_lists(number, indexed.combinations);
        for field in indexed.fields {
            *self.fields.entry(field.clone()).or_default() += 1;
        }
    }

    pub(super) fn remove(&mut self, number: u64, indexed: Indexed<'_>) {
        self.combinations.remove_lists(number, indexed.combinations);
        for field in indexed.fields {
            match self.fields.get_mut(field) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.fields.remove(field)),
            }
        }
    }

    /// The bindings whose filters a message may pass, ascending. `None` if the budget is used up.
    pub(super) fn candidates(
        &self,
        message: &mut LazyMessage<'_>,
        budget: &mut Budget,
    ) -> Option<Vec<u64>> {
        let known = message.fields(self.fields.keys(), budget)?;
        let mut hashes = Vec::new();
        for field in self.fields.keys() {
            let found = known.get(field)?;
            budget.bytes(found.values.len().saturating_mul(field.name().len()))?;
            let values = found.values.iter();
            hashes.extend(values.flat_map(|value| hashes_of(field, value)));
        }
        Some(self.combinations.candidates_with(hashes.into_iter()))
    }
}

#[cfg(test)]
mod tests {
    use std::vec;

    use super::*;
    use crate::data::filter::{FieldValues, Filter, Node, Operator, Value};

    #[test]
    fn a_value_that_all_filters_require_makes_none_a_candidate() {
        let is = |name: &str, number: i64| {
            let test =
                Operator::Equal.of([Operator::Element.of([]), Value::Integer(number).into()]);
            Node::AnyValue(Field::Header(name.into())).of([test])
        };
        let rule = |customer| {
            let condition = Operator::And.of([is("kind", 7), is("customer", customer)]);
            BindingRule {
                filter: Some(Filter::new("".into(), condition).into()),
                ..BindingRule::default()
            }
        };
        let rules = Vec::from_iter((0..100_000).map(rule));
        let indexed = |rule| Indexed::of(ExchangeType::Fanout, rule).unwrap();
        let mut index = FilterIndex::default();
        for (number, rule) in (0..).zip(&rules) {
            index.add(number, indexed(rule));
        }
        let read = |_: &_| FieldValues {
            values: vec![Value::Text("7".into())],
            bytes_read: 0,
        };
        let mut message = LazyMessage::new(&Vec::new, &read);
        let found = index.candidates(&mut message, &mut Budget::of_hops(3));
        assert_eq!(found, Some(vec![7]));
        for (number, rule) in (0..).zip(&rules) {
            index.remove(number, indexed(rule));
        }
        assert!(index.is_empty());
    }
}
