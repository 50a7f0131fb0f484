//! The filter of a binding: a condition on a message's headers, properties and body.
//!
//! The log has the parsed tree, so that a corrected parser cannot split replicas. The comments here are the specification. Logic has three
//! values, as in SQL: null means unknown, and a message passes only if the condition is true.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Ordering;

/// The names that a [`Field::Property`] can have, as in `message.proto`.
pub const PROPERTIES: [&str; 11] = [
    "priority",
    "group_key",
    "content_type",
    "correlation_id",
    "reply_to",
    "content_encoding",
    "message_id",
    "type",
    "app_id",
    "transient",
    "record_time_ms",
];

/// Begins a [`Field::Property`] that is the first header with the rest as its name, apart from the case of ASCII letters. A time in it is a
/// number of milliseconds.
pub const ANY_CASE_PREFIX: &str = "user.";

/// A condition, and the text that it was parsed from. The text alone identifies it, so it can be deleted whatever a later parser makes of it.
#[derive(Clone, Debug)]
pub struct Filter {
    text: String,
    condition: Expression,
    fields: Vec<Field>,
}

/// A node of a filter's tree, with its operands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expression {
    /// What it computes.
    pub node: Node,
    /// What it computes that from. With the wrong number of them, the result is null.
    pub operands: Vec<Expression>,
}

/// What an expression computes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node {
    /// This value.
    Literal(Value),
    /// The field's value: null if it has none, and opaque if it has several.
    Field(Field),
    /// Evaluates its one operand with each value of the field as [`Operator::Element`], and joins the results as [`Operator::Or`] does.
    /// Null if the field has no value.
    AnyValue(Field),
    /// The result of this operator.
    Operator(Operator),
}

/// A part of a message. It has several values if it is an array, or lies inside one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// The header of this name.
    Header(String),
    /// The property of this name.
    Property(String),
    /// A place in a body that is a JSON object, with a dot before each key: `.order.total`. The empty path is the object itself.
    Body(String),
}

/// A value of a field, or a literal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// JSON's `null`.
    Null,
    /// True or false.
    Boolean(bool),
    /// A whole number.
    Integer(i64),
    /// The bits of an `f64`.
    Real(u64),
    /// Text.
    Text(String),
    /// A JSON object. Like an opaque value, it compares with nothing.
    Object,
    /// Bytes or a time: present, but each comparison with it is null.
    Opaque,
}

/// An operation on values. Unless its comment says otherwise, a null, object or opaque operand gives null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operator {
    /// The value that the nearest [`Node::AnyValue`] is at. It has no operand.
    Element,
    /// Negates a boolean. Null for other types.
    Not,
    /// False if an operand is false, else true if all are true, else null.
    And,
    /// True if an operand is true, else false if all are false, else null.
    Or,
    /// Whether the operand is null. Never null itself.
    IsNull,
    /// Whether the operand is an object. Never null itself.
    IsObject,
    /// Turns text that spells a number, `true` or `false` into that value. Leaves all else unchanged.
    Convert,
    /// Whether two operands are equal. Integers and reals compare as numbers. Other unlike types give false.
    Equal,
    /// Whether the first of two numbers or two texts is less. Texts compare by their bytes. Other types give false.
    Less,
    /// Like `Less`, or equal.
    LessOrEqual,
    /// Whether the first operand equals one of the others. Null is in a list that has null.
    In,
    /// Like `In`, with numbers rounded to six decimals.
    InRounded,
    /// Whether a text fits a pattern, in which `%` is any text, `_` is one character, and `\` makes the next character literal. False for
    /// other types.
    Like,
    /// Whether two texts are equal apart from the case of Latin, Greek, Cyrillic and Armenian letters. False for other types.
    EqualIgnoringCase,
    /// Whether a text is an IP address whose first bits are those of another. The operands are the two addresses and the number of bits.
    InNetwork,
    /// The sum of two numbers. Integers stay integers unless they overflow. Null for other types, here and below.
    Add,
    /// The difference, like `Add`.
    Subtract,
    /// The product, like `Add`.
    Multiply,
    /// The quotient, always as a real. Null for a division by 0.
    Divide,
    /// The remainder, with the sign of the first operand. Null for a division by 0.
    Remainder,
}

