//! The operations of filters on values, as [`Operator`] specifies them.

use core::cmp::Ordering;
use core::net::IpAddr;

use super::budget::Budget;
use crate::data::filter::{Operator, Value};

/// A [`Value`] that borrows its text.
#[derive(Clone, Copy)]
pub(super) enum Operand<'a> {
    Null,
    Boolean(bool),
    Integer(i64),
    Real(f64),
    Text(&'a str),
    Object,
    Opaque,
}

impl<'a> From<&'a Value> for Operand<'a> {
    fn from(value: &'a Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Boolean(flag) => Self::Boolean(*flag),
            Value::Integer(integer) => Self::Integer(*integer),
            Value::Real(bits) => Self::Real(f64::from_bits(*bits)),
            Value::Text(text) => Self::Text(text),
            Value::Object => Self::Object,
            Value::Opaque => Self::Opaque,
        }
    }
}

impl Operand<'_> {
    pub(super) fn bytes(self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            _ => 0,
        }
    }

    pub(super) fn number(self) -> Option<f64> {
        match self {
            Self::Integer(integer) => Some(integer as f64),
            Self::Real(real) => Some(real),
            _ => None,
        }
    }

    fn is_comparable(self) -> bool {
        !matches!(self, Self::Null | Self::Object | Self::Opaque)
    }

    pub(super) fn rounded(self) -> Self {
        match self {
            // A larger real has no sixth decimal.
            Self::Real(real) if real.abs() < 4e9 => {
                let millionths = (real * 1e6 + 0.5_f64.copysign(real)) as i64;
                Self::Real(millionths as f64 / 1e6)
            }
            other => other,
        }
    }

    pub(super) fn unary(self, operator: Operator) -> Self {
        match (operator, self) {
            (Operator::Not, Self::Boolean(flag)) => Self::Boolean(!flag),
            (Operator::IsNull, _) => Self::Boolean(matches!(self, Self::Null)),
            (Operator::IsObject, _) => Self::Boolean(matches!(self, Self::Object)),
            (Operator::Convert, Self::Text("true")) => Self::Boolean(true),
            (Operator::Convert, Self::Text("false")) => Self::Boolean(false),
            (Operator::Convert, Self::Text(text)) => match Value::number(text) {
                Some(Value::Integer(integer)) => Self::Integer(integer),
                Some(Value::Real(bits)) => Self::Real(f64::from_bits(bits)),
                _ => self,
            },
            (Operator::Convert, _) => self,
            _ => Self::Null,
        }
    }

    pub(super) fn binary(self, operator: Operator, other: Self) -> Self {
        if !self.is_comparable() || !other.is_comparable() {
            return Self::Null;
        }
        Self::Boolean(match (operator, self, other) {
            (Operator::Equal, Self::Boolean(one), Self::Boolean(other)) => one == other,
            (Operator::Equal, ..) => self.order(other).is_some_and(Ordering::is_eq),
            (Operator::Less, ..) => self.order(other).is_some_and(Ordering::is_lt),
            (Operator::LessOrEqual, ..) => self.order(other).is_some_and(Ordering::is_le),
            (Operator::EqualIgnoringCase, Self::Text(one), Self::Text(other)) => {
                one.chars().map(lowercase).eq(other.chars().map(lowercase))
            }
            (Operator::EqualIgnoringCase, ..) => false,
            _ => return self.arithmetic(operator, other).unwrap_or(Self::Null),
        })
    }

    /// Whether it equals this member of a list.
    pub(super) fn is_listed_as(self, member: Self) -> Self {
        match member {
            Self::Null => self.unary(Operator::IsNull),
            _ => self.binary(Operator::Equal, member),
        }
    }

    fn order(self, other: Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Integer(one), Self::Integer(other)) => Some(one.cmp(&other)),
            (Self::Text(one), Self::Text(other)) => Some(one.cmp(other)),
            _ => self.number()?.partial_cmp(&other.number()?),
        }
    }

    fn arithmetic(self, operator: Operator, other: Self) -> Option<Self> {
        if let (Self::Integer(left), Self::Integer(right)) = (self, other) {
            let exact = match operator {
                Operator::Add => left.checked_add(right),
                Operator::Subtract => left.checked_sub(right),
                Operator::Multiply => left.checked_mul(right),
                Operator::Remainder => left.checked_rem(right),
                _ => None,
            };
            if let Some(exact) = exact {
                return Some(Self::Integer(exact));
            }
        }
        let (left, right) = (self.number()?, other.number()?);
        Some(Self::Real(match operator {
            Operator::Add => left + right,
            Operator::Subtract => left - right,
            Operator::Multiply => left * right,
            Operator::Divide if right != 0.0 => left / right,
            Operator::Remainder if right != 0.0 => left % right,
            _ => return None,
        }))
    }

    /// `None` if the budget is used up.
    pub(super) fn like(self, pattern: Self, budget: &mut Budget) -> Option<Self> {
        Some(match (self, pattern) {
            (Self::Text(text), Self::Text(pattern)) => Self::Boolean(fits(text, pattern, budget)?),
            _ if self.is_comparable() && pattern.is_comparable() => Self::Boolean(false),
            _ => Self::Null,
        })
    }

    pub(super) fn in_network(self, network: Self, bits: Self) -> Self {
        let address = |operand| match operand {
            Self::Text(text) => text.parse().ok(),
            _ => None,
        };
        let (Self::Integer(bits), true) = (bits, self.is_comparable()) else {
            return Self::Null;
        };
        let common_bits = match (address(self), address(network)) {
            (Some(IpAddr::V4(one)), Some(IpAddr::V4(other))) => {
                (one.to_bits() ^ other.to_bits()).leading_zeros()
            }
            (Some(IpAddr::V6(one)), Some(IpAddr::V6(other))) => {
                (one.to_bits() ^ other.to_bits()).leading_zeros()
            }
            _ => return Self::Boolean(false),
        };
        Self::Boolean(i64::from(common_bits) >= bits)
    }
}

/// Other scripts still gain letters, so nodes that were built with different versions of Unicode would disagree about them.
fn lowercase(letter: char) -> char {
    match letter {
        '\0'..'\u{590}' | '\u{1E00}'..'\u{2000}' => letter.to_lowercase().next().unwrap_or(letter),
        _ => letter,
    }
}

/// After a mismatch only the last `%` takes one more character, so the work is at most the product of both lengths.
fn fits(text: &str, pattern: &str, budget: &mut Budget) -> Option<bool> {
    /// The time of one turn, in bytes read.
    const TURN_BYTES: usize = 4;
    let (mut text, mut pattern) = (text.chars(), pattern.chars());
    let (mut after_percent, mut turns) = (None, 0);
    loop {
        turns += 1;
        if turns % 16 == 0 {
            budget.bytes(16 * TURN_BYTES)?;
        }
        let is_match = match pattern.next() {
            Some('%') if pattern.as_str().is_empty() => return Some(true),
            Some('%') => {
                after_percent = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            Some('\\') => text.next() == pattern.next().or(Some('\\')),
            Some(letter) => text.next() == Some(letter),
            None if text.as_str().is_empty() => return Some(true),
            None => false,
        };
        if !is_match {
            let Some((rest, rest_of_pattern)) = &mut after_percent else {
                return Some(false);
            };
            if rest.next().is_none() {
                return Some(false);
            }
            (text, pattern) = (rest.clone(), rest_of_pattern.clone());
        }
    }
}
