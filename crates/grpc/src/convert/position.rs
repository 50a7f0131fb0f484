use ticketrail_broker::{Place, check};
use ticketrail_core::{Offset, StreamPosition};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::stream_position::Kind;

use super::Checked;

/// A place in a stream, which must be given in `field`.
pub(crate) fn position(wire: Option<v1::StreamPosition>, field: &str) -> Checked<Place> {
    let not_true = |name| {
        let must = "true, or another kind of position set instead";
        Err(Problem::invalid_field(format!("{field}.{name}"), must))
    };
    match wire.and_then(|wire| wire.kind) {
        Some(Kind::Earliest(true)) => Ok(Place::At(StreamPosition::Earliest)),
        Some(Kind::Latest(true)) => Ok(Place::At(StreamPosition::Latest)),
        Some(Kind::Earliest(false)) => not_true("earliest"),
        Some(Kind::Latest(false)) => not_true("latest"),
        Some(Kind::Offset(offset)) => Ok(Place::At(StreamPosition::Offset(Offset(offset)))),
        Some(Kind::Time(at)) => {
            check::wall_time((at.seconds, at.nanos), &format!("{field}.time")).map(Place::Time)
        }
        None => {
            let must = "given, with one of `earliest`, `latest`, `offset` and `time`";
            Err(Problem::invalid_field(field, must))
        }
    }
}
