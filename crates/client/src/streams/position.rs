//! A place in a stream.

use std::fmt;
use std::str::FromStr;
use std::time::SystemTime;

use ticketrail_api::v1;
use ticketrail_api::v1::stream_position::Kind;

use crate::error::Error;

/// A position in a stream. A position that retention has removed, or that is past the end, is refused with `POSITION_OUT_OF_RANGE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StreamPosition {
    /// The oldest message that the stream keeps.
    Earliest,
    /// The end of the stream: the next message that is published.
    Latest,
    /// This offset, which may be the stream's end. A restore can give an offset to another message, so store a [`ResumePosition`] instead.
    Offset(u64),
    /// The first message that arrived at this time or later, by the [cluster's clock](crate::Client::clock).
    Time(SystemTime),
}

impl From<StreamPosition> for v1::StreamPosition {
    fn from(position: StreamPosition) -> Self {
        let kind = match position {
            StreamPosition::Earliest => Kind::Earliest(true),
            StreamPosition::Latest => Kind::Latest(true),
            StreamPosition::Offset(offset) => Kind::Offset(offset),
            StreamPosition::Time(time) => Kind::Time(time.into()),
        };
        Self { kind: Some(kind) }
    }
}

/// Where a reader resumes. Store it as text, such as `30@9f3a0c1d2e4b5a67`, and parse that for [`resume_stream`](crate::Client::resume_stream).
///
/// The text is an offset and the stream's id. The id changes when the stream is restored or recreated, since its offsets are then reused.
/// A bare offset is also accepted, but cannot detect that reuse. Nodes before release 0.4.0 return only bare offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResumePosition {
    offset: u64,
    stream_id: Option<u64>,
}

impl ResumePosition {
    pub(super) fn new(offset: u64, stream_id: &str) -> Self {
        let is_id = stream_id.len() == 16 && !stream_id.starts_with('+');
        let stream_id = u64::from_str_radix(stream_id, 16).ok().filter(|_| is_id);
        Self { offset, stream_id }
    }

    /// The offset of the next message.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Whether the position includes the stream's id, which is needed to detect a restored or recreated stream.
    pub fn is_checked(&self) -> bool {
        self.stream_id.is_some()
    }

    pub(super) fn stream_id(&self) -> Option<String> {
        self.stream_id.map(|id| format!("{id:016x}"))
    }
}

impl fmt::Display for ResumePosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.stream_id() {
            Some(id) => write!(f, "{}@{id}", self.offset),
            None => write!(f, "{}", self.offset),
        }
    }
}

impl FromStr for ResumePosition {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let text = text.trim_start_matches('\u{feff}').trim();
        let (offset, id) = text.split_once('@').unwrap_or((text, ""));
        match offset.parse::<u64>().map(|offset| Self::new(offset, id)) {
            Ok(position) if position.is_checked() == text.contains('@') => Ok(position),
            _ => {
                let message = format!(
                    "`{text:.60}` is not a position: give the text of a `next_position`, such as `30@9f3a0c1d2e4b5a67`"
                );
                Err(Error::invalid("INVALID_FIELD", message))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_read_as_it_is_written_and_a_damaged_one_is_refused() {
        for text in ["30", "0@003a0c1d2e4b5a67"] {
            let position: ResumePosition = format!("{text}\n").parse().unwrap();
            assert_eq!(position.to_string(), text);
        }
        for text in ["", "-1", "30@", "30@9f3a", "@9f3a0c1d2e4b5a67"] {
            assert!(text.parse::<ResumePosition>().is_err(), "{text}");
        }
    }
}
