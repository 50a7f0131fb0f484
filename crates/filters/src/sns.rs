//! The filter policies of Amazon SNS, with its limits and the wording of its errors.

use std::net::IpAddr;

use serde_json::{Map, Value as Json};
use ticketrail_core::filter::{Expression, Field, Node, Operator, Value};

use crate::invalid::{Result, check_name, invalid, shortened};
use crate::like::push_literal;

/// The keys at the top of a policy.
const KEYS_MAX: usize = 5;
/// The product of the numbers of values. The branches of `$or` add up.
const COMBINATIONS_MAX: usize = 150;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Attributes,
    Body,
}

pub(crate) fn parse(text: &str, scope: Scope) -> Result<Expression> {
    let policy: Map<String, Json> = serde_json::from_str(text)
        .or_else(|error| invalid(format_args!("failed to parse JSON: {error}")))?;
    if policy.len() > KEYS_MAX {
        return invalid(format_args!(
            "Filter policy can not have more than {KEYS_MAX} keys"
        ));
    }
    let (mut condition, _) = object(&policy, scope, "")?;
    // Only `exists` could pass a body that is no JSON.
    if scope == Scope::Body && has_absence(&condition) {
        let body = Node::Field(Field::Body(String::new())).of([]);
        (condition.operands).insert(0, Operator::IsObject.of([body]));
    }
    Ok(condition)
}

/// The condition of an object at `path`, and its combinations.
fn object(policy: &Map<String, Json>, scope: Scope, path: &str) -> Result<(Expression, usize)> {
    let (mut conditions, mut combinations) = (Vec::new(), 1);
    for (key, value) in policy {
        let below = format!("{path}.{key}");
        check_name(&below)?;
        let (condition, count) = match value {
            Json::Array(rules) if rules.is_empty() => {
                return invalid("Empty arrays are not allowed");
            }
            Json::Array(branches) if key == "$or" => either(branches, scope, path)?,
            Json::Array(rules) => {
                let field = match scope {
                    Scope::Attributes => Field::Header(key.clone()),
                    Scope::Body => Field::Body(below),
                };
                (any_rule(&field, rules)?, rules.len())
            }
            Json::Object(_) if scope == Scope::Attributes => {
                return invalid(
                    "Filter policy scope MessageAttributes does not support nested filter policy",
                );
            }
            Json::Object(inner) if inner.is_empty() => {
                return invalid("Empty objects are not allowed");
            }
            Json::Object(inner) => object(inner, scope, &below)?,
            _ => {
                let key = shortened(key);
                return invalid(format_args!("\"{key}\" must be an object or an array"));
            }
        };
        combinations *= count;
        if combinations > COMBINATIONS_MAX {
            return invalid(format_args!(
                "Filter policy is too complex: its values make more than {COMBINATIONS_MAX} combinations"
            ));
        }
        conditions.push(condition);
    }
    Ok((Operator::And.of(conditions), combinations))
}

fn either(branches: &[Json], scope: Scope, path: &str) -> Result<(Expression, usize)> {
    let branch = |branch: &Json| match branch.as_object() {
        Some(policy) if branches.len() > 1 && !policy.is_empty() => object(policy, scope, path),
        _ => invalid("$or must have an array of two or more policies"),
    };
    let branches: Vec<_> = branches.iter().map(branch).collect::<Result<_>>()?;
    let combinations = branches.iter().map(|(_, count)| count).sum();
    let conditions = branches.into_iter().map(|(condition, _)| condition);
    Ok((Operator::Or.of(conditions), combinations))
}

/// Exact values go into one list, by which an index finds the filter.
fn any_rule(field: &Field, rules: &[Json]) -> Result<Expression> {
    let any_value = |test| Node::AnyValue(field.clone()).of([test]);
    let (mut exact, mut conditions) = (Vec::new(), Vec::new());
    for rule in rules {
        let Json::Object(rule) = rule else {
            exact.push(scalar(rule)?);
            continue;
        };
        match only_member(rule)? {
            ("exists", Json::Bool(must_exist)) => {
                // Only a leaf exists.
                let exists = any_value(Operator::Not.of([test(Operator::IsObject, [])]));
                let absent = [Operator::IsNull, Operator::Not].map(|it| it.of([exists.clone()]));
                conditions.push(if *must_exist {
                    exists
                } else {
                    Operator::Or.of(absent)
                });
            }
            ("exists", _) => return invalid("exists match pattern must be either true or false."),
            ("numeric", terms) => match terms.as_array().map_or(&[][..], Vec::as_slice) {
                [operator, number] if operator == "=" => exact.push(bound(number)?),
                terms => conditions.push(any_value(range(terms)?)),
            },
            ("anything-but", excluded) => {
                conditions.push(any_value(Operator::Not.of([exclusion(excluded)?])));
            }
            ("cidr", network) => conditions.push(any_value(cidr(network)?)),
            (name, operand) => conditions.push(any_value(text_test(name, operand)?)),
        }
    }
    if !exact.is_empty() {
        conditions.insert(0, any_value(test(Operator::InRounded, exact)));
    }
    Ok(match <[_; 1]>::try_from(conditions) {
        Ok([only]) => only,
        Err(conditions) => Operator::Or.of(conditions),
    })
}

