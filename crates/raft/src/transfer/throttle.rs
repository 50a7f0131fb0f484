//! The rate limit of a fetch.

use std::time::Duration;

use openraft::Instant;

use crate::runtime::Runtime;

/// Keeps a fetch from taking the whole network and disk.
pub(super) struct Throttle<R: Runtime> {
    rate: u64,
    start: R::Instant,
    bytes: u64,
}

impl<R: Runtime> Throttle<R> {
    pub(super) fn new(rate: u64) -> Self {
        Self {
            rate: rate.max(1),
            start: R::Instant::now(),
            bytes: 0,
        }
    }

    /// Waits until the rate limit allows `bytes` more.
    pub(super) async fn wait_for(&mut self, bytes: u64) {
        self.bytes += bytes;
        let due_us = u128::from(self.bytes) * 1_000_000 / u128::from(self.rate);
        let due = Duration::from_micros(u64::try_from(due_us).unwrap_or(u64::MAX));
        let early = due.saturating_sub(self.start.elapsed());
        if !early.is_zero() {
            R::sleep(early).await;
        }
    }
}
