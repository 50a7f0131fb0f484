//! Checks a rate that a client gives.

use ticketrail_core::Rate;
use ticketrail_core::limits::RATE_MAX;
use ticketrail_proto::error::Problem;

use super::Checked;

/// The scale factor of a rate: the state stores rates in thousandths of a message per second.
const PARTS: f64 = 1e3;

/// A rate in messages per second; `None` is unlimited.
pub(crate) fn rate(asked: Option<f64>, field: &str) -> Checked<Option<Rate>> {
    let Some(asked) = asked else { return Ok(None) };
    let parts = (asked * PARTS).round();
    let is_whole = (asked * PARTS - parts).abs() < 1e-6;
    // NaN is in no range, so it is refused too.
    if !(1.0..=RATE_MAX as f64).contains(&parts) || !is_whole {
        let must = format!(
            "0.001..{} in steps of a thousandth, or absent; it is {asked}",
            RATE_MAX as f64 / PARTS
        );
        return Err(Problem::invalid_field(field, must));
    }
    Ok(Some(Rate(parts as u64)))
}

#[cfg(test)]
mod tests {
    use ticketrail_proto::public;

    use super::*;

    #[test]
    fn speeds_go_there_and_back_in_thousandths() {
        assert_eq!(rate(None, "x"), Ok(None));
        for (wire, parts) in [
            (0.001, 1),
            (0.1, 100),
            (2.5, 2_500),
            (100.0, 100_000),
            (999_999.999, 999_999_999),
            (1_000_000.0, RATE_MAX),
        ] {
            assert_eq!(rate(Some(wire), "x"), Ok(Some(Rate(parts))));
            assert_eq!(public::rate(Rate(parts)), wire);
        }
    }

    #[test]
    fn what_is_no_speed_is_named_with_its_bounds() {
        for bad in [
            0.0,
            -1.0,
            0.0004,
            0.0015,
            1_000_000.001,
            f64::MAX,
            f64::INFINITY,
            f64::NAN,
        ] {
            let problem = rate(Some(bad), "messages_per_second").unwrap_err();
            let named = "`messages_per_second` must be 0.001..1000000 in steps of a thousandth";
            assert!(problem.message().starts_with(named), "{bad}: {problem}");
        }
    }
}
