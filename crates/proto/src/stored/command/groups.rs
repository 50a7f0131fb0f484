//! The commands that make and move the consumer groups of streams.

use ticketrail_core::command::{CreateGroup, SeekGroup};
use ticketrail_core::{Offset, StreamPosition};

use crate::store::{self, stream_position::Kind};
use crate::stored::error::{DecodeError, required};

pub(super) fn create(c: &CreateGroup) -> store::CreateGroup {
    store::CreateGroup {
        namespace: c.namespace.clone(),
        stream: c.stream.clone(),
        group: c.group.clone(),
        start: Some(position(c.start)),
        settings: Some((&c.settings).into()),
    }
}

pub(super) fn create_from(c: store::CreateGroup) -> Result<CreateGroup, DecodeError> {
    Ok(CreateGroup {
        namespace: c.namespace,
        stream: c.stream,
        group: c.group,
        start: position_from(c.start, "CreateGroup.start")?,
        settings: required(c.settings, "CreateGroup.settings")?.try_into()?,
    })
}

pub(super) fn seek(c: &SeekGroup) -> store::SeekGroup {
    store::SeekGroup {
        namespace: c.namespace.clone(),
        name: c.name.clone(),
        to: Some(position(c.to)),
        keeps_pending: c.keeps_pending,
    }
}

pub(super) fn seek_from(c: store::SeekGroup) -> Result<SeekGroup, DecodeError> {
    Ok(SeekGroup {
        namespace: c.namespace,
        name: c.name,
        to: position_from(c.to, "SeekGroup.to")?,
        keeps_pending: c.keeps_pending,
    })
}

fn position(position: StreamPosition) -> store::StreamPosition {
    let kind = match position {
        StreamPosition::Earliest => Kind::Earliest(true),
        StreamPosition::Latest => Kind::Latest(true),
        StreamPosition::Offset(offset) => Kind::Offset(offset.0),
        StreamPosition::From(place) => Kind::From(place.into()),
    };
    store::StreamPosition { kind: Some(kind) }
}

fn position_from(
    position: Option<store::StreamPosition>,
    field: &'static str,
) -> Result<StreamPosition, DecodeError> {
    match required(position.and_then(|position| position.kind), field)? {
        Kind::Earliest(true) => Ok(StreamPosition::Earliest),
        Kind::Latest(true) => Ok(StreamPosition::Latest),
        Kind::Offset(offset) => Ok(StreamPosition::Offset(Offset(offset))),
        Kind::From(place) => Ok(StreamPosition::From(place.into())),
        Kind::Earliest(false) | Kind::Latest(false) => Err(DecodeError::OutOfRange { field }),
    }
}
