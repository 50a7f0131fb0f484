//! Filters on the drawn headers. Most have a form that the core indexes.

use std::sync::Arc;

use ticketrail_core::filter::{
    Expression, Field, FieldValues, Fields, Filter, Node, Operator, Value,
};

use super::super::dice::Dice;
use super::super::headers::{NAMES, fields_of};

pub(super) fn filter(dice: &mut Dice) -> Arc<Filter> {
    let join = *dice.pick(&[Operator::And, Operator::And, Operator::Or]);
    let condition = join.of((0..dice.between(1, 3)).map(|_| test(dice)));
    Arc::new(Filter::new(format!("{condition:?}"), condition))
}

/// Any operator, with any number of any operands.
pub(super) fn wild_filter(dice: &mut Dice) -> Arc<Filter> {
    use Operator::*;
    let operators = [
        Element,
        Not,
        And,
        Or,
        IsNull,
        IsObject,
        Convert,
        Equal,
        Less,
        LessOrEqual,
        In,
        InRounded,
        Like,
        EqualIgnoringCase,
        InNetwork,
        Add,
        Subtract,
        Multiply,
        Divide,
        Remainder,
    ];
    let field = Field::Header(dice.pick(&NAMES).to_string());
    let operator = *dice.pick(&operators);
    let operands = (0..dice.below(4)).map(|_| match dice.one_in(3) {
        true => Node::Field(field.clone()).of([]),
        false => dice.pick(&wild_values()).clone().into(),
    });
    let test = operator.of(operands);
    let condition = Node::AnyValue(field).of([test]);
    Arc::new(Filter::new(format!("{condition:?}"), condition))
}

/// The fields of a dead letter that has none of the drawn headers, and one that no drawn filter reads.
pub(super) fn wild_fields(dice: &mut Dice) -> Fields {
    let other = dice
        .pick(&[
            Field::Property("type".to_owned()),
            Field::Body(".a".to_owned()),
        ])
        .clone();
    let found = FieldValues {
        values: vec![dice.pick(&wild_values()).clone()],
        bytes_read: 1,
    };
    let mut fields = fields_of(&Vec::new());
    fields.insert(other, found);
    fields
}

fn wild_values() -> [Value; 7] {
    [
        Value::Null,
        Value::Boolean(true),
        Value::Integer(i64::MIN),
        Value::real(-1.0),
        Value::Text("%\\".to_owned()),
        Value::Object,
        Value::Opaque,
    ]
}

fn test(dice: &mut Dice) -> Expression {
    use Operator::{Convert, Element, Equal, In, InRounded, Less, Not};
    let literals = [
        Value::Integer(7),
        Value::real(3.0),
        Value::real(7.000_000_1),
        Value::Text("7".to_owned()),
        Value::Text("red".to_owned()),
    ];
    let value = match dice.one_in(2) {
        true => Convert.of([Element.of([])]),
        false => Element.of([]),
    };
    let list = Vec::from_iter((0..dice.between(1, 2)).map(|_| dice.pick(&literals).clone().into()));
    let test = dice
        .pick(&[Equal, In, InRounded, Less])
        .of([value].into_iter().chain(list));
    let test = Node::AnyValue(Field::Header(dice.pick(&NAMES).to_string())).of([test]);
    if dice.one_in(6) { Not.of([test]) } else { test }
}
