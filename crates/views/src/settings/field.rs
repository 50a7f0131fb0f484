//! The types of settings, and their values as text.

use prost_types::Duration;
use ticketrail_client::QueueSettings;

use crate::text::units::{parse_bytes, parse_duration, show_count, show_duration, show_size};

/// The type of a setting, with access to its value.
#[derive(Debug, Clone, Copy)]
pub enum Field {
    /// A duration such as `30s`.
    Duration(Access<Option<Duration>>),
    /// A duration, or `none`.
    DurationOrNone(Access<Option<Duration>>),
    /// A whole number, or `none`.
    Count(Access<Option<u64>>),
    /// A whole number, `never` for 0, or `default`.
    CountOrNever(Access<Option<u32>>),
    /// A size such as `1GiB`, or `none`.
    Size(Access<Option<u64>>),
    /// Messages per second, or `none`.
    Rate(Access<Option<f64>>),
    /// A flag without a value, off by default.
    Switch(Access<bool>),
    /// An enum, as (accessor, value placeholder in `--help`, possible values). The first value is the default.
    Choice(Access<i32>, &'static str, &'static [Word]),
    /// The dead-letter target.
    Target,
    /// The retry backoff.
    Backoff,
}

/// Reads and writes one field of `QueueSettings`.
#[derive(Debug, Clone, Copy)]
pub struct Access<T> {
    pub(crate) get: fn(&QueueSettings) -> T,
    pub(crate) set: fn(&mut QueueSettings, T),
}

/// One value of a [`Field::Choice`].
#[derive(Debug)]
pub struct Word {
    /// The number in the proto file.
    pub(crate) number: i32,
    /// The spelling in topology files and JSON.
    pub name: &'static str,
    /// The spelling on the command line, which also accepts `name`.
    pub(super) argument: &'static str,
    pub(super) help: &'static str,
    /// The text in the console's form.
    pub label: &'static str,
}

impl Field {
    /// Sets the value from the text of a flag or of a file.
    pub(crate) fn parse(self, text: &str, values: &mut QueueSettings) -> Result<(), String> {
        let duration = |text: &str| parse_duration(text).map(wire_duration);
        match self {
            Self::Duration(field) => (field.set)(values, Some(duration(text)?)),
            Self::DurationOrNone(field) => (field.set)(values, or_none(text, duration)?),
            Self::Count(field) => (field.set)(values, or_none(text, parse_count)?),
            Self::CountOrNever(field) => (field.set)(values, parse_count_or_never(text)?),
            Self::Size(field) => (field.set)(values, or_none(text, parse_bytes)?),
            Self::Rate(field) => (field.set)(values, or_none(text, parse_speed)?),
            Self::Choice(field, _, words) => {
                (field.set)(values, Word::number_of(words, &text.replace('-', "_"))?);
            }
            Self::Switch(_) | Self::Target | Self::Backoff => unreachable!("it is not one text"),
        }
        Ok(())
    }

    /// Whether it has a value. A choice that names its default has one.
    pub fn is_given(self, values: &QueueSettings) -> bool {
        match self {
            Self::Choice(field, ..) => (field.get)(values) != 0,
            Self::Target => values.dead_letter.is_some(),
            Self::Backoff => values.retry_backoff.is_some(),
            _ => self.text(values).is_some(),
        }
    }

    /// The value as display text. `None` if it is unset, a choice at its default, or a compound setting such as the backoff.
    pub(crate) fn text(self, values: &QueueSettings) -> Option<String> {
        Some(match self {
            Self::Duration(field) | Self::DurationOrNone(field) => {
                show_duration((field.get)(values)?.try_into().unwrap_or_default())
            }
            Self::Count(field) => show_count((field.get)(values)?),
            Self::CountOrNever(field) if (field.get)(values)? == 0 => "never".to_owned(),
            Self::CountOrNever(field) => show_count((field.get)(values)?.into()),
            Self::Size(field) => show_size((field.get)(values)?),
            Self::Rate(field) => (field.get)(values)?.to_string(),
            Self::Switch(field) => (field.get)(values).then_some("on")?.to_owned(),
            Self::Choice(field, _, words) => {
                Word::name_of(&words[1..], (field.get)(values))?.to_owned()
            }
            Self::Target | Self::Backoff => return None,
        })
    }
}

impl Word {
    pub(crate) fn name_of(words: &[Self], number: i32) -> Option<&'static str> {
        Some(words.iter().find(|word| word.number == number)?.name)
    }

    pub(crate) fn number_of(words: &[Self], name: &str) -> Result<i32, String> {
        let found = words.iter().find(|word| word.name == name);
        found.map(|word| word.number).ok_or_else(|| {
            let known: Vec<&str> = words.iter().map(|word| word.name).collect();
            format!("`{name}` is not one of {}", known.join(", "))
        })
    }
}

/// Parses a rate in messages per second.
pub fn parse_speed(text: &str) -> Result<f64, String> {
    let number = text.parse().ok();
    let number = number.filter(|number: &f64| number.is_finite());
    number.ok_or_else(|| "write a number of messages per second, such as 100 or 0.5".to_owned())
}

pub(super) fn parse_count(text: &str) -> Result<u64, String> {
    text.parse()
        .map_err(|_| "write a number, or none".to_owned())
}

fn parse_count_or_never(text: &str) -> Result<Option<u32>, String> {
    match (text, text.parse()) {
        ("default", _) => Ok(None),
        ("never", _) => Ok(Some(0)),
        (_, Ok(number)) => Ok(Some(number)),
        _ => Err("write a number, never or default".to_owned()),
    }
}

pub(super) fn or_none<T>(
    text: &str,
    parse: fn(&str) -> Result<T, String>,
) -> Result<Option<T>, String> {
    (text != "none").then(|| parse(text)).transpose()
}

pub(super) fn wire_duration(duration: std::time::Duration) -> Duration {
    // The default is never used: any duration that the command line can express fits a protobuf duration.
    duration.try_into().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::SETTINGS;

    #[test]
    fn a_limit_is_a_value_or_a_word() {
        for (name, text, expected) in [
            ("message_ttl", "1h", Ok(Some("1h"))),
            ("message_ttl", "none", Ok(None)),
            ("lease_duration", "none", Err(())),
            ("max_messages", "10000", Ok(Some("10,000"))),
            ("max_messages", "-1", Err(())),
            ("max_messages", "many", Err(())),
            ("max_bytes", "1GiB", Ok(Some("1GiB"))),
            ("messages_per_second", "0.5", Ok(Some("0.5"))),
            ("messages_per_second", "inf", Err(())),
            ("messages_per_second", "100/s", Err(())),
            ("max_deliveries", "never", Ok(Some("never"))),
            ("max_deliveries", "0", Ok(Some("never"))),
            ("max_deliveries", "3", Ok(Some("3"))),
            ("max_deliveries", "default", Ok(None)),
            ("max_deliveries", "-1", Err(())),
        ] {
            let field = SETTINGS.iter().find(|row| row.name == name).unwrap().field;
            let mut values = QueueSettings::default();
            let parsed = field.parse(text, &mut values).map_err(drop);
            let shown = field.text(&values);
            assert_eq!(parsed.map(|()| shown.as_deref()), expected, "{name} {text}");
        }
    }
}
