//! The commands that make and move the consumer groups of streams.

use ticketrail_core::command::{CreateGroup, SeekGroup};
use ticketrail_core::{Offset, StreamPosition};

use crate::store::{self, stream_position::Kind};
use crate::stored::error::{DecodeError, required};
use crate::stored::field::{Decoded, Field, convert};

convert! {
    struct CreateGroup => store::CreateGroup { namespace, stream, group, start, settings }
    struct SeekGroup => store::SeekGroup { namespace, name, to, keeps_pending }
}
convert! { required StreamPosition => store::StreamPosition }

impl Field<store::StreamPosition> for StreamPosition {
    fn to_stored(&self) -> store::StreamPosition {
        let kind = match *self {
            StreamPosition::Earliest => Kind::Earliest(true),
            StreamPosition::Latest => Kind::Latest(true),
            StreamPosition::Offset(offset) => Kind::Offset(offset.0),
            StreamPosition::From(place) => Kind::From(place.into()),
        };
        store::StreamPosition { kind: Some(kind) }
    }

    fn from_stored(stored: store::StreamPosition, field: &'static str) -> Decoded<Self> {
        match required(stored.kind, field)? {
            Kind::Earliest(true) => Ok(StreamPosition::Earliest),
            Kind::Latest(true) => Ok(StreamPosition::Latest),
            Kind::Offset(offset) => Ok(StreamPosition::Offset(Offset(offset))),
            Kind::From(place) => Ok(StreamPosition::From(place.into())),
            Kind::Earliest(false) | Kind::Latest(false) => Err(DecodeError::OutOfRange { field }),
        }
    }
}
