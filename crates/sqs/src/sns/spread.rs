//! The form in which release 0.4.0 stores a filter policy: spread over a binding for each combination of its exact values.
//!
//! Such subscriptions work until their next change replaces them. New ones get this form only while the cluster has nodes of that release.
//!
//! A binding compares the bytes of one header. That misses the elements of a `String.Array`, and a number that is spelled `5.0` or `05`.
//! For such a message the publishing node evaluates the filter, and adds a header that the subscription's main binding asks for.

use ticketrail_core::filter::{Field, Fields, Filter, Value};
use ticketrail_proto::stored::field_values;
use ticketrail_proto::v1::{self, header_value::Value as Header};

use super::subscription::{self, Subscription};

type Headers = Vec<v1::HeaderMatch>;

/// The headers of the main binding, and of each other one. `None` if the policy needs more than exact values of attributes.
pub(super) fn headers(
    subscription: &Subscription,
    filter: &Filter,
) -> Option<(Headers, Vec<Headers>)> {
    let mut combinations = vec![Vec::new()];
    for conjunct in filter.condition().conjuncts() {
        let (Field::Header(name), values) = conjunct.required_values()? else {
            return None;
        };
        let choices = values.into_iter().filter_map(header_value);
        let choices = Vec::from_iter(choices.map(|value| v1::HeaderMatch {
            key: name.clone(),
            value: Some(value.into()),
        }));
        let longer = combinations.iter().flat_map(|begun: &Headers| {
            let with = |choice| [begun, std::slice::from_ref(choice)].concat();
            choices.iter().map(with)
        });
        combinations = longer.collect();
    }
    let passed = v1::HeaderMatch {
        key: passed_header(subscription),
        value: None,
    };
    Some((vec![passed], combinations))
}

/// Whether a message may pass a policy, and yet match none of its combinations.
pub(super) fn escapes_bindings(message: &v1::Message) -> bool {
    message.headers.iter().any(|header| {
        match header.value.as_ref().and_then(|value| value.value.as_ref()) {
            Some(Header::Text(_)) => {
                header.type_label == "String.Array" || header.type_label.starts_with("Number")
            }
            Some(Header::Real(real)) => real.fract() == 0.0,
            _ => false,
        }
    })
}

/// Adds a header for each spread filter that a message passes. The node must have caught up, or a new subscription would miss the message.
pub(super) fn mark_passed<'a>(
    subscriptions: &[Subscription],
    messages: impl Iterator<Item = &'a mut v1::Message>,
) {
    let spread = subscriptions.iter().filter(|one| one.is_spread);
    let filters = Vec::from_iter(spread.filter_map(|one| Some((one, one.filter().ok()??))));
    for message in messages.filter(|message| escapes_bindings(message)) {
        let (read, mut known) = (|field: &_| field_values(message, field), Fields::new());
        let passed = filters
            .iter()
            .filter(|(_, it)| it.first_failure(&read, &mut known).is_none());
        let headers = Vec::from_iter(passed.map(|(subscription, _)| v1::Header {
            key: passed_header(subscription),
            value: Some(Header::Boolean(true).into()),
            ..Default::default()
        }));
        message.headers.extend(headers);
    }
}

fn passed_header(Subscription { topic, queue, .. }: &Subscription) -> String {
    format!("AWS.SNS.Passed.{}", subscription::id(topic, queue))
}

fn header_value(value: &Value) -> Option<Header> {
    Some(match value {
        Value::Boolean(flag) => Header::Boolean(*flag),
        Value::Text(text) => Header::Text(text.clone()),
        Value::Integer(integer) => Header::Integer(*integer),
        Value::Real(bits) => match f64::from_bits(*bits) {
            real if real.fract() == 0.0 && real.abs() < i64::MAX as f64 => {
                Header::Integer(real as i64)
            }
            real => Header::Real(real),
        },
        Value::Null | Value::Object | Value::Opaque => return None,
    })
}
