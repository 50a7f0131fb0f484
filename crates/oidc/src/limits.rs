//! Fixed sizes and times.

use std::time::Duration;

/// It fits into the 16 KiB of headers that a call may have.
pub(crate) const TOKEN_BYTES_MAX: usize = 12 << 10;
/// The file of providers, and each file that it names.
pub(crate) const FILE_MIB_MAX: u64 = 4;
/// A provider's name begins the names of its users.
pub(crate) const PROVIDER_NAME_BYTES_MAX: usize = 32;
pub(crate) const ANSWER_BYTES_MAX: usize = 1 << 20;
/// A token without a key id is tried with each key.
pub(crate) const KEYS_MAX: usize = 100;
/// How much of a text from a token or a provider is quoted in an error.
pub(crate) const QUOTED_CHARS_MAX: usize = 200;

pub(crate) const RELOAD_EVERY: Duration = Duration::from_secs(1);
pub(crate) const REQUEST_TIME_MAX: Duration = Duration::from_secs(10);
/// A key that the provider has withdrawn stops working within this time.
pub(crate) const FETCH_KEYS_EVERY: Duration = Duration::from_secs(5 * 60);
pub(crate) const FETCH_KEYS_AFTER_FAILURE: Duration = Duration::from_secs(10);
/// Anyone can present a token with an unknown key, which must not become a flood at the provider.
pub(crate) const FETCH_KEYS_PAUSE_MIN: Duration = Duration::from_secs(1);
/// How far a provider's clock may be ahead. A token's expiry gets no such allowance.
pub(crate) const CLOCK_SKEW_MAX: Duration = Duration::from_secs(60);
/// A token that claims to last longer counts as expiring after this time, which any clock can represent.
pub(crate) const LIFETIME_MAX: Duration = Duration::from_secs(100 * 365 * 86_400);
