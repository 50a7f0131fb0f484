//! Checks a backoff that a client gives, and fills in its defaults.

use ticketrail_core::{RetryBackoff, limits as core};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::Checked;
use crate::input::check::millis;

const FACTOR_PERCENT_DEFAULT: u32 = 200;
const JITTER_PERCENT_DEFAULT: u32 = 25;
const BACKOFF_MS_MAX_DEFAULT: u64 = 12 * 3_600_000;

pub(super) fn backoff(wire: &v1::RetryBackoff) -> Checked<RetryBackoff> {
    let longest = core::DELAY_MS_MAX;
    let field = "settings.retry_backoff.base";
    let base_ms = millis(wire.base.as_ref(), 0..=longest, field)?;
    let base_ms = base_ms.ok_or_else(|| Problem::invalid_field(field, "given"))?;
    let field = "settings.retry_backoff.max";
    let max_ms = millis(wire.max.as_ref(), base_ms..=longest, field)?;
    let max_ms = max_ms.unwrap_or(BACKOFF_MS_MAX_DEFAULT.max(base_ms));
    let jitter_percent = wire.jitter_percent.unwrap_or(JITTER_PERCENT_DEFAULT);
    if jitter_percent > 100 {
        let must = format!("0..100, it is {jitter_percent}");
        return Err(Problem::invalid_field(
            "settings.retry_backoff.jitter_percent",
            must,
        ));
    }
    let factor_percent = factor(wire.factor)?;
    if base_ms == 0 {
        return Ok(RetryBackoff::NO_WAIT);
    }
    Ok(RetryBackoff {
        base_ms,
        factor_percent,
        max_ms,
        jitter_percent,
        first_at_once: wire.first_at_once,
    })
}

fn factor(factor: Option<f64>) -> Checked<u32> {
    let Some(factor) = factor else {
        return Ok(FACTOR_PERCENT_DEFAULT);
    };
    let percent = (factor * 100.0).round();
    let is_whole = (factor * 100.0 - percent).abs() < 1e-6;
    if !(100.0..=10_000.0).contains(&percent) || !is_whole {
        let must = format!("1..100 in steps of a hundredth, it is {factor}");
        return Err(Problem::invalid_field(
            "settings.retry_backoff.factor",
            must,
        ));
    }
    Ok(percent as u32)
}
