//! A seed that no run had before. Fixed seeds show that what held still holds; only new ones find something new.

use std::env;
use std::sync::OnceLock;

const VARIABLE: &str = "TICKETRAIL_FRESH_SEED";

/// A random number below 2^40, the same for all tests of this process, or that of `TICKETRAIL_FRESH_SEED`. It is printed, so a
/// test that fails shows how to repeat it.
///
/// # Panics
/// When the variable is no number.
#[must_use]
pub fn fresh_seed() -> u64 {
    static SEED: OnceLock<u64> = OnceLock::new();
    let seed = *SEED.get_or_init(|| match env::var(VARIABLE) {
        Ok(given) => given.parse().expect("TICKETRAIL_FRESH_SEED is a number"),
        Err(_) => rand::random::<u64>() >> 24,
    });
    println!("the seeds of this run are new; to repeat them: {VARIABLE}={seed}");
    seed
}
