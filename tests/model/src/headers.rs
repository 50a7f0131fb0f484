//! The headers of messages in runs of the model. Messages themselves are never made, so model and core read theirs here.

use ticketrail_core::MessageHeaders;
use ticketrail_core::exchange::Headers;
use ticketrail_core::filter::{Field, FieldValues, Fields, Value};

use super::dice::Dice;

/// Names of headers, few enough to be met again in bindings.
pub(super) const NAMES: [&str; 3] = ["colour", "size", "urgent"];
/// Their values.
pub(super) const VALUES: [&[u8]; 3] = [b"", b"\x01red", b"\x02large"];

/// Draws the headers of each message from its place in its entry: always the same ones. The decisions in `tests/fixtures` were made
/// with these, so they stay as they are.
#[derive(Clone, Copy, Debug, Default)]
pub struct DrawnHeaders;

impl MessageHeaders for DrawnHeaders {
    fn headers(&self, place: u32, item: u32) -> Headers {
        let mut dice = Dice::new(u64::from(place) << 32 | u64::from(item));
        let mut headers = Headers::new();
        for name in NAMES {
            if !dice.one_in(3) {
                headers.push((name.to_owned(), dice.pick(&VALUES).to_vec()));
            }
        }
        headers
    }

    fn field(&self, place: u32, item: u32, field: &Field) -> FieldValues {
        field_of(&self.headers(place, item), field)
    }

    fn content(&self, place: u32, item: u32) -> u64 {
        u64::from(place ^ item) % 2
    }
}

/// What filters read of these headers: a number as text, a word, or an array of numbers.
pub(super) fn field_of(headers: &Headers, field: &Field) -> FieldValues {
    let is_meant = |(name, _): &&(String, _)| *field == Field::Header(name.clone());
    let values = match headers.iter().find(is_meant).map(|(_, value)| &value[..]) {
        None => vec![],
        Some(b"") => vec![Value::Text("7".to_owned())],
        Some(b"\x01red") => vec![Value::Text("red".to_owned())],
        Some(_) => vec![Value::Integer(3), Value::real(7.0)],
    };
    FieldValues {
        values,
        bytes_read: 0,
    }
}

/// All fields that drawn filters read, for a dead letter.
pub(super) fn fields_of(headers: &Headers) -> Fields {
    let fields = NAMES.map(|name| Field::Header(name.to_owned()));
    Fields::from(fields.map(|field| (field.clone(), field_of(headers, &field))))
}
