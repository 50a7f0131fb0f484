//! Converts durations and times between Rust and protobuf.

use std::time::Duration;

/// Converts a duration to whole milliseconds, the unit used in log lines.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Converts a duration to protobuf, truncated to whole milliseconds as the API requires. An oversized duration is clamped
/// to the largest representable value, which the server then refuses.
pub(crate) fn to_proto(duration: Duration) -> prost_types::Duration {
    let whole = Duration::from_millis(millis(duration));
    prost_types::Duration::try_from(whole).unwrap_or(prost_types::Duration {
        seconds: i64::MAX,
        nanos: 0,
    })
}

/// Negative durations become zero.
pub(crate) fn from_proto(duration: Option<prost_types::Duration>) -> Option<Duration> {
    duration.map(|duration| Duration::try_from(duration).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cuts_to_milliseconds_and_to_zero() {
        let proto = to_proto(Duration::from_micros(1_500_700));
        assert_eq!((proto.seconds, proto.nanos), (1, 500_000_000));
        let negative = prost_types::Duration {
            seconds: -1,
            nanos: 0,
        };
        assert_eq!(from_proto(Some(negative)), Some(Duration::ZERO));
        assert_eq!(to_proto(Duration::MAX).seconds.signum(), 1);
    }
}
