//! When the quota of a namespace is worth a warning, in the console and on the command line.

const NEARLY_FULL_PERCENT: u128 = 90;
const FULL_PERCENT: u128 = 99;

/// The warning for a full or nearly full byte quota, as (is full, text to append to the namespace's name). `None` otherwise.
///
/// A quota is seldom used to its last byte, so it counts as full once a message of `mean_bytes` no longer fits.
#[must_use]
pub fn warning(used: u64, max: u64, mean_bytes: u64) -> Option<(bool, String)> {
    let percent = (100 * u128::from(used)).checked_div(max.into())?;
    if percent >= FULL_PERCENT || used.saturating_add(mean_bytes) > max {
        let words = format!(
            " has filled its quota of bytes ({percent} % used): producers wait, and so do workers that publish. \
             Remove messages, or raise it with ticketrail namespace quota"
        );
        return Some((true, words));
    }
    let words =
        format!(" uses {percent} % of its quota of bytes: a message that does not fit must wait");
    (percent >= NEARLY_FULL_PERCENT).then_some((false, words))
}
