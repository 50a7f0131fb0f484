use std::ops::RangeInclusive;
use std::time::Duration;

use ticketrail_broker::check;

use super::Checked;

/// A span of whole milliseconds inside `bounds`; `None` where it is absent.
pub(crate) fn millis(
    span: Option<&prost_types::Duration>,
    bounds: RangeInclusive<u64>,
    field: &str,
) -> Checked<Option<u64>> {
    let millis = |span: &prost_types::Duration| {
        let parts = (span.seconds, span.nanos);
        check::millis(parts, bounds, field)
    };
    span.map(millis).transpose()
}

/// Like `millis`, but returns a [`Duration`] of at most `max`.
pub(crate) fn duration(
    span: Option<&prost_types::Duration>,
    max: Duration,
    field: &str,
) -> Checked<Option<Duration>> {
    let max = u64::try_from(max.as_millis()).unwrap_or(u64::MAX);
    Ok(millis(span, 0..=max, field)?.map(Duration::from_millis))
}

/// Converts one of our durations, which are far below the limits of the protobuf type.
pub(crate) fn duration_to_proto(span: Duration) -> prost_types::Duration {
    prost_types::Duration {
        seconds: i64::try_from(span.as_secs()).unwrap_or(i64::MAX),
        nanos: i32::try_from(span.subsec_nanos()).unwrap_or(0),
    }
}
