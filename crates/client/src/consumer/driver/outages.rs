//! A consumer without a stream: how long it retries, and what it reports to the log and the health check.

use std::time::Duration;

use tokio::time::Instant;

use super::Driver;
use crate::data::convert::millis;
use crate::error::Error;
use crate::transport::outage::Warning;

impl Driver {
    /// Whether the consumer is still starting with `wait_for_ready` off, so that it gives up as quickly as an ordinary call.
    pub(super) fn fails_fast(&self) -> bool {
        self.opened.is_some() && !self.options.wait_for_ready
    }

    /// How long the consumer may be without a stream before it ends, given the last attempt's error.
    pub(super) fn outage_limit(&self, error: &Error) -> Duration {
        let client = &self.options.client;
        let nodes = client.shared.pool.len();
        // Give up at once if TLS fails on every node at startup: an option is wrong. Later, keep trying until the certificate is fixed.
        if self.opened.is_some() && self.tls_failures.everywhere(nodes).is_some() {
            return Duration::ZERO;
        }
        match self.fails_fast() {
            true if error.is_unreachable() => client.unreachable_max.min(client.timeout),
            true => client.timeout,
            false => self.options.give_up_after,
        }
    }

    pub(super) fn note_outage(&mut self, error: &Error, pause: Duration) {
        let (queue, group) = (&*self.shared.queue(), self.shared.group());
        self.shared.lock().trouble = Some(error.clone().with_queue(queue));
        let (reason, pause_ms) = (error.reason(), millis(pause));
        match self.outage.failed(Instant::now()) {
            Some(Warning::Began) => {
                tracing::warn!(queue, group, %error, reason, "no subscription; trying again");
            }
            Some(Warning::Lasts(time)) => {
                let outage_ms = millis(time);
                tracing::warn!(queue, group, %error, reason, outage_ms, "still no subscription");
            }
            None => tracing::debug!(queue, %error, reason, pause_ms, "trying again"),
        }
    }

    pub(super) fn note_stream(&mut self) {
        self.shared.lock().trouble = None;
        if let Some(time) = self.outage.ended(Instant::now()) {
            // The end of an outage is logged at the same level as its start, so that readers see both.
            let (queue, group) = (&*self.shared.queue(), self.shared.group());
            tracing::warn!(queue, group, outage_ms = millis(time), "consuming again");
        }
    }
}
