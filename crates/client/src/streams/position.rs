//! A place in a stream.

use std::time::SystemTime;

use ticketrail_api::v1;
use ticketrail_api::v1::stream_position::Kind;

/// A place in a stream. One that retention has cut, or that lies beyond the end, is refused with `POSITION_OUT_OF_RANGE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StreamPosition {
    /// The oldest message that the stream keeps.
    Earliest,
    /// The end of the stream: the next message that is published.
    Latest,
    /// The message at this offset. It may be the end.
    Offset(u64),
    /// The first message that came at this time or later, by the [cluster's clock](crate::Client::clock).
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
