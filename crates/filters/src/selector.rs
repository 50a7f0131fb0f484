//! Selectors as ActiveMQ evaluates them. They are parsed as SQL, and the tree is then rewritten where ActiveMQ differs.

use ticketrail_core::filter::{Expression, Field, Node, Operator, Value};

use crate::invalid::{Result, check_length, invalid, shortened};
use crate::sql::{self, Syntax, is_arithmetic};

/// The names of JMS's headers, and the properties that hold them. The last name is our own, for `noLocal`.
const HEADERS: [(&str, &str); 7] = [
    ("JMSCorrelationID", "correlation_id"),
    ("JMSMessageID", "message_id"),
    ("JMSPriority", "priority"),
    ("JMSTimestamp", "record_time_ms"),
    ("JMSType", "type"),
    ("JMSXGroupID", "group_key"),
    (CLIENT_ID, "app_id"),
];
const CLIENT_ID: &str = "JMSXProducerClientID";
const DELIVERY_MODE: &str = "JMSDeliveryMode";
/// ActiveMQ computes these for each delivery, so no stored message has them.
const COMPUTED: [&str; 10] = [
    "JMSActiveMQBrokerInTime",
    "JMSActiveMQBrokerOutTime",
    "JMSActiveMQBrokerPath",
    "JMSDestination",
    "JMSExpiration",
    "JMSRedelivered",
    "JMSReplyTo",
    "JMSXDeliveryCount",
    "JMSXGroupFirstForConsumer",
    "JMSXProducerTXID",
];

/// Whose selector a filter is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// A text is never equal to a number.
    Jms,
    /// A text that spells a number or a boolean counts as one, since STOMP has no other type.
    Stomp,
}

impl Dialect {
    /// What the text of such a filter begins with.
    pub(crate) const fn prefix(self) -> &'static str {
        match self {
            Self::Jms => "jms:",
            Self::Stomp => "stomp:",
        }
    }

    /// The text of the filter for a selector, which may be empty. It also fails the messages that are `not_from` a client id.
    ///
    /// # Errors
    /// The selector is invalid.
    pub fn filter(self, selector: &str, not_from: Option<&str>) -> Result<String> {
        let (prefix, selector) = (self.prefix(), without_comments(selector));
        let has_selector = !selector.trim().is_empty();
        if has_selector {
            check_length(&selector)?;
            parse(&selector, self)?;
        }
        let foreign = not_from.map(|id| {
            let id = id.replace('\'', "''");
            format!("({CLIENT_ID} IS NULL OR {CLIENT_ID} <> '{id}')")
        });
        Ok(match (has_selector, foreign) {
            (false, None) => String::new(),
            (false, Some(foreign)) => format!("{prefix}{foreign}"),
            (true, None) => format!("{prefix}{selector}"),
            (true, Some(foreign)) => format!("{prefix}({selector}) AND {foreign}"),
        })
    }
}

pub(crate) fn parse(text: &str, dialect: Dialect) -> Result<Expression> {
    rewrite(sql::parse(text, Syntax::Selector)?, dialect)
}

