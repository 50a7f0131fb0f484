//! The seed of the random tests. `.ci/run` derives it from the commit, and `.ci/full` draws a new one.

use std::env;

const VARIABLE: &str = "TICKETRAIL_TEST_SEED";
/// Fixed, so that `cargo test` does not fail by chance. It is far from the seeds that tests name themselves.
const DEFAULT: u64 = 1_000_000;

/// The number in `TICKETRAIL_TEST_SEED`, or a fixed one. It is printed, so a test that fails shows how to repeat it.
///
/// # Panics
/// When the variable is no number.
#[must_use]
pub fn seed() -> u64 {
    let seed = quietly();
    println!("to repeat this run: {VARIABLE}={seed}");
    seed
}

pub(crate) fn quietly() -> u64 {
    let parse = |given: String| given.parse().expect("TICKETRAIL_TEST_SEED is a number");
    env::var(VARIABLE).map_or(DEFAULT, parse)
}
