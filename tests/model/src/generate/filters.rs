//! Filters on the drawn headers. Most have a form that the core indexes.

use std::sync::Arc;

use ticketrail_core::filter::{Expression, Field, Filter, Node, Operator, Value};

use super::super::dice::Dice;
use super::super::headers::NAMES;

pub(super) fn filter(dice: &mut Dice) -> Arc<Filter> {
    let join = *dice.pick(&[Operator::And, Operator::And, Operator::Or]);
    let condition = join.of((0..dice.between(1, 3)).map(|_| test(dice)));
    Arc::new(Filter::new(format!("{condition:?}"), condition))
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
