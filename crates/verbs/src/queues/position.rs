//! Converts a typed stream position to that of the API.

use ticketrail_client::StreamPosition;
use ticketrail_views::text::position::{Position, at};
use ticketrail_views::text::times;

use crate::failure::{Failure, Result};
use crate::invocation::Context;

/// Converts a position for the API, using the cluster's clock. A stream id in it is checked by a read, since group calls take none.
pub(crate) async fn meant(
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
            read.map_err(Failure::before_change)?;
            StreamPosition::Offset(position.offset())
        }
        Position::Time(written) => at(written.meant_before(context.clock().await?.now())),
        Position::Ago(age) => at(context.clock().await?.ago(age)),
    })
}

/// The position's time in the local zone, if the position is a time.
pub(crate) fn time_shown(position: StreamPosition) -> Option<String> {
    match position {
        StreamPosition::Time(time) => times::show_with_zone(&time.into()),
        _ => None,
    }
}