/// The test that `anything-but` negates.
fn exclusion(excluded: &Json) -> Result<Expression> {
    let Json::Object(rule) = excluded else {
        let values: Result<Vec<_>> = members(excluded)?.iter().map(scalar).collect();
        return Ok(test(Operator::InRounded, values?));
    };
    let (name, operands) = only_member(rule)?;
    if !["prefix", "suffix", "wildcard", "equals-ignore-case"].contains(&name) {
        let name = shortened(name);
        return invalid(format_args!("Unsupported anything-but pattern: {name}"));
    }
    let tests = members(operands)?.iter().map(|it| text_test(name, it));
    Ok(Operator::Or.of(tests.collect::<Result<Vec<_>>>()?))
}

/// The elements of an array, or a single value.
fn members(value: &Json) -> Result<&[Json]> {
    match value {
        Json::Array(members) if members.is_empty() => invalid("Empty arrays are not allowed"),
        Json::Array(members) => Ok(members),
        only => Ok(std::slice::from_ref(only)),
    }
}

fn text_test(name: &str, operand: &Json) -> Result<Expression> {
    let (before, after) = match name {
        "prefix" => ("", "%"),
        "suffix" => ("%", ""),
        "wildcard" | "equals-ignore-case" => ("", ""),
        _ => return invalid(format_args!("Unrecognized match type {}", shortened(name))),
    };
    let Json::String(text) = operand else {
        return invalid(format_args!("{name} match pattern must be a string"));
    };
    if name == "equals-ignore-case" {
        return Ok(test(
            Operator::EqualIgnoringCase,
            [Value::Text(text.clone())],
        ));
    }
    let (mut pattern, mut letters) = (before.to_owned(), text.chars());
    while let Some(letter) = letters.next() {
        match (name, letter) {
            ("wildcard", '*') => pattern.push('%'),
            ("wildcard", '\\') => push_literal(&mut pattern, letters.next().unwrap_or(letter)),
            _ => push_literal(&mut pattern, letter),
        }
    }
    Ok(test(Operator::Like, [Value::Text(pattern + after)]))
}

fn range(terms: &[Json]) -> Result<Expression> {
    let compare = |operator: &Json, number: &Json| {
        let (value, number) = (Operator::Element.of([]), bound(number)?.into());
        match operator.as_str() {
            Some("<") => Ok(Operator::Less.of([value, number])),
            Some("<=") => Ok(Operator::LessOrEqual.of([value, number])),
            Some(">") => Ok(Operator::Less.of([number, value])),
            Some(">=") => Ok(Operator::LessOrEqual.of([number, value])),
            _ => {
                let operator = shortened(&operator.to_string());
                invalid(format_args!(
                    "Unrecognized numeric range operator: {operator}"
                ))
            }
        }
    };
    let begins = |operator: &Json, with| operator.as_str().is_some_and(|it| it.starts_with(with));
    match terms {
        [operator, number] => compare(operator, number),
        [above, low, below, high] if begins(above, '>') && begins(below, '<') => {
            let both = Operator::And.of([compare(above, low)?, compare(below, high)?]);
            match low.as_f64() < high.as_f64() {
                true => Ok(both),
                false => invalid("Bottom must be less than top"),
            }
        }
        _ => invalid(r#"numeric must have a comparison or a range, such as [">", 0, "<=", 100]"#),
    }
}

fn cidr(network: &Json) -> Result<Expression> {
    let parsed = || {
        let (written, bits) = network.as_str()?.split_once('/')?;
        let (address, bits): (IpAddr, u8) = (written.parse().ok()?, bits.parse().ok()?);
        let operands = [Value::Text(written.to_owned()), Value::Integer(bits.into())];
        (bits <= if address.is_ipv4() { 32 } else { 128 }).then_some(operands)
    };
    match parsed() {
        Some(operands) => Ok(test(Operator::InNetwork, operands)),
        None => invalid("Malformed CIDR: write a network such as \"10.0.0.0/24\""),
    }
}

/// An operator on the current value and these literals.
fn test(operator: Operator, literals: impl IntoIterator<Item = Value>) -> Expression {
    let literals = literals.into_iter().map(Expression::from);
    operator.of([Operator::Element.of([])].into_iter().chain(literals))
}

fn only_member(rule: &Map<String, Json>) -> Result<(&str, &Json)> {
    match rule.iter().next() {
        Some((name, operand)) if rule.len() == 1 => Ok((name, operand)),
        _ => invalid("Only one key allowed in match expression"),
    }
}

fn bound(number: &Json) -> Result<Value> {
    match number {
        Json::Number(_) => scalar(number),
        _ => invalid("Value of a numeric match must be numeric"),
    }
}

fn scalar(value: &Json) -> Result<Value> {
    Ok(match value {
        Json::Null => Value::Null,
        Json::Bool(flag) => Value::Boolean(*flag),
        Json::String(text) => Value::Text(text.clone()),
        Json::Number(number) => Value::number(&number.to_string()).unwrap_or(Value::Opaque),
        _ => return invalid("Match value must be String, number, true, false, or null"),
    })
}

/// Whether it asks that a field does not exist.
fn has_absence(condition: &Expression) -> bool {
    condition.node == Node::Operator(Operator::IsNull) || condition.operands.iter().any(has_absence)
}
