//! Converts a typed stream position to that of the API.

use std::time::{SystemTime, UNIX_EPOCH};

use prost_types::Timestamp;
use ticketrail_client::StreamPosition;

use super::Context;
use crate::args::Position;
use crate::failure::{Effect, Failure, Result};
use crate::times;

/// Resolves a position by the cluster's clock. Calls on groups take no stream id, so a read checks it.
pub(super) async fn meant(
    context: &Context,
    stream: &str,
    position: Position,
) -> Result<StreamPosition> {
    Ok(match position {
        Position::Earliest => StreamPosition::Earliest,
        Position::Latest => StreamPosition::Latest,
        Position::Offset(offset) => StreamPosition::Offset(offset),
        Position::Checked(position) => {
            let reader = context.client.resume_stream(stream, position);
            let read = reader.page_size(1).without_bodies().next_page().await;
            read.map_err(|error| Failure::from(error).with_effect(Effect::Nothing))?;
            StreamPosition::Offset(position.offset())
        }
        Position::Time(written) => at(written.meant_before(context.clock().await?.now())),
        Position::Ago(age) => at(context.clock().await?.ago(age)),
    })
}

pub(super) fn at(time: Timestamp) -> StreamPosition {
    let time = SystemTime::try_from(time).unwrap_or(UNIX_EPOCH);
    StreamPosition::Time(time.max(UNIX_EPOCH))
}

/// The position's time in the local zone, if the position is a time.
pub(super) fn time_shown(position: StreamPosition) -> Option<String> {
    match position {
        StreamPosition::Time(time) => times::show_with_zone(&time.into()),
        _ => None,
    }
}
