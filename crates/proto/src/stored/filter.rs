//! The stored form of filters, and what they read of a message.

use ticketrail_core::filter::{
    Expression, Field as Part, FieldValues, Fields, Filter, Node, Operator, Value,
};
use ticketrail_core::json_values;

use super::error::required;
use super::field::{Decoded, Field, convert};
use crate::store::{self, filter_field, filter_value::Kind};
use crate::v1;

/// Decoding a header takes about as long as reading this many bytes.
const HEADER_BYTES: usize = 64;

convert! {
    struct Expression => store::FilterExpression { node, operands }
}
convert! {
    oneof Node => store::filter_expression::Node { Literal, Field, AnyValue, Operator }
    oneof Part => store::filter_field::Part { Header, Property, Body }
}
convert! {
    enum Operator => store::FilterOperator {
        Element, Not, And, Or, IsNull, IsObject, Convert, Equal, Less, LessOrEqual, In, InRounded, Like,
        EqualIgnoringCase, InNetwork, Add, Subtract, Multiply, Divide, Remainder,
    }
}
convert! { required Part => store::FilterField }

impl Field<store::Filter> for Filter {
    fn to_stored(&self) -> store::Filter {
        store::Filter {
            text: self.text().to_owned(),
            condition: self.condition().to_stored(),
        }
    }

    fn from_stored(stored: store::Filter, _: &'static str) -> Decoded<Self> {
        let condition = Field::from_stored(stored.condition, "Filter.condition")?;
        Ok(Self::new(stored.text, condition))
    }
}

impl Field<store::FilterField> for Part {
    fn to_stored(&self) -> store::FilterField {
        let part = Field::<Option<filter_field::Part>>::to_stored(self);
        store::FilterField { part }
    }

    fn from_stored(stored: store::FilterField, _: &'static str) -> Decoded<Self> {
        Field::from_stored(stored.part, "FilterField.part")
    }
}

impl Field<store::FilterValue> for Value {
    fn to_stored(&self) -> store::FilterValue {
        let kind = match self {
            Self::Null => Kind::Null(true),
            Self::Object => Kind::Object(true),
            Self::Opaque => Kind::Opaque(true),
            Self::Boolean(flag) => Kind::Boolean(*flag),
            Self::Integer(integer) => Kind::Integer(*integer),
            Self::Real(bits) => Kind::Real(*bits),
            Self::Text(text) => Kind::Text(text.clone()),
        };
        store::FilterValue { kind: Some(kind) }
    }

    fn from_stored(stored: store::FilterValue, _: &'static str) -> Decoded<Self> {
        Ok(match required(stored.kind, "FilterValue.kind")? {
            Kind::Null(_) => Self::Null,
            Kind::Object(_) => Self::Object,
            Kind::Opaque(_) => Self::Opaque,
            Kind::Boolean(flag) => Self::Boolean(flag),
            Kind::Integer(integer) => Self::Integer(integer),
            Kind::Real(bits) => Self::Real(bits),
            Kind::Text(text) => Self::Text(text),
        })
    }
}

impl Field<Vec<store::LetterField>> for Fields {
    fn to_stored(&self) -> Vec<store::LetterField> {
        let stored = |(field, found): (&Part, &FieldValues)| store::LetterField {
            field: field.to_stored(),
            values: found.values.to_stored(),
            bytes_read: found.bytes_read,
        };
        self.iter().map(stored).collect()
    }

    fn from_stored(stored: Vec<store::LetterField>, _: &'static str) -> Decoded<Self> {
        let decoded = |stored: store::LetterField| {
            let found = FieldValues {
                values: Field::from_stored(stored.values, "LetterField.values")?,
                bytes_read: stored.bytes_read,
            };
            Ok((
                Field::from_stored(stored.field, "LetterField.field")?,
                found,
            ))
        };
        stored.into_iter().map(decoded).collect()
    }
}

