//! What a producer logs about outages and its end. Each line names where the oldest unconfirmed message goes.

use std::time::Duration;

use tokio::time::Instant;

use super::Driver;
use crate::data::convert::millis;
use crate::error::Error;
use crate::transport::outage::Warning;

impl Driver {
    pub(super) fn note_outage(&mut self, error: &Error, pause: Duration) {
        let (reason, unconfirmed) = (error.reason(), self.window.len());
        // Warn only if messages are waiting. An idle producer is unaffected: it opens a stream for its next message.
        let warning = (unconfirmed > 0).then(|| self.outage.failed(Instant::now()));
        let (queue, exchange) = self.destination();
        match warning.flatten() {
            Some(Warning::Began) => tracing::warn!(
                queue, exchange, %error, reason, unconfirmed,
                "no publish stream; trying again"
            ),
            Some(Warning::Lasts(time)) => tracing::warn!(
                queue, exchange, %error, reason, unconfirmed, outage_ms = millis(time),
                "still no publish stream"
            ),
            None => tracing::debug!(%error, reason, pause_ms = millis(pause), "trying again"),
        }
    }

    /// Called when a node answers a batch. Ends the current outage, if any, and logs the recovery.
    pub(super) fn note_answer(&mut self) {
        if let Some(time) = self.outage.ended(Instant::now()) {
            let (queue, exchange) = self.destination();
            let outage_ms = millis(time);
            tracing::warn!(queue, exchange, outage_ms, "a publish stream is open again");
        }
    }

    pub(super) fn note_end(&self, error: &Error) {
        let (queue, exchange) = self.destination();
        let (reason, unconfirmed) = (error.reason(), self.window.len());
        tracing::warn!(queue, exchange, %error, reason, unconfirmed, "producer ended");
    }

    /// The oldest unconfirmed message's destination, as (queue, exchange), for logs. Omits the routing key, which may identify a customer.
    fn destination(&self) -> (Option<&str>, Option<&str>) {
        match self.window.oldest() {
            Some(item) if item.exchange.is_empty() => (Some(&item.routing_key), None),
            Some(item) => (None, Some(&item.exchange)),
            None => (None, None),
        }
    }
}