fn rewrite(expression: Expression, dialect: Dialect) -> Result<Expression> {
    use Operator::{And, Convert, Element, Equal, In, IsNull, Like, Not, Or};
    let Expression { node, operands } = expression;
    if node == Node::AnyValue(Field::Header(DELIVERY_MODE.into())) {
        return delivery_mode(&operands[0]);
    }
    let is_flag = matches!(node, Node::AnyValue(_)) && operands[0].node == Node::Operator(Convert);
    // `a = b` passes if both are missing.
    let compared = match (&node, &operands[..]) {
        (Node::AnyValue(left), [test]) if test.node == Node::Operator(Equal) => {
            Some([Node::Field(left.clone()).of([]), test.operands[1].clone()])
        }
        (Node::Operator(Equal), [left, right]) if may_be_missing(left) => {
            Some([left.clone(), right.clone()])
        }
        _ => None,
    };
    let operands = operands.into_iter().map(|it| rewrite(it, dialect));
    let mut operands = operands.collect::<Result<Vec<_>>>()?;
    if is_flag {
        operands = vec![Equal.of([operands.remove(0), Value::Boolean(true).into()])];
    }
    let rewritten = match node {
        Node::Field(field) => Node::Field(stored(field)?).of([]),
        Node::AnyValue(field) => Node::AnyValue(stored(field)?).of(operands),
        Node::Operator(Convert) if dialect == Dialect::Jms => operands.remove(0),
        // Nothing that exists is equal to a missing value on the right.
        Node::Operator(Equal) if may_be_missing(&operands[1]) => {
            let exists = Not.of([IsNull.of([operands[1].clone()])]);
            And.of([Equal.of(operands), exists])
        }
        // Whether anything but a text is in a list of texts is unknown.
        Node::Operator(In) if operands[0].node == Node::Operator(Element) => {
            let is_text = Like.of([Element.of([]), Value::Text("%".into()).into()]);
            let unknown = And.of([Not.of([is_text]), Value::Null.into()]);
            Or.of([In.of(operands), unknown])
        }
        node => node.of(operands),
    };
    Ok(match compared.filter(|[_, right]| may_be_missing(right)) {
        Some([left, right]) => {
            let is_missing = |side| rewrite(side, dialect).map(|side| IsNull.of([side]));
            Or.of([rewritten, And.of([is_missing(left)?, is_missing(right)?])])
        }
        None => rewritten,
    })
}

/// Such an operand is copied. It has no condition in it, so copies of copies cannot multiply.
fn may_be_missing(operand: &Expression) -> bool {
    is_arithmetic(operand) && !operand.fields().is_empty()
}

fn stored(field: Field) -> Result<Field> {
    let name = field.name();
    match HEADERS.iter().find(|(header, _)| *header == name) {
        Some((_, property)) => Ok(Field::Property((*property).into())),
        None if name == DELIVERY_MODE => wrong_delivery_mode(),
        None if COMPUTED.contains(&name) => invalid(format_args!(
            "`{}` is not supported in a selector: select by a property that the producer sets",
            shortened(name)
        )),
        None => Ok(field),
    }
}

fn delivery_mode(test: &Expression) -> Result<Expression> {
    let (Node::Operator(Operator::Equal | Operator::In), [_, modes @ ..]) =
        (&test.node, &test.operands[..])
    else {
        return wrong_delivery_mode();
    };
    let is = |mode: &Expression| {
        let transient = match &mode.node {
            Node::Literal(Value::Text(mode)) if mode == "PERSISTENT" => false,
            Node::Literal(Value::Text(mode)) if mode == "NON_PERSISTENT" => true,
            _ => return wrong_delivery_mode(),
        };
        let stored = Node::Field(Field::Property("transient".into())).of([]);
        Ok(Operator::Equal.of([stored, Value::Boolean(transient).into()]))
    };
    Ok(Operator::Or.of(modes.iter().map(is).collect::<Result<Vec<_>>>()?))
}

fn wrong_delivery_mode<T>() -> Result<T> {
    invalid("compare `JMSDeliveryMode` with 'PERSISTENT' or 'NON_PERSISTENT'")
}

/// A filter is kept on one line, where a comment would hide all that follows it.
fn without_comments(mut rest: &str) -> String {
    let (mut text, mut is_quoted) = (String::new(), false);
    // Without this, each `--` would search the whole rest for an end.
    let mut ends = [("--", "\n", true), ("/*", "*/", true)];
    while let Some(letter) = rest.chars().next() {
        let mut begun = ends.iter_mut().filter(|it| it.2 && !is_quoted);
        if let Some((_, end, may_end)) = begun.find(|(start, ..)| rest.starts_with(start)) {
            match rest[2..].split_once(*end) {
                Some((_, after)) => {
                    text.push(' ');
                    rest = after;
                }
                None => *may_end = false,
            }
            continue;
        }
        is_quoted ^= letter == '\'';
        text.push(letter);
        rest = &rest[letter.len_utf8()..];
    }
    text
}