/// What a filter reads of a message. It decides routes, so its results are a contract between releases, as the state machine's are.
#[must_use]
pub fn field_values(message: &v1::Message, field: &Part) -> FieldValues {
    let header_bytes = |header: &v1::Header| match header.value.as_ref().map(|it| &it.value) {
        Some(Some(v1::header_value::Value::Text(text))) => HEADER_BYTES + text.len(),
        _ => HEADER_BYTES,
    };
    let mut bytes: usize = message.headers.iter().map(header_bytes).sum();
    let values = match field {
        Part::Header(name) => {
            let header = message.headers.iter().find(|header| header.key == *name);
            header.map(header_values).unwrap_or_default()
        }
        Part::Property(name) => match name.strip_prefix(ticketrail_core::filter::ANY_CASE_PREFIX) {
            Some(name) => {
                let mut headers = message.headers.iter();
                let header = headers.find(|header| header.key.eq_ignore_ascii_case(name));
                header.map(values_with_times).unwrap_or_default()
            }
            None => Vec::from_iter(property(message.properties.as_ref(), name)),
        },
        Part::Body(path) if message.may_be_json_object() => {
            bytes += message.body.len();
            json_values(&message.body, path)
        }
        Part::Body(_) => Vec::new(),
    };
    FieldValues {
        values,
        bytes_read: u32::try_from(bytes).unwrap_or(u32::MAX),
    }
}

/// Whether a message passes a filter, for those that no binding has.
#[must_use]
pub fn passes_filter(message: &v1::Message, filter: &ticketrail_core::filter::Filter) -> bool {
    let read = |field: &Part| field_values(message, field);
    (filter.first_failure(&read, &mut Default::default())).is_none()
}

fn values_with_times(header: &v1::Header) -> Vec<Value> {
    match header.value.as_ref().and_then(|it| it.value.as_ref()) {
        Some(v1::header_value::Value::Time(time)) => {
            let ms = time.seconds.saturating_mul(1_000);
            vec![Value::Integer(
                ms.saturating_add((time.nanos / 1_000_000).into()),
            )]
        }
        _ => header_values(header),
    }
}

/// SQS's arrays, and those of its numbers that have an unusual spelling, are stored as text with a label.
fn header_values(header: &v1::Header) -> Vec<Value> {
    use v1::header_value::Value as Given;
    let label = header.type_label.as_str();
    let value = match header.value.as_ref().and_then(|it| it.value.as_ref()) {
        Some(Given::Text(text)) if label == "String.Array" => {
            match json_values(text.as_bytes(), "") {
                none if none.is_empty() => Value::Opaque,
                elements => return elements,
            }
        }
        Some(Given::Text(text)) => {
            let number = label.starts_with("Number").then(|| Value::number(text));
            (number.flatten()).unwrap_or_else(|| Value::Text(text.clone()))
        }
        Some(Given::Integer(integer)) => Value::Integer(*integer),
        Some(Given::Real(real)) => Value::real(*real),
        Some(Given::Boolean(flag)) => Value::Boolean(*flag),
        // AMQP's null.
        Some(Given::Bytes(_)) if label == "V" => Value::Null,
        Some(Given::Bytes(_) | Given::Time(_)) | None => Value::Opaque,
    };
    vec![value]
}

fn property(properties: Option<&v1::Properties>, name: &str) -> Option<Value> {
    if name == "priority" {
        let priority = properties.and_then(|properties| properties.priority);
        let default = ticketrail_core::limits::PRIORITY_DEFAULT.into();
        return Some(Value::Integer(priority.unwrap_or(default).into()));
    }
    let extra = properties.and_then(|properties| properties.extra.as_ref());
    let text = match name {
        "transient" => return Some(Value::Boolean(extra.is_some_and(|it| it.transient))),
        "record_time_ms" => return extra?.record_time_ms.map(Value::Integer),
        "group_key" => &properties?.group_key,
        "content_type" => &properties?.content_type,
        "correlation_id" => &properties?.correlation_id,
        "reply_to" => &properties?.reply_to,
        "content_encoding" => &extra?.content_encoding,
        "message_id" => &extra?.message_id,
        "type" => &extra?.r#type,
        "app_id" => &extra?.app_id,
        _ => return None,
    };
    (!text.is_empty()).then(|| Value::Text(text.clone()))
}
