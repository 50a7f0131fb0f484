//! The values without which no message passes a filter. An index finds the filter by their hashes.

use alloc::vec::Vec;
use core::iter::once;

use super::operand::Operand;
use crate::data::digest;
use crate::data::filter::{Expression, Field, Node, Operator, Value};

impl Expression {
    /// If this condition only asks whether a field has one of some values: that field and those values.
    #[must_use]
    pub fn required_values(&self) -> Option<(&Field, Vec<&Value>)> {
        let (Node::AnyValue(field), [test]) = (&self.node, &self.operands[..]) else {
            return None;
        };
        let Node::Operator(Operator::Equal | Operator::In | Operator::InRounded) = test.node else {
            return None;
        };
        let (first, list) = test.operands.split_first()?;
        let first = match (&first.node, &first.operands[..]) {
            (Node::Operator(Operator::Convert), [converted]) => converted,
            _ => first,
        };
        let literals = list.iter().map(|member| match &member.node {
            Node::Literal(value) => Some(value),
            _ => None,
        });
        let literals = literals.collect::<Option<_>>()?;
        (first.node == Node::Operator(Operator::Element)).then_some((field, literals))
    }
}

/// Values that are equal, even if only when rounded, have the same hash.
pub(crate) fn value_hash(field: &Field, value: &Value) -> u64 {
    hash(field, value.into())
}

/// The hashes of the literals that a message's value may equal: as it is, or converted.
pub(crate) fn hashes_of(field: &Field, value: &Value) -> impl Iterator<Item = u64> {
    let converted = Operand::from(value).unary(Operator::Convert);
    once(value_hash(field, value)).chain(once(hash(field, converted)))
}

fn hash(field: &Field, value: Operand<'_>) -> u64 {
    let hash = digest::bytes(0, field.name().as_bytes());
    match value {
        Operand::Text(text) => digest::bytes(hash, text.as_bytes()),
        Operand::Boolean(flag) => digest::word(hash, 1 + u64::from(flag)),
        // Adding 0 turns -0 into 0.
        _ => (value.rounded().number()).map_or(hash, |it| digest::word(hash, (it + 0.0).to_bits())),
    }
}
