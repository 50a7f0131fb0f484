//! Commands with filters.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::filter::{Expression, Field, FieldValues, Filter, Node, Operator, Value};
use ticketrail_core::*;

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let replace = ReplaceBindings {
        namespace: "shop".to_owned(),
        exchange: "orders".to_owned(),
        to: Destination::Queue("large".to_owned()),
        key_prefix: "sns.".to_owned(),
        expected_keys: vec!["sns.1".to_owned()],
        rule: Some(BindingRule {
            key: "sns.2".to_owned(),
            filter: Some(Filter::new("everything".to_owned(), condition()).into()),
            ..BindingRule::default()
        }),
        labels: Labels::from_iter([("team", "billing")]),
    };
    let remove = ReplaceBindings {
        to: Destination::Exchange("audit".to_owned()),
        rule: None,
        labels: Labels::default(),
        ..replace.clone()
    };
    let found = FieldValues {
        values: values().into(),
        bytes_read: 300,
    };
    let letters = vec![Letter {
        at: MessageAt {
            queue: QueueId(9),
            offset: Offset(4),
            message: MessageId(77),
        },
        routing_key: String::new(),
        headers: Vec::new(),
        fields: [(Field::Body(".tags".to_owned()), found)].into(),
        routing: None,
        ttl_ms: None,
    }];
    let forward = Command::ForwardDeadLetters(ForwardDeadLetters { letters });
    vec![
        (
            "replace_bindings",
            Command::ReplaceBindings(replace),
            vec![],
        ),
        (
            "replace_bindings_by_none",
            Command::ReplaceBindings(remove),
            vec![],
        ),
        ("forward_with_fields", forward, vec![]),
    ]
}

/// Has every kind of node, field, value and operator.
pub(crate) fn condition() -> Expression {
    use Operator::*;
    let operators = [
        Element,
        Not,
        Or,
        IsNull,
        IsObject,
        Convert,
        Equal,
        Less,
        LessOrEqual,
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
    let list = In.of(values().map(Expression::from));
    let fields = [
        Node::AnyValue(Field::Header("region".to_owned())).of([list]),
        Node::Field(Field::Property("priority".to_owned())).of([]),
        Node::Field(Field::Body(".total".to_owned())).of([]),
    ];
    And.of(fields.into_iter().chain(operators.map(|it| it.of([]))))
}

fn values() -> [Value; 7] {
    [
        Value::Null,
        Value::Boolean(false),
        Value::Integer(-3),
        Value::real(0.5),
        Value::Text("eu".to_owned()),
        Value::Object,
        Value::Opaque,
    ]
}