/// What a message has for a [`Field`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldValues {
    /// Empty if the message lacks the field.
    pub values: Vec<Value>,
    /// How many bytes were read to find them. That work counts towards [`crate::limits::ROUTE_HOPS_MAX`].
    pub bytes_read: u32,
}

/// Reads a field of one message. It must give the same on every node.
pub type FieldReader<'a> = &'a dyn Fn(&Field) -> FieldValues;

/// Fields of one message that were read.
pub type Fields = BTreeMap<Field, FieldValues>;

impl Filter {
    /// A filter whose `text` means `condition`.
    #[must_use]
    pub fn new(text: String, condition: Expression) -> Self {
        let fields = condition.fields().into_iter().cloned().collect();
        Self {
            text,
            condition,
            fields,
        }
    }

    /// The filter as its author wrote it.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The parsed form.
    #[must_use]
    pub fn condition(&self) -> &Expression {
        &self.condition
    }

    /// The fields that it reads, each once.
    #[must_use]
    pub fn fields(&self) -> &[Field] {
        &self.fields
    }
}

impl Field {
    /// Its name or path.
    #[must_use]
    pub fn name(&self) -> &str {
        let (Self::Header(name) | Self::Property(name) | Self::Body(name)) = self;
        name
    }
}

impl Ord for Filter {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text.cmp(&other.text)
    }
}

impl PartialOrd for Filter {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Filter {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Filter {}

impl Expression {
    /// The number of its nodes.
    #[must_use]
    pub fn size(&self) -> usize {
        1 + self.operands.iter().map(Self::size).sum::<usize>()
    }

    /// The number of nodes on the longest path from its root.
    #[must_use]
    pub fn depth(&self) -> usize {
        1 + self.operands.iter().map(Self::depth).max().unwrap_or(0)
    }

    /// The fields that it reads.
    #[must_use]
    pub fn fields(&self) -> BTreeSet<&Field> {
        let (mut fields, mut open) = (BTreeSet::new(), Vec::from([self]));
        while let Some(expression) = open.pop() {
            if let Node::Field(field) | Node::AnyValue(field) = &expression.node {
                fields.insert(field);
            }
            open.extend(&expression.operands);
        }
        fields
    }

    /// The conditions that must all be true for this one to be.
    #[must_use]
    pub fn conjuncts(&self) -> Vec<&Self> {
        match self.node {
            Node::Operator(Operator::And) => {
                self.operands.iter().flat_map(Self::conjuncts).collect()
            }
            _ => Vec::from([self]),
        }
    }
}

impl Node {
    /// This node with these operands.
    #[must_use]
    pub fn of(self, operands: impl IntoIterator<Item = Expression>) -> Expression {
        Expression {
            node: self,
            operands: operands.into_iter().collect(),
        }
    }
}

impl Operator {
    /// This operator applied to these operands.
    #[must_use]
    pub fn of(self, operands: impl IntoIterator<Item = Expression>) -> Expression {
        Node::Operator(self).of(operands)
    }
}

impl From<Value> for Expression {
    fn from(value: Value) -> Self {
        Node::Literal(value).of([])
    }
}

impl Value {
    /// A real number. NaN is opaque, since it equals nothing.
    #[must_use]
    pub fn real(real: f64) -> Self {
        match real.is_nan() {
            true => Self::Opaque,
            false => Self::Real(real.to_bits()),
        }
    }

    /// The number that a text spells in decimal, such as `05`, `+.5` or `1e3`.
    #[must_use]
    pub fn number(text: &str) -> Option<Self> {
        let real = || text.parse().ok().filter(|real: &f64| real.is_finite());
        let integer = text.parse().ok().map(Self::Integer);
        integer.or_else(|| real().map(Self::real))
    }
}
