//! Where the SQL of Service Bus's rules differs from ours: its names, and that no text counts as a number.

use ticketrail_core::filter::{ANY_CASE_PREFIX, Expression, Field, Node, Operator, Value};

/// Before a filter, it means the SQL of Service Bus.
pub const SERVICE_BUS_PREFIX: &str = "servicebus:";
/// The headers in which a topic's messages have the properties `To` and `ReplyToSessionId`, since no field holds those.
pub const SERVICE_BUS_HEADERS: [&str; 2] = ["x-sb-to", "x-sb-reply-to-session-id"];

const SYSTEM: [(&str, &str); 7] = [
    ("ContentType", "content_type"),
    ("CorrelationId", "correlation_id"),
    ("Label", "type"),
    ("MessageId", "message_id"),
    ("ReplyTo", "reply_to"),
    ("SessionId", "group_key"),
    ("Subject", "type"),
];

/// The field for a name that may have a scope.
pub(crate) fn field(first: &str, rest: Option<&str>) -> Result<Field, &'static str> {
    let user = |name| {
        Ok(Field::Property(
            format!("{ANY_CASE_PREFIX}{name}").to_ascii_lowercase(),
        ))
    };
    match (&*first.to_ascii_lowercase(), rest) {
        (_, None) => user(first),
        ("user", Some(name)) => user(name),
        ("sys", Some(name)) => {
            let is = |other: &str| other.eq_ignore_ascii_case(name);
            let property = SYSTEM
                .iter()
                .find(|it| is(it.0))
                .map(|it| Field::Property(it.1.into()));
            let header = ["To", "ReplyToSessionId"].into_iter().position(is);
            let header = header.map(|place| Field::Header(SERVICE_BUS_HEADERS[place].into()));
            property.or(header).ok_or(
                "a rule can read the system properties ContentType, CorrelationId, Label, MessageId, ReplyTo, ReplyToSessionId, SessionId and To",
            )
        }
        _ => Err("the scopes are `sys` and `user`; put a name with a dot in brackets"),
    }
}

pub(crate) fn without_conversions(Expression { node, operands }: Expression) -> Expression {
    let is_flag =
        matches!(node, Node::AnyValue(_)) && operands[0].node == Node::Operator(Operator::Convert);
    let mut operands = Vec::from_iter(operands.into_iter().map(without_conversions));
    match node {
        Node::Operator(Operator::Convert) => operands.remove(0),
        node if is_flag => {
            node.of([Operator::Equal.of([operands.remove(0), Value::Boolean(true).into()])])
        }
        node => node.of(operands),
    }
}
