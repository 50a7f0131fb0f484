//! Attributes as headers. Each is stored as the nearest kind of `HeaderValue`, so that every client can read it and bindings match it. Its
//! label is its type, unless the kind implies that.

use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value as Kind;

use super::attributes::{Attribute, Value, base_of, wrong_with_value};

pub(super) fn store(attribute: Attribute) -> v1::Header {
    let (kind, implied) = match attribute.value {
        Value::Binary(bytes) => (Kind::Bytes(bytes), "Binary"),
        Value::Text(text) => match exact_number(&attribute.data_type, &text) {
            Some(number) => (number, "Number"),
            None => (Kind::Text(text), "String"),
        },
    };
    v1::Header {
        key: attribute.name,
        value: Some(kind.into()),
        type_label: Some(attribute.data_type)
            .filter(|label| label != implied)
            .unwrap_or_default(),
    }
}

/// The attribute for any header. Its name may be one that SQS forbids, and its value may be empty.
pub(super) fn restore(header: &v1::Header) -> Option<Attribute> {
    let (value, implied) = match header.value.as_ref()?.value.as_ref()? {
        Kind::Text(text) => (Value::Text(text.clone()), "String"),
        Kind::Integer(number) => (Value::Text(number.to_string()), "Number"),
        Kind::Real(number) => (Value::Text(number.to_string()), "Number"),
        Kind::Boolean(flag) => (Value::Text(flag.to_string()), "String.boolean"),
        Kind::Time(time) => (Value::Text(time.to_string()), "String.time"),
        Kind::Bytes(bytes) => (Value::Binary(bytes.clone()), "Binary"),
    };
    // Clients of other protocols may write any label, or change a value and keep its label.
    let types = [header.type_label.as_str(), implied, "String"];
    let fitting = types
        .into_iter()
        .find(|data_type| wrong_with_value(data_type, &value).is_none());
    let (data_type, value) = match (fitting, value) {
        (Some(data_type), value) => (data_type, value),
        (None, Value::Text(text)) if !text.is_empty() => {
            ("Binary.text", Value::Binary(text.into()))
        }
        (None, empty) => (implied, empty),
    };
    Some(Attribute {
        name: header.key.clone(),
        data_type: data_type.to_owned(),
        value,
    })
}

/// A `Number` as a number, if that is spelt the same when it is received. Otherwise the checksum would change.
fn exact_number(data_type: &str, text: &str) -> Option<Kind> {
    if base_of(data_type) != "Number" {
        return None;
    }
    let integer = text
        .parse()
        .ok()
        .filter(|number: &i64| number.to_string() == text);
    let real = || {
        text.parse()
            .ok()
            .filter(|number: &f64| number.to_string() == text)
    };
    integer
        .map(Kind::Integer)
        .or_else(|| real().map(Kind::Real))
}
