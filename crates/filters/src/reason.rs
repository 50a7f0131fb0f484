//! Says why a message fails a filter.

use ticketrail_core::filter::{Field, FieldReader, Fields, Filter, Value};

use crate::invalid::shortened;

/// How many fields are named, and how many values of each.
const NAMED_MAX: usize = 5;

/// What a message has for the first condition that it fails, such as "header `total` is 50". `None` if it passes.
/// `known` keeps what was read of the message, for the next filter.
#[must_use]
pub fn reason(filter: &Filter, read: FieldReader<'_>, known: &mut Fields) -> Option<String> {
    let fields = filter.first_failure(read, known)?.fields();
    if fields.is_empty() {
        return Some("a condition is never true".to_owned());
    }
    let reads_body = fields.iter().any(|field| matches!(field, Field::Body(_)));
    let body = Field::Body(String::new());
    if reads_body && (known.entry(body).or_insert_with_key(read).values).is_empty() {
        return Some("the body is empty, or no JSON object".to_owned());
    }
    let is_a_value = |name: &str| {
        let mut values = known.values().flat_map(|found| &found.values);
        values.any(|value| matches!(value, Value::Text(text) if text == name))
    };
    let told = fields.into_iter().take(NAMED_MAX).map(|field| {
        let name = match field {
            Field::Header(name) => format!("header `{}`", shortened(name)),
            Field::Property(name) => format!("`properties.{name}`"),
            Field::Body(path) => format!("`body{}`", shortened(path)),
        };
        match known.get(field).map_or(&[][..], |found| &found.values) {
            [] if is_a_value(field.name()) => {
                format!("{name} is missing (a text needs single quotes)")
            }
            [] => format!("{name} is missing"),
            [only] => format!("{name} is {}", shown(only)),
            values => {
                let first: Vec<_> = values.iter().take(NAMED_MAX).map(shown).collect();
                let more = if values.len() > NAMED_MAX {
                    ", …"
                } else {
                    ""
                };
                format!("{name} is [{}{more}]", first.join(", "))
            }
        }
    });
    Some(told.collect::<Vec<_>>().join(", and "))
}

fn shown(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Boolean(flag) => flag.to_string(),
        Value::Integer(integer) => integer.to_string(),
        Value::Real(bits) => format!("{:?}", f64::from_bits(*bits)),
        Value::Text(text) => format!("'{}'", shortened(text)),
        Value::Object => "an object".to_owned(),
        Value::Opaque => "of a type that filters do not compare".to_owned(),
    }
}
