//! A place in a stream, as people write it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prost_types::Timestamp;
use ticketrail_client::{ResumePosition, StreamPosition};

use super::times::{TimeInput, parse_time};
use super::units::parse_duration;

/// A place in a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Position {
    /// The oldest message that is kept.
    Earliest,
    /// The end of the stream.
    Latest,
    /// The message with this offset.
    Offset(u64),
    /// An offset with the id of its stream, which the cluster checks.
    Checked(ResumePosition),
    /// The first message from this time on.
    Time(TimeInput),
    /// The first message that is at most this old.
    Ago(Duration),
}

/// Parses `earliest`, `latest`, an offset, a time, or an age such as `2h ago`.
pub fn parse_position(text: &str) -> Result<Position, String> {
    if let Some(age) = text.strip_suffix(" ago") {
        return parse_duration(age).map(Position::Ago);
    }
    if text.contains('@') {
        let position = text.parse::<ResumePosition>();
        return position
            .map(Position::Checked)
            .map_err(|error| error.message().to_owned());
    }
    let time = || parse_time(text).or_else(|_| parse_time(&format!("{text} 00:00")));
    let position = match text {
        "earliest" => Some(Position::Earliest),
        "latest" => Some(Position::Latest),
        _ => offset(text).or_else(|| time().ok().map(Position::Time)),
    };
    position.ok_or_else(|| {
        "write earliest, latest, an offset, or a time: '2h ago', 18:30, 2026-01-31, '2026-01-31 18:30' or 2026-01-31T18:30:00Z"
            .to_owned()
    })
}

/// Parses an offset, with or without the commas that tables show.
fn offset(text: &str) -> Option<Position> {
    let number = text.replace(',', "").parse().ok()?;
    let is_written_so =
        text.bytes().all(|byte| byte.is_ascii_digit()) || text == super::units::show_count(number);
    is_written_so.then_some(Position::Offset(number))
}

/// The position of a time. A time before 1970 counts as 1970.
pub fn at(time: Timestamp) -> StreamPosition {
    let time = SystemTime::try_from(time).unwrap_or(UNIX_EPOCH);
    StreamPosition::Time(time.max(UNIX_EPOCH))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_a_word_an_offset_or_a_time() {
        let midnight = Position::Time(parse_time("2026-12-01 00:00").unwrap());
        for (text, position) in [
            ("earliest", Position::Earliest),
            ("latest", Position::Latest),
            ("18220", Position::Offset(18_220)),
            ("18,220", Position::Offset(18_220)),
            ("2h ago", Position::Ago(Duration::from_secs(7_200))),
            ("2026-12-01 00:00", midnight),
            ("2026-12-01", midnight),
        ] {
            assert_eq!(parse_position(text), Ok(position), "{text}");
        }
        for text in ["", "-1", "+1", "1,5", "2h", "2 ago", "first", "2026-13-01"] {
            assert!(parse_position(text).is_err(), "{text}");
        }
    }
}
