//! Validates the delay, the delivery time and the time to live that a client sets on a message.

use ticketrail_core::WallTime;
use ticketrail_core::command::Timing;
use ticketrail_core::limits::{DELAY_MS_MAX, LONG_TTL_MS_MAX, TTL_MS_MAX};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::check::{millis, wall_time};

/// Reads the timing from a message's properties. Field paths in errors start at the message.
pub(crate) fn timing(properties: Option<&v1::Properties>) -> Result<Timing, Problem> {
    let Some(properties) = properties else {
        return Ok(Timing::default());
    };
    let (ttl, delay) = (properties.ttl.as_ref(), properties.delay.as_ref());
    let deliver_at = properties.deliver_at.as_ref().map(|at| {
        let field = "properties.deliver_at";
        if delay.is_some() {
            return Err(Problem::invalid_field(
                field,
                "unset together with `delay`: one of the two says when the message is ready",
            ));
        }
        wall_time((at.seconds, at.nanos), field)
    });
    // Over a year is probably a wrong unit, but RabbitMQ accepts it.
    let ttl_ms_max = match &properties.extra {
        Some(extra) if !extra.amqp.is_empty() => LONG_TTL_MS_MAX,
        _ => TTL_MS_MAX,
    };
    Ok(Timing {
        ttl_ms: millis(ttl, 1..=ttl_ms_max, "properties.ttl")?,
        delay_ms: millis(delay, 0..=DELAY_MS_MAX, "properties.delay")?.unwrap_or_default(),
        deliver_at: deliver_at.transpose()?,
    })
}

/// Refuses a time that is too far ahead of `now`.
pub(crate) fn check_ahead(at: WallTime, now: WallTime) -> Result<(), Problem> {
    if at <= now.plus_ms(DELAY_MS_MAX) {
        return Ok(());
    }
    let field = "message.properties.deliver_at";
    Err(Problem::invalid_field(field, "at most 1 year ahead"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR_SECONDS: i64 = (DELAY_MS_MAX / 1_000) as i64;

    /// Builds properties with this time to live, delay and delivery time, each as (seconds, nanoseconds).
    fn properties(
        ttl: Option<(i64, i32)>,
        delay: Option<(i64, i32)>,
        deliver_at: Option<(i64, i32)>,
    ) -> v1::Properties {
        let mut properties = v1::Properties::default();
        if let Some((seconds, nanos)) = ttl {
            let ttl = properties.ttl.get_or_insert_default();
            (ttl.seconds, ttl.nanos) = (seconds, nanos);
        }
        if let Some((seconds, nanos)) = delay {
            let delay = properties.delay.get_or_insert_default();
            (delay.seconds, delay.nanos) = (seconds, nanos);
        }
        if let Some((seconds, nanos)) = deliver_at {
            let at = properties.deliver_at.get_or_insert_default();
            (at.seconds, at.nanos) = (seconds, nanos);
        }
        properties
    }

    #[test]
    fn times_are_taken_to_the_millisecond() {
        assert_eq!(timing(None), Ok(Timing::default()));
        let both = properties(Some((1, 500_000_000)), Some((0, 0)), None);
        let expected = Timing {
            ttl_ms: Some(1_500),
            ..Timing::default()
        };
        assert_eq!(timing(Some(&both)), Ok(expected));
        let longest = properties(Some((YEAR_SECONDS, 0)), Some((YEAR_SECONDS, 0)), None);
        let expected = Timing {
            ttl_ms: Some(TTL_MS_MAX),
            delay_ms: DELAY_MS_MAX,
            deliver_at: None,
        };
        assert_eq!(timing(Some(&longest)), Ok(expected));
        // Times are rounded up, so that a delivery is never early. A time before 1970 becomes 0.
        for (at, expected) in [((7, 1), 7_001), ((-5, 0), 0)] {
            let at = properties(None, None, Some(at));
            let found = timing(Some(&at)).map(|timing| timing.deliver_at);
            assert_eq!(found, Ok(Some(WallTime(expected))));
        }
    }

    #[test]
    fn a_wrong_time_is_named() {
        let table = [
            (
                properties(Some((0, 0)), None, None),
                "`properties.ttl` must be 1 ms..1 year",
            ),
            (
                properties(None, Some((-1, 0)), None),
                "`properties.delay` must be 0 ms..1 year",
            ),
            (
                properties(None, Some((YEAR_SECONDS, 1_000_000)), None),
                "`properties.delay` must be",
            ),
            (
                properties(None, Some((1, 0)), Some((1, 0))),
                "`properties.deliver_at` must be unset together with `delay`",
            ),
            (
                properties(None, None, Some((1, -1))),
                "`properties.deliver_at` must be a point in time",
            ),
        ];
        for (properties, expected) in table {
            let problem = timing(Some(&properties)).unwrap_err();
            assert!(problem.message().starts_with(expected), "{problem}");
        }
    }

    #[test]
    fn a_message_is_promised_for_a_year_ahead_at_most() {
        let now = WallTime(5_000);
        assert!(check_ahead(now.plus_ms(DELAY_MS_MAX), now).is_ok());
        let problem = check_ahead(now.plus_ms(DELAY_MS_MAX + 1), now).unwrap_err();
        let named = "`message.properties.deliver_at` must be at most 1 year ahead";
        assert_eq!(problem.message(), named);
    }
}
