//! Evaluates a filter for one message.

use super::budget::Budget;
use super::operand::Operand;
use crate::data::filter::{Expression, Field, FieldReader, Fields, Filter, Node, Operator, Value};
use crate::data::limits::ROUTE_HOPS_MAX;

impl Filter {
    /// Whether a message passes. `fields` must have all that the filter reads. `None` if the budget is used up.
    pub(crate) fn passes(&self, fields: &Fields, budget: &mut Budget) -> Option<bool> {
        Evaluation { fields, budget }.holds(self.condition())
    }

    /// The first of the filter's [conjuncts](Expression::conjuncts) that a message fails, or `None` if it passes. `fields` keeps what was read
    /// of the message. A condition that takes more work than a publish may counts as failed.
    #[must_use]
    pub fn first_failure(&self, read: FieldReader<'_>, fields: &mut Fields) -> Option<&Expression> {
        let mut budget = Budget::of_hops(ROUTE_HOPS_MAX);
        for field in self.fields() {
            if !fields.contains_key(field) {
                let found = read(field);
                if budget.bytes(found.bytes_read as usize).is_none() {
                    return Some(self.condition());
                }
                fields.insert(field.clone(), found);
            }
        }
        let budget = &mut budget;
        let mut evaluation = Evaluation { fields, budget };
        let mut conjuncts = self.condition().conjuncts().into_iter();
        conjuncts.find(|conjunct| evaluation.holds(conjunct) != Some(true))
    }
}

/// Each method returns `None` if the budget is used up.
struct Evaluation<'a, 'b> {
    fields: &'a Fields,
    budget: &'b mut Budget,
}

impl<'a> Evaluation<'a, '_> {
    fn holds(&mut self, condition: &'a Expression) -> Option<bool> {
        let result = self.value(condition, Operand::Null)?;
        Some(matches!(result, Operand::Boolean(true)))
    }

    fn value(&mut self, expression: &'a Expression, element: Operand<'a>) -> Option<Operand<'a>> {
        let result = match (&expression.node, &expression.operands[..]) {
            (Node::Literal(value), []) => value.into(),
            (Node::Field(field), []) => match self.values(field) {
                [] => Operand::Null,
                [only] => only.into(),
                _ => Operand::Opaque,
            },
            (Node::AnyValue(field), [test]) => match self.values(field) {
                [] => Operand::Null,
                values => join(true, values.iter().map(|one| self.value(test, one.into())))?,
            },
            (Node::Operator(operator), operands) => self.apply(*operator, operands, element)?,
            _ => Operand::Null,
        };
        // Whoever takes a text reads it at least once.
        self.budget.steps(1)?;
        self.budget.bytes(result.bytes())?;
        Some(result)
    }

    fn values(&self, field: &Field) -> &'a [Value] {
        self.fields.get(field).map_or(&[], |found| &found.values)
    }

    fn apply(
        &mut self,
        operator: Operator,
        operands: &'a [Expression],
        element: Operand<'a>,
    ) -> Option<Operand<'a>> {
        let mut value = |operand| self.value(operand, element);
        Some(match (operator, operands) {
            (Operator::Element, []) => element,
            (Operator::And, _) => join(false, operands.iter().map(value))?,
            (Operator::Or, _) => join(true, operands.iter().map(value))?,
            (Operator::In | Operator::InRounded, [first, list @ ..]) => {
                let prepared = |operand: Operand<'a>| match operator {
                    Operator::InRounded => operand.rounded(),
                    _ => operand,
                };
                let first = prepared(value(first)?);
                let is_equal = |other| Some(first.is_listed_as(prepared(value(other)?)));
                join(true, list.iter().map(is_equal))?
            }
            (Operator::Like, [text, pattern]) => {
                let (text, pattern) = (value(text)?, value(pattern)?);
                text.like(pattern, self.budget)?
            }
            (Operator::InNetwork, [address, network, bits]) => {
                value(address)?.in_network(value(network)?, value(bits)?)
            }
            (_, [only]) => value(only)?.unary(operator),
            (_, [left, right]) => value(left)?.binary(operator, value(right)?),
            _ => Operand::Null,
        })
    }
}

/// `Or` if true is `decisive`, and `And` if false is. It stops at the first decisive operand.
fn join<'a>(
    decisive: bool,
    operands: impl Iterator<Item = Option<Operand<'a>>>,
) -> Option<Operand<'a>> {
    let mut result = Operand::Boolean(!decisive);
    for operand in operands {
        match operand? {
            Operand::Boolean(flag) if flag == decisive => return Some(Operand::Boolean(decisive)),
            Operand::Boolean(_) => {}
            _ => result = Operand::Null,
        }
    }
    Some(result)
}
