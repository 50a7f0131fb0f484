//! The cluster's objects as JSON, for the web console and for `--output json`. Programs rely on the field names.

pub mod binding;
pub mod change;
pub mod client;
pub mod consumer;
pub mod dead_letter;
pub mod exchange;
pub mod filter;
pub mod group;
pub mod job;
pub mod key;
pub mod lease;
pub mod message;
pub mod node;
pub mod policy;
pub mod queue;
pub mod route;
pub mod schedule;
pub mod settings;
pub mod status;
pub mod transaction;
pub mod user;

use serde_json::Value;

/// A duration as a JSON number of seconds, with millisecond precision.
pub fn seconds(value: Option<&prost_types::Duration>) -> Value {
    duration(value).map_or(Value::Null, |duration| {
        Value::from(duration.as_millis() as f64 / 1000.0)
    })
}

/// Formats a time as RFC 3339, in UTC and always with milliseconds, so that all times have one format and sort as text.
pub fn time(time: Option<&prost_types::Timestamp>) -> Option<String> {
    let mut time = *time?;
    time.normalize();
    let milliseconds = std::mem::take(&mut time.nanos) / 1_000_000;
    let seconds = time.to_string();
    Some(format!(
        "{}.{milliseconds:03}Z",
        seconds.trim_end_matches('Z')
    ))
}

/// A string field of the API, or `None` if it is empty.
pub fn text(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// Bytes as hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Converts a duration of the API. A negative duration becomes zero.
pub fn duration(duration: Option<&prost_types::Duration>) -> Option<std::time::Duration> {
    duration.map(|duration| std::time::Duration::try_from(*duration).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_in_json_have_one_form() {
        for (nanos, text) in [(0, "000"), (120_000_000, "120"), (7_654_321, "007")] {
            let at = prost_types::Timestamp { seconds: 60, nanos };
            let expected = format!("1970-01-01T00:01:00.{text}Z");
            assert_eq!(time(Some(&at)), Some(expected));
        }
    }

    #[test]
    fn durations_in_json_are_seconds() {
        let half = prost_types::Duration {
            seconds: 1,
            nanos: 500_000_000,
        };
        assert_eq!(seconds(Some(&half)), Value::from(1.5));
        assert_eq!(seconds(None), Value::Null);
    }
}
